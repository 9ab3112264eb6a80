/* rollback.c - see rollback.h. */
#include "cli/backup/rollback.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/identities/identity.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/advice.h"
#include "cli/backup/in_use.h"
#include "cli/backup/rollback_holds.h"
#include "cli/backup/safeguard.h"
#include "cli/backup/undelete_text.h"
#include "cli/kv.h"
#include "util/text.h"

enum { SAME_SECOND_MAX = 100, WAIT_STEP_MS = 250 };

struct run {
    const struct rollback *r;
    struct backup_cmd *cmd;
    struct cli_client *client;
    struct choice *choices;
    size_t count;
    uint64_t changes; /* that it expects to make */
    uint64_t wait_ns; /* for the holders of keys to stop */
    uint64_t session; /* of the client when it suspended the locking of keys, or 0 */
    struct rollback_holds holds;
    struct catalog saved; /* has cmd->since */
    char *remedy;         /* for those who find a volume unfinished */
};

/* ---- checks ---- */

static void print_change(void *choice, enum backup_difference kind, struct slice path, const struct fs_attr *attr)
{
    const char *top = ((const struct choice *)choice)->target;
    SCOPED_BUF full = {0};
    buf_printf(&full, "%s%s", top, path.n && top[1] ? "/" : "");
    put_bytes(&full, path);
    printf("%c ", "AMD"[kind]);
    kv_print_word(buf_slice(&full), false);
    puts(S_ISDIR(attr->mode) && full.n > 1 ? "/" : "");
}

static bool contains(const char *dir, const char *path)
{
    return kv_path_contains(slice_str(dir + 1), slice_str(path + 1));
}

static int check_replacement(struct run *c, size_t at)
{
    struct choice *choice = &c->choices[at];
    for (size_t i = 0; i < at; i++)
        if (contains(c->choices[i].target, choice->target) || contains(choice->target, c->choices[i].target))
            return usage_error("undelete", "%s and %s overlap; name only one", c->choices[i].target, choice->target);
    int code = choice_take(c->r->resolver, choice, true, !c->r->no_verify);
    if (code) return code;
    choice_start(c->r->resolver, choice);
    char date[IO_DATE_MAX];
    if (c->r->dry_run)
        notice("the changes that would make %s equal to the snapshot '%s' of %s:", choice->target,
               text_show(choice->snapshot->name).text, io_date(choice->version.taken_s, date));
    if (backup_replace_check(c->cmd, choice->path, c->r->dry_run ? print_change : NULL, choice))
        return catalog_cmd_failed(c->cmd, c->client);
    c->changes += c->cmd->progress.entries;
    return choice_verify(c->r->resolver, choice, true);
}

/* Returns the number of lock holders, or an error. */
static int report_file_locks(struct run *c, const char *prefix)
{
    SCOPED_BUF files = {0};
    int status = 0;
    for (size_t i = 0; i < c->count && status >= 0; i++) {
        status = in_use_suspect(c->client, c->cmd, c->choices[i].target);
        choice_start(c->r->resolver, &c->choices[i]);
        if (status > 0) status = backup_replace_files(c->cmd, c->choices[i].path, &files);
    }
    if (status >= 0) status = in_use_report(c->client, c->cmd->timeout_ms, &files, prefix);
    return status;
}

/* A file that stays as it is counts too, because many databases guard their data with a separate lock file. A confined
 * identity, which can only make a dry run, may not list locks. */
static int check_locks(struct run *c)
{
    bool refuses = !c->cmd->copy.despite_locks && !c->r->dry_run;
    if (!c->changes || cli_identity_volume()[0]) return 0;
    const char *prefix = refuses ? "" : "warning: ";
    int holders = report_file_locks(c, prefix);
    if (c->cmd->err) return catalog_cmd_failed(c->cmd, c->client);
    for (size_t i = 0; i < c->count && holders >= 0; i++) {
        int keys = in_use_report_keys(c->client, c->cmd->timeout_ms, c->choices[i].target, prefix);
        holders = keys < 0 ? keys : holders + keys;
    }
    if (!holders || !refuses) return 0;
    if (holders < 0) return catalog_failed(holders, "list the locks");
    return fail(EXIT_FAILED,
                "nothing has been changed, because a running program would lose what it writes to a replaced "
                "file; stop those programs and repeat the command, or add --force");
}

/* The holder of a key caches what the lock guards, so there must be none during the rollback. */
static int suspend_key_locking(struct run *c)
{
    int err = 0;
    if (!c->changes || c->r->dry_run) return 0;
    c->session = kv_client_session(c->client->kv);
    for (size_t i = 0; i < c->count && !err; i++)
        err = in_use_suspend_locking(c->client, c->cmd->timeout_ms, c->choices[i].target, &c->wait_ns);
    return err ? fail(catalog_failed(err, "begin the rollback"), "nothing has been changed") : 0;
}

/* The calls in the wait keep the client's own session alive, and deliver signals. */
static int stop_key_holders(struct run *c)
{
    int err = 0;
    for (size_t i = 0; i < c->count && c->changes && c->cmd->copy.despite_locks && !err; i++)
        err = in_use_end_sessions(c->client, c->cmd->timeout_ms, c->choices[i].target, &c->wait_ns);
    if (!err && c->wait_ns >= NS_PER_S)
        notice("waiting %u s for the programs that held keys there to stop", (unsigned)(c->wait_ns / NS_PER_S));
    for (uint64_t ms = 0; ms * NS_PER_MS < c->wait_ns && !err && !c->cmd->err; ms += WAIT_STEP_MS) {
        pause_ms(WAIT_STEP_MS);
        err = cli_call(c->client, &(struct kv_op){.code = KV_SESSION_KEEP}, c->cmd->timeout_ms, NULL, NULL);
    }
    return err ? catalog_failed(err, "end the locks on keys") : 0;
}

/* The suspension of locking ends if the command is stopped for a minute. */
static int check_no_successor(struct run *c)
{
    if (!c->changes || kv_client_session(c->client->kv) == c->session) return 0;
    for (size_t i = 0; i < c->count; i++)
        if (in_use_report_keys(c->client, c->cmd->timeout_ms, c->choices[i].target, "") > 0)
            return fail(EXIT_FAILED, "that program has started during the rollback; stop it, and repeat the command");
    return 0;
}

/* ---- the snapshot for undoing ---- */

/* Returns the id of the snapshot that the first of several attempts has saved, or 0 if this is the first. A rollback to
 * a later snapshot than that is a new one. */
static uint32_t earlier_attempt(struct run *c)
{
    uint32_t oldest = 0;
    for (size_t i = 0; i < c->count && !c->cmd->err; i++) {
        uint32_t id = backup_undo_point(c->cmd, c->choices[i].target);
        if (id >= c->choices[i].snapshot->id && (!oldest || id < oldest)) oldest = id;
    }
    return oldest;
}

/* It is a snapshot of the volume if one contains all paths, so that it retains nothing else. */
static int save_present(struct run *c)
{
    char stamp[sizeof "20260101-000000"], name[FS_NAME_MAX];
    struct kv_reply reply = {0};
    struct tm utc;
    time_t now = time(NULL);
    strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", gmtime_r(&now, &utc));
    int err = -EEXIST;
    for (unsigned n = 1; err == -EEXIST && n <= SAME_SECOND_MAX; n++) {
        int length = snprintf(name, sizeof name, BACKUP_SAVED_PREFIX "%s", stamp);
        if (n > 1) snprintf(name + length, sizeof name - (size_t)length, "-%u", n);
        err = catalog_check_name(c->client, c->cmd->timeout_ms, c->holds.only, name, NULL);
        if (!err) err = catalog_create_in(c->client, c->cmd->timeout_ms, c->holds.only, name, &reply);
    }
    if (err) return fail(catalog_create_in_failed(err, c->holds.only, name), "nothing has been changed");
    printf("saved the present state%s%s as the snapshot '%s'\n", c->holds.only ? " of the volume " : "",
           c->holds.only ? text_show(slice_str(c->holds.only_path)).text : "", name);
    fflush(stdout);
    int code = c->holds.only ? catalog_load_for(&c->saved, c->client, c->cmd->timeout_ms, c->holds.only_path)
                             : catalog_load(&c->saved, c->client, c->cmd->timeout_ms, (uint32_t)reply.off - 1);
    if (!code) c->cmd->since = catalog_by_id(&c->saved, (uint32_t)reply.off);
    return code || c->cmd->since ? code : fail(EXIT_FAILED, "that snapshot has just been deleted; repeat the command");
}

/* A snapshot of what a failed restore has written would only keep the disks full. The catalog has that of the first
 * attempt, unless it has been deleted. */
static bool needs_saving(struct run *c, const struct catalog *catalog, uint32_t earlier)
{
    if (c->r->no_undo) return false;
    if (!earlier || !c->holds.only || !catalog_by_id(catalog, earlier) ||
        !backup_has_only_leftovers(c->cmd, c->holds.only, c->holds.only_path))
        return true;
    notice("note: no snapshot is taken, because nobody has written to the volume since its restore failed");
    return false;
}

/* Returns the state before the first attempt, or NULL if no snapshot has it. */
static const struct fs_snapshot *find_first_state(struct run *c, uint32_t earlier)
{
    const struct fs_snapshot *before = earlier ? NULL : c->cmd->since;
    struct fs_attr attr;
    for (size_t i = 0; earlier && !before && i < c->count; i++) before = catalog_by_id(c->choices[i].catalog, earlier);
    if (earlier && before)
        notice("note: an earlier rollback did not finish; the state before it is in the snapshot '%.*s', which lacks "
               "what programs have written since",
               (int)before->name.n, (const char *)before->name.p);
    if (earlier && !before)
        notice("note: an earlier rollback did not finish, and the snapshot of the state before it has been deleted");
    for (size_t i = 0; before && i < c->count; i++)
        c->choices[i].was_absent = backup_find(c->cmd, before, c->choices[i].target, &attr, NULL) == -ENOENT;
    return before;
}

/* ---- replacing ---- */

static int replace(struct run *c, const struct choice *choice)
{
    SCOPED_TEXT advice = rollback_holds_advice(choice->target, c->remedy);
    choice_start(c->r->resolver, choice);
    c->cmd->advice = advice;
    backup_replace(c->cmd, choice->path);
    c->cmd->advice = NULL;
    if (c->cmd->err) return catalog_cmd_failed(c->cmd, c->client);
    undelete_print_replaced(choice->target, &choice->version, c->cmd->progress.entries);
    return 0;
}

/* At every moment, one of the paths has the undo point. */
static int replace_each(struct run *c, uint32_t undo_point, const struct choice **current)
{
    c->cmd->copy.links = omap_new();
    if (undo_point) backup_set_undo_point(c->cmd, c->choices[0].target, undo_point);
    for (size_t i = 0; i < c->count; i++) {
        int code = replace(c, *current = &c->choices[i]);
        if (code) return code;
        if (i + 1 < c->count) backup_set_undo_point(c->cmd, c->choices[i + 1].target, undo_point);
        backup_set_undo_point(c->cmd, c->choices[i].target, 0);
    }
    return 0;
}

/* The new snapshot would retain whatever is deleted to make space. Returns whether it has been deleted. */
static bool withdraw(struct run *c, const struct choice *failed, uint32_t earlier)
{
    struct backup_cmd cmd = *c->cmd;
    if (!cmd.since || cmd.err == -ETIMEDOUT || cmd.err == -EINTR) return false;
    cmd.err = 0;
    for (const struct choice *choice = c->choices; choice <= failed; choice++)
        if (!backup_replace_withdraw(&cmd, choice->path)) return false;
    if (!earlier) backup_set_undo_point(&cmd, failed->target, 0);
    rollback_holds_finish(&c->holds, false);
    return catalog_delete(c->client, cmd.timeout_ms, cmd.since) == 0;
}

static void advise_on_space(struct run *c, const struct fs_snapshot *before, bool is_withdrawn)
{
    const struct fs_snapshot *since = is_withdrawn ? NULL : c->cmd->since;
    if (before && before->id != c->choices[0].snapshot->id) advice_free_space(c->r, before, c->holds.only_path);
    if (since && since != before) advice_free_space(c->r, since, c->holds.only_path);
    if (c->r->no_undo)
        notice("delete other files or snapshots first; `quorumfs snapshot list` shows what those retain");
    else
        advice_without_undo(c->r);
}

static int replace_and_advise(struct run *c, uint32_t earlier)
{
    const struct fs_snapshot *before = find_first_state(c, earlier), *since = c->cmd->since;
    const struct choice *failed = c->choices;
    c->remedy = advice_for_others(c->r, before);
    int code = rollback_holds_begin(&c->holds, c->remedy);
    if (!code) code = replace_each(c, earlier || !since ? earlier : since->id, &failed);
    fflush(stdout);
    const bool is_withdrawn = code && withdraw(c, failed, earlier);
    if (!code) code = rollback_holds_finish(&c->holds, true);
    if (is_withdrawn) fail(code, "this attempt has changed nothing, so its new snapshot has been deleted");
    if (code && (earlier || !is_withdrawn)) fail(code, "%s is incomplete", failed->target);
    if (is_withdrawn && !earlier) before = NULL;
    if (code && c->cmd->err != -ESTALE) advice_complete(c->r); /* ESTALE: the snapshot has been deleted. */
    if (before && before->id != c->choices[0].snapshot->id && (code || earlier || c->changes))
        advice_undo(c->r, before);
    if (c->cmd->err == -ENOSPC) advise_on_space(c, before, is_withdrawn);
    return code;
}

static int check_all(struct run *c)
{
    int code = 0;
    if (!c->r->dry_run && cli_identity_volume()[0])
        return fail(EXIT_FAILED, "a rollback first takes a snapshot, which a confined identity cannot do; use an "
                                 "identity for the whole cluster, or restore with `quorumfs undelete --to`");
    kept_pages_write_back(c->client, &c->r->resolver->scope->cluster, c->cmd->timeout_ms);
    for (size_t i = 0; i < c->count && !code; i++) code = check_replacement(c, i);
    for (size_t i = 0; i < c->count && !code && c->r->dry_run && !cli_identity_volume()[0]; i++)
        in_use_report_volumes(c->client, c->cmd->timeout_ms, c->choices[i].target);
    if (!code && !c->r->dry_run) code = rollback_holds_take(&c->holds);
    if (!code) code = suspend_key_locking(c);
    return code ? code : check_locks(c);
}

static int roll_back(struct run *c)
{
    int code = stop_key_holders(c);
    if (code) return code;
    const uint32_t earlier = earlier_attempt(c);
    if (c->cmd->err) return catalog_cmd_failed(c->cmd, c->client);
    if (needs_saving(c, c->choices[0].catalog, earlier)) code = save_present(c);
    if (!code) code = replace_and_advise(c, earlier);
    if (!code) code = check_no_successor(c);
    for (size_t i = 0; i < c->count && !code; i++)
        if (!c->choices[i].from) choice_mention_older(c->r->resolver, &c->choices[i], true);
    return code;
}

int rollback_run(const struct rollback *rollback)
{
    struct run run = {.r = rollback,
                      .cmd = rollback->resolver->cmd,
                      .client = rollback->resolver->client,
                      .choices = rollback->choices,
                      .count = rollback->count,
                      .holds.rollback = rollback};
    int code = check_all(&run);
    if (!code && !rollback->dry_run) code = roll_back(&run);
    rollback_holds_free(&run.holds);
    catalog_free(&run.saved);
    omap_free(run.cmd->copy.copied);
    omap_free(run.cmd->copy.links);
    run.cmd->copy.copied = run.cmd->copy.links = NULL;
    free(run.remedy);
    return code;
}

/* ---- restores ---- */

int rollback_restore_begin(const struct rollback *rollback, uint64_t volume, bool is_unfinished,
                           struct rollback_restore *out)
{
    struct choice *choice = rollback->choices;
    struct backup_cmd *cmd = rollback->resolver->cmd;
    const struct backup_progress progress = cmd->progress;
    struct run run = {.r = rollback,
                      .cmd = cmd,
                      .client = rollback->resolver->client,
                      .choices = choice,
                      .count = 1,
                      .changes = 1,
                      .holds.only = volume};
    check(rollback->count == 1 && !choice->snapshot);
    snprintf(run.holds.only_path, sizeof run.holds.only_path, "%s", choice->target);
    int code = safeguard_volume(run.client, cmd->timeout_ms, volume);
    if (!code) code = suspend_key_locking(&run);
    if (!code) code = check_locks(&run);
    if (!code) code = stop_key_holders(&run);
    const uint32_t earlier = !code && is_unfinished ? backup_undo_point(cmd, choice->target) : 0;
    if (!code && (earlier || rollback->no_undo))
        code = catalog_load_for(&run.saved, run.client, cmd->timeout_ms, choice->target);
    if (!code && needs_saving(&run, &run.saved, earlier)) {
        catalog_free(&run.saved);
        run.saved = (struct catalog){0};
        code = save_present(&run);
    }
    out->catalog = run.saved;
    choice->catalog = &out->catalog;
    if (code) return code;
    out->before = find_first_state(&run, earlier);
    out->has_begun = true;
    out->advice = advice_after_restore(rollback, out->before);
    backup_set_undo_point(cmd, choice->target, earlier || !cmd->since ? earlier : cmd->since->id);
    cmd->since = NULL;
    cmd->progress = progress;
    return 0;
}

void rollback_restore_end(const struct rollback *rollback, const struct rollback_restore *restore)
{
    struct backup_cmd *cmd = rollback->resolver->cmd;
    if (restore->has_begun && !cmd->err) backup_set_undo_point(cmd, rollback->choices->target, 0);
    if (restore->before) advice_undo(rollback, restore->before);
}
