/* undelete.c - `quorumfs undelete`: restores files or trees from a snapshot, or rolls them back to one. */
#include "cli/options.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "admin/hold/hold.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/rollback.h"
#include "cli/backup/undelete_text.h"
#include "cli/backup/undelete_user.h"
#include "cli/kv.h"
#include "kv/path.h"
#include "kv/proto/standby.h"
#include "util/text.h"

enum { DEFAULT_TIMEOUT_MS = 30 * 1000 };

static const char usage[] =
    "usage: quorumfs undelete [--from NAME] [--to PATH] [--files-only] PATH...\n"
    "       quorumfs undelete --replace [--from NAME] [--dry-run] [--force] [--no-undo] PATH...\n"
    "       quorumfs undelete --list PATH...\n"
    "\n"
    "Restores a file or tree from the newest snapshot that has it. A directory that\n"
    "still exists gets only the entries that it lacks, and nothing is overwritten\n"
    "without --replace. Repeating the command completes an interrupted one. PATH is\n"
    "in a mount or in the cluster. An ordinary user needs no sudo for a PATH in a\n"
    "mount, except with --replace.\n";

struct command {
    const char *from, *to;
    bool list, replace;
    struct rollback rollback; /* also has the options and the choices of a command without --replace */
    struct scope scope;
    struct volumes volumes;
    struct backup_cmd cmd;
    struct resolver resolver;
};

#define FIELD(member) OPTION_FIELD(struct command, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(rollback.cluster)),
    {"--list", OPTION_ON, FIELD(list), "show the distinct versions, each with the newest snapshot that has it"},
    {"--from NAME", OPTION_TEXT, FIELD(from), "restore from this snapshot", .once = true},
    {"--to PATH", OPTION_PATH, FIELD(to), "restore under this path instead", .once = true},
    {"--files-only", OPTION_ON, FIELD(cmd.files_only), "restore volumes as plain directories"},
    {"--replace", OPTION_ON, FIELD(replace),
     "make PATH equal to the snapshot, after taking a snapshot of the present state"},
    {"--dry-run", OPTION_ON, FIELD(rollback.dry_run), "with --replace: only list the changes"},
    {"--force", OPTION_ON, FIELD(cmd.copy.despite_locks),
     "with --replace: continue although programs hold locks there"},
    {"--no-undo", OPTION_ON, FIELD(rollback.no_undo),
     "with --replace and --from: take no snapshot, so that a full cluster gets its space back"},
    {"--no-verify", OPTION_ON, FIELD(rollback.no_verify),
     "do not read the files to check that none of their data is lost"},
    {"--timeout TIME", OPTION_TIME, FIELD(cmd.timeout_ms),
     "how long to wait for each reply of the cluster (default 30s)"},
    {0},
};

static const struct command_line command_line = {
    .name = "undelete", .usage = usage, .options = options, .operands = OPERANDS_ANY};

/* A path in .snapshots names the snapshot as well as the file. */
static int locate(struct command *c, const char *given, struct choice *choice)
{
    char path[PATH_MAX], within[FS_NAME_MAX + 1];
    const struct fs_snapshot *named = NULL;
    int code = resolve_path(&c->resolver, given, path);
    if (!code) code = scope_split_snapshot(&c->scope, path, within, choice->path);
    if (!code) code = resolver_catalog(&c->resolver, choice->path, &choice->catalog);
    if (!code && c->from && strcmp(c->from, within) != 0)
        code = catalog_resolve(choice->catalog, &c->volumes.client, c->cmd.timeout_ms, c->from, &named);
    choice->from = named;
    if (!code && within[0]) code = catalog_find_at(choice->catalog, path, within, &choice->from);
    if (code) return code;
    if (named && named != choice->from)
        return usage_error("undelete", "'%s' is in another snapshot than --from names", given);
    choice->given = given;
    choice->in_snapshots = within[0] != 0;
    memcpy(choice->target, choice->path, PATH_MAX);
    if (c->to) code = resolve_path(&c->resolver, c->to, choice->target);
    return code || !c->to ? code : scope_refuse_snapshots(&c->scope, choice->target);
}

/* ---- restoring ---- */

/* It is for a volume that the command creates. The caller frees it. */
static char *advice_for(const struct choice *choice)
{
    struct buf text = {0};
    SCOPED_TEXT name = catalog_name(choice->catalog, choice->snapshot);
    buf_printf(&text, "an undelete has begun; finish it with `quorumfs undelete");
    text_shell_option(&text, "--from", name);
    if (strcmp(choice->path, choice->target) != 0) text_shell_option(&text, "--to", choice->target);
    put_u8(&text, ' ');
    text_shell_inline(&text, choice->path);
    if (text.n >= FS_VOLUME_ADVICE_MAX) buf_clear(&text);
    buf_printf(&text, "%s", text.n ? "`" : "an undelete has begun; repeat its command to finish it");
    return (char *)text.p;
}

/* A dead holder loses the target's volume, as it would to a mount. For a live one, the command's error names it. */
static bool evict_holder(struct command *c, const char *target)
{
    struct backup_cmd *cmd = &c->cmd;
    struct volume_snapshots around;
    SCOPED_BUF why = {0};
    volume_snapshots_fetch(&c->volumes.client, cmd->timeout_ms, 0, target, &around);
    const uint64_t volume = around.history.volume;
    if (volume && hold_explain_refusal(cmd->loop, cmd->kv, volume, false, &why)) {
        cmd->err = 0;
        if (holds_take(cmd->holds, volume) || holds_release(cmd->holds, volume))
            backup_fail(cmd, -EBUSY, "cannot restore '%.400s': %s", target, (const char *)why.p);
    }
    volume_snapshots_free(&around);
    return !cmd->err;
}

static void copy(struct command *c, struct choice *choice)
{
    SCOPED_TEXT advice = advice_for(choice);
    choice_start(&c->resolver, choice);
    c->cmd.advice = advice;
    backup_undelete(&c->cmd, choice->path, choice->target);
    c->cmd.advice = NULL;
}

/* Among several paths, one that lacks nothing is no failure, because an interrupted run may have restored it. */
static int restore(struct command *c, struct choice *choice, bool *restored)
{
    const struct backup_cmd *cmd = &c->cmd;
    int code = choice_take(&c->resolver, choice, false, !c->rollback.no_verify);
    if (code) return code;
    copy(c, choice);
    if (cmd->err == -EBUSY && evict_holder(c, choice->target)) copy(c, choice);
    if (cmd->err) return undelete_print_incomplete(cmd, choice->target, catalog_cmd_failed(cmd, &c->volumes.client));
    *restored |= cmd->progress.entries > 0;
    undelete_print_result(cmd, choice->target, &choice->version);
    code = choice_verify(&c->resolver, choice, false);
    if (!code && !choice->from) choice_mention_older(&c->resolver, choice, false);
    return code;
}

/* As with rm, a failure of one path does not stop the others. */
static int restore_or_list_all(struct command *c, char **paths)
{
    struct choice *choice = c->rollback.choices;
    const size_t count = c->rollback.count;
    int first = 0;
    bool restored = false;
    for (size_t i = 0; i < count; i++) {
        int code = locate(c, paths[i], choice);
        if (!code) code = c->list ? choice_list(&c->resolver, choice, count > 1) : restore(c, choice, &restored);
        if (code == EXIT_UNREACHABLE) return code;
        if (c->cmd.err == -EINTR && (code || i + 1 < count)) return code ? code : fail(EXIT_FAILED, "interrupted");
        c->cmd.err = 0;
        if (!first) first = code;
    }
    return first || c->list || restored ? first : EXIT_FAILED;
}

/* ---- replacing ---- */

static int replace_all(struct command *c, char **paths)
{
    struct rollback *r = &c->rollback;
    int code = 0;
    for (size_t i = 0; i < r->count && !code; i++) code = locate(c, paths[i], &r->choices[i]);
    return code ? code : rollback_run(r);
}

/* ---- the command ---- */

static int check_arguments(const struct command *c, const struct parsed_line *parsed)
{
    bool unnamed = parsed->count == 0;
    for (int i = 0; i < parsed->count; i++) unnamed |= !parsed->operands[i][0];
    if (unnamed) return usage_error("undelete", "name the PATH to restore");
    if (c->list && (c->from || c->to || c->replace))
        return usage_error("undelete", "--list cannot be combined with --from, --to or --replace");
    if (c->from && !c->from[0])
        return fail(EXIT_FAILED, "there is no snapshot named '%s'; see `quorumfs snapshot list`", c->from);
    if (c->to && c->replace) return usage_error("undelete", "--replace cannot be combined with --to");
    if (c->cmd.files_only && (c->replace || c->list))
        return usage_error("undelete", "--files-only cannot be combined with --replace or --list");
    if (c->to && parsed->count > 1) return usage_error("undelete", "--to needs a single PATH");
    if (c->cmd.copy.despite_locks && !c->replace) return usage_error("undelete", "--force needs --replace");
    if (c->rollback.no_undo && !(c->replace && c->from))
        return usage_error("undelete", "--no-undo needs --replace and --from");
    return c->rollback.dry_run && !c->replace ? usage_error("undelete", "--dry-run needs --replace") : 0;
}

/* A relative path may lead into a mount too. */
static int select_cluster(struct command *c, const char *given)
{
    char rest[PATH_MAX];
    struct mount_entry mount;
    SCOPED_TEXT absolute = resolve_absolute(given);
    return scope_parse(&c->scope, "undelete", c->rollback.cluster,
                       mount_table_locate(absolute, &mount, rest) ? absolute : NULL);
}

static int run_as_user(const struct command *c, const struct parsed_line *parsed)
{
    if (c->replace)
        return fail(EXIT_FAILED,
                    "--replace takes a snapshot, which needs sudo or --identity FILE; without them, restore "
                    "the old version under another name with --to");
    if (c->cmd.timeout_ms != DEFAULT_TIMEOUT_MS)
        notice("warning: --timeout has no effect, because this command waits as long as your mount does");
    return undelete_through_mount(
        &(struct undelete_request){c->from, c->to, c->list, !c->rollback.no_verify, parsed->operands, parsed->count});
}

int cmd_undelete(int argc, char **argv)
{
    struct command c = {.rollback.identity = io_identity_path(),
                        .cmd = {.timeout_ms = DEFAULT_TIMEOUT_MS, .warn = undelete_warn, .copy.caller = geteuid()}};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &c, &parsed);
    if (!code) code = check_arguments(&c, &parsed);
    if (!code && undelete_needs_mount(c.rollback.cluster, parsed.operands[0], c.replace))
        return run_as_user(&c, &parsed);
    if (!code) code = select_cluster(&c, parsed.operands[0]);
    if (code) return code;
    const struct hold_name name = hold_name("undelete");
    struct cli_client *client = &c.volumes.client;
    cli_client_open(client, &c.scope.cluster, name.text);
    c.volumes.timeout_ms = c.cmd.timeout_ms;
    c.rollback.volumes = &c.volumes;
    c.rollback.resolver = &c.resolver;
    c.rollback.count = (size_t)parsed.count;
    c.rollback.choices = xcalloc(c.replace ? c.rollback.count : 1, sizeof *c.rollback.choices);
    code = scope_open(&c.scope, client, c.cmd.timeout_ms);
    if (!code) code = resolver_open(&c.resolver, &c.scope, client, &c.cmd);
    if (!code) catalog_cmd_interruptible(&c.cmd);
    if (!code) code = c.replace ? replace_all(&c, parsed.operands) : restore_or_list_all(&c, parsed.operands);
    code = undelete_print_omitted(&c.cmd, code);
    resolver_free(&c.resolver);
    cli_client_close(client);
    omap_free(c.cmd.copy.copied);
    free(c.rollback.choices);
    int flushed = kv_flush();
    return code ? code : flushed;
}
