/* volume_history.c - see volume_history.h. */
#include "cli/backup/volume_history.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/words.h"
#include "admin/hold/hold.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/in_use.h"
#include "cli/backup/rollback.h"
#include "cli/backup/safeguard.h"
#include "cli/backup/undelete_text.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "fs/accounts/marks.h"
#include "util/text.h"

#define CLONE_NAME_MAX (FS_NAME_MAX - (sizeof FS_CLONE_PREFIX - 1))

struct command {
    const struct history_request *request;
    struct backup_cmd cmd;
    struct resolver resolver;
};

/* Runs `work` with a command, and with the snapshots that can have the path. */
static int run(const struct history_request *request, const char *path,
               int (*work)(struct command *c, const struct catalog *catalog))
{
    const struct catalog *catalog;
    struct command c = {.request = request,
                        .cmd = {.timeout_ms = request->volumes->timeout_ms,
                                .warn = undelete_warn,
                                .copy.caller = geteuid(),
                                .copy.despite_locks = request->force}};
    if (!path[0]) return fail(EXIT_FAILED, "the root of the cluster is no volume; name a directory in it");
    int code = resolver_open(&c.resolver, request->scope, &request->volumes->client, &c.cmd);
    if (!code) code = resolver_catalog(&c.resolver, path, &catalog);
    if (!code) catalog_cmd_interruptible(&c.cmd);
    if (!code) code = work(&c, catalog);
    resolver_free(&c.resolver);
    return code ? code : kv_flush();
}

/* ---- rollbacks ---- */

/* A volume that has been deleted is created again. */
static int roll_back(struct command *c, const struct catalog *catalog)
{
    const struct history_request *q = c->request;
    struct choice choice = {.given = q->given, .catalog = catalog};
    SCOPED_BUF entry = {0};
    const int err = volumes_fetch_one(q->volumes, q->path, &entry, &(struct kv_volume){0});
    if (err == -ENODEV)
        return fail(EXIT_FAILED, "%s is not a volume; `quorumfs undelete --replace` rolls back any directory", q->path);
    if (err && err != -ENOENT) return catalog_failed(err, "find the volume");
    if (catalog_find(catalog, q->from, &choice.from)) return EXIT_FAILED;
    snprintf(choice.path, sizeof choice.path, "%s", q->path);
    snprintf(choice.target, sizeof choice.target, "%s", q->path);
    const struct rollback rollback = {.cluster = q->cluster,
                                      .identity = io_identity_path(),
                                      .dry_run = q->dry_run,
                                      .no_verify = q->no_verify,
                                      .no_undo = q->no_undo,
                                      .of_volume = true,
                                      .absolute = q->absolute,
                                      .choices = &choice,
                                      .count = 1,
                                      .volumes = q->volumes,
                                      .resolver = &c->resolver};
    return undelete_print_omitted(&c->cmd, rollback_run(&rollback));
}

int volume_rollback(const struct history_request *request) { return run(request, request->path, roll_back); }

/* ---- clones ---- */

/* The caller frees the result. */
static char *clone_advice(const struct history_request *q)
{
    struct buf text = {0};
    buf_printf(&text, "a clone has begun; repeat its command, or remove it with `quorumfs volume clone");
    text_shell_option(&text, "--absolute --discard", q->target);
    if (text.n >= FS_VOLUME_ADVICE_MAX) buf_clear(&text);
    buf_printf(&text, "%s", text.n ? "`" : "a clone has begun; repeat its command");
    return (char *)text.p;
}

static int check_target(const char *target)
{
    const char *name = strrchr(target, '/');
    if (!name) return fail(EXIT_CONFLICT, "the root of the cluster cannot be a clone; name a new path");
    if (strlen(name + 1) > CLONE_NAME_MAX)
        return usage_error("volume", "the name of a clone can have at most %zu bytes", CLONE_NAME_MAX);
    if (strncmp(name + 1, FS_CLONE_PREFIX, strlen(FS_CLONE_PREFIX)) == 0)
        return usage_error("volume", "the name of a clone must not start with '" FS_CLONE_PREFIX "'");
    return 0;
}

static int make_parents(const struct history_request *q)
{
    struct slice above = slice_str(q->target);
    uint64_t parent;
    kv_path_last(&above);
    int err = volumes_walk(q->volumes, above, false, &parent);
    if (err == -ENOENT) err = volumes_walk(q->volumes, above, true, &parent);
    if (!err) return 0;
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot create %s: %s", q->target,
                volumes_explain(err));
}

static void print_clone(const struct history_request *q, const struct backup_clone *clone)
{
    if (clone->is_continued && !clone->from)
        notice("note: this has completed an interrupted clone, which shows the moment of its first attempt");
    if (clone->is_private)
        notice("note: the clone has the mode 700, because only root may read the snapshots of a deleted volume");
    fputs("cloned ", stdout);
    name_print(slice_str(q->path), 0);
    fputs(" to ", stdout);
    name_print(slice_str(q->target), 0);
    putchar('\n');
}

static int make_clone(struct command *c, const struct catalog *catalog)
{
    const struct history_request *q = c->request;
    struct cli_client *client = &q->volumes->client;
    struct backup_cmd *cmd = &c->cmd;
    struct backup_clone clone = {.source = q->path, .target = q->target, .must_fit = q->limit};
    struct fs_amount *limit = &clone.settings.volume.limit;
    struct fs_attr existing;
    if (backup_find(cmd, NULL, q->target, &existing, NULL) == 0)
        return fail(EXIT_CONFLICT, "%s exists already; name a new path", q->target);
    if (!cmd->err && q->from && catalog_find(catalog, q->from, &clone.from)) return EXIT_ABSENT;
    if (cmd->err || backup_clone_check(cmd, &clone)) {
        const int code = catalog_cmd_failed(cmd, client);
        return cmd->err == -ENOENT ? EXIT_ABSENT : code;
    }
    if (q->limits_given & KV_VOLUME_BYTES) limit->bytes = q->limit.bytes;
    if (q->limits_given & KV_VOLUME_FILES) limit->files = q->limit.files;
    int code = make_parents(q);
    if (code) return code;
    if (!q->from) kept_pages_warn(cli_waiter(client, cmd->timeout_ms), "the clone");
    SCOPED_TEXT advice = clone_advice(q);
    cmd->advice = advice;
    if (backup_clone(cmd, &clone)) code = catalog_cmd_failed(cmd, client);
    if (clone.has_draft) fail(code, "%s", advice);
    if (!code) print_clone(q, &clone);
    return cmd->err == -EEXIST ? EXIT_CONFLICT : code;
}

int volume_clone(const struct history_request *request)
{
    const int code = check_target(request->target);
    return code ? code : run(request, request->path, make_clone);
}

static int discard_clone(struct command *c, const struct catalog *catalog)
{
    bool found;
    SCOPED_TEXT advice = clone_advice(c->request);
    c->cmd.advice = advice;
    backup_clone_discard(&c->cmd, c->request->target, &found);
    if (c->cmd.err) return catalog_cmd_failed(&c->cmd, &c->request->volumes->client);
    if (!found) notice("note: there is no unfinished clone for %s", c->request->target);
    return 0;
}

int volume_clone_discard(const struct history_request *request)
{
    const int code = check_target(request->target);
    return code ? code : run(request, request->target, discard_clone);
}

/* ---- deleting ---- */

/* Returns an exit code. */
static int confirm_deletion(const struct history_request *q, const struct fs_volume *volume, uint32_t snapshots)
{
    char reply[sizeof "yes\n"] = "";
    SCOPED_BUF copy = {0};
    const int code = safeguard_find_copy(&q->volumes->client, q->volumes->timeout_ms, q->scope, volume, &copy);
    if (code) return code;
    const int has_file = safeguard_has_file(&q->volumes->client, q->volumes->timeout_ms, volume->id);
    if (has_file < 0) return catalog_failed(has_file, "list the volume");
    const bool is_final = !copy.n && (has_file || snapshots);
    const bool lacks_option = is_final && !q->no_undo && !volume->no_snapshots;
    const bool is_confirmed = q->yes && !lacks_option;
    const bool can_ask = isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    printf("%s the volume %s with %s (%s) and %s\n", is_confirmed ? "deleting" : "this would delete",
           text_show(slice_str(q->path)).text,
           counted(volume->used.files, "file or directory", "files and directories").text,
           sized(volume->used.bytes).text, counted(snapshots, "snapshot", "snapshots").text);
    if (copy.n) printf("its files stay in the snapshot %s, as they were then\n", (const char *)copy.p);
    if (is_final) puts("no snapshot of the cluster has its files, so this cannot be undone");
    fflush(stdout);
    if (is_confirmed) return 0;
    if (q->yes || (lacks_option && !can_ask))
        return fail(EXIT_FAILED, "nothing was deleted; %s --no-undo%s",
                    has_file ? "first run `quorumfs snapshot create`, or add"
                             : "only the volume's own snapshots can have its files, and to delete them, add",
                    q->yes ? "" : ". Also add --yes, because there is no terminal to ask");
    if (can_ask) fputs("Delete it? [y/N] ", stderr);
    if (can_ask && fgets(reply, sizeof reply, stdin) && rpmatch(reply) == 1) return 0;
    return fail(EXIT_FAILED, "nothing was deleted%s",
                can_ask ? "" : "; add --yes, because there is no terminal to ask");
}

/* The probe refuses an identity that could delete the files, but not the volume. */
static int examine_volume(const struct history_request *q, struct fs_volume *volume, uint32_t *snapshots)
{
    struct volumes *v = q->volumes;
    struct volume_snapshots own = {0};
    struct kv_volume entry = {0};
    SCOPED_BUF bytes = {0};
    int err = volumes_fetch_one(v, q->path, &bytes, &entry);
    if (!err) err = volumes_check_parent(v, FS_ROOT_INO);
    if (err == -ENOSPC || err == -ENOMEM) err = 0;
    if (!err) err = volume_snapshots_fetch(&v->client, v->timeout_ms, entry.volume.id, NULL, &own);
    *volume = entry.volume;
    *snapshots = own.history.count;
    volume_snapshots_free(&own);
    if (!err) return 0;
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot delete %s: %s", q->path[0] ? q->path : "/",
                volumes_explain(err));
}

/* A database in a shared volume has no hold, and only its locks show that it runs. */
static int refuse_locked(const struct history_request *q, struct backup_cmd *cmd)
{
    struct cli_client *client = &q->volumes->client;
    SCOPED_BUF files = {0};
    int holders = in_use_suspect(client, cmd, q->path);
    if (holders > 0 && !backup_replace_files(cmd, q->path, &files))
        holders = in_use_report(client, cmd->timeout_ms, &files, "");
    if (cmd->err) return catalog_cmd_failed(cmd, client);
    if (!holders) holders = in_use_report_keys(client, cmd->timeout_ms, q->path, "");
    if (holders <= 0) return holders ? catalog_failed(holders, "list the locks") : 0;
    return fail(EXIT_FAILED, "nothing was deleted, because programs still use the volume; stop them, or add --force");
}

/* The caller frees the result. */
static char *deletion_advice(const char *path)
{
    struct buf text = {0};
    buf_printf(&text, "its deletion has begun; finish it with `quorumfs volume delete --recursive");
    text_shell_option(&text, "--absolute", path);
    if (text.n >= FS_VOLUME_ADVICE_MAX) buf_clear(&text);
    buf_printf(&text, "%s", text.n ? "`" : "its deletion has begun; repeat that command");
    return (char *)text.p;
}

int volume_delete_recursively(const struct history_request *q)
{
    struct cli_client *client = &q->volumes->client;
    struct fs_volume volume;
    uint32_t snapshots;
    int code = examine_volume(q, &volume, &snapshots);
    if (!code) code = safeguard_volume(client, q->volumes->timeout_ms, volume.id);
    if (!code && !q->force) code = safeguard_other_site(q->volumes, q->path);
    if (!code) code = confirm_deletion(q, &volume, snapshots);
    if (!code && !q->yes) code = safeguard_volume(client, q->volumes->timeout_ms, volume.id); /* Time has passed. */
    if (code) return code;
    SCOPED_TEXT advice = deletion_advice(q->path);
    struct backup_cmd cmd = {
        .loop = client->loop, .kv = client->kv, .timeout_ms = q->volumes->timeout_ms, .advice = advice};
    cmd.holds = holds_new(cmd.loop, cmd.kv, cmd.timeout_ms);
    catalog_cmd_interruptible(&cmd);
    if (!q->force) code = refuse_locked(q, &cmd);
    if (!code && backup_delete_volume(&cmd, volume.id, q->path)) code = catalog_cmd_failed(&cmd, client);
    if (code && cmd.changed) fail(code, "%s is unfinished: %s", q->path, advice);
    holds_free(cmd.holds);
    return code;
}
