/* undelete_text.c - see undelete_text.h. */
#include "cli/backup/undelete_text.h"

#include <sys/stat.h>

#include "admin/client/words.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "util/text.h"

void undelete_warn(struct backup_cmd *cmd, const char *text) { notice("warning: %s", text); }

static void print_heading(const char *path, bool is_dir)
{
    if (path) {
        kv_print_word(slice_str(path), false);
        puts(":");
    }
    printf("%-23s  %-23s  %12s  SNAPSHOT\n", "TAKEN", "MODIFIED", is_dir ? "ENTRIES" : "BYTES");
}

bool undelete_print_versions(struct backup_history *history, const char *path)
{
    bool any = false;
    for (struct backup_version v = {0}; backup_next_version(history, &v); any = true) {
        char taken[IO_DATE_MAX], modified[IO_DATE_MAX];
        if (!any) print_heading(path, S_ISDIR(v.attr.mode));
        printf("%-23s  %-23s  %12" PRIu64 "  ", v.taken_s ? io_date(v.taken_s, taken) : "-",
               io_date(v.attr.mtime / (int64_t)NS_PER_S, modified), v.attr.size);
        name_print(v.snapshot, 0);
        putchar('\n');
    }
    return any;
}

static void print_action(const char *verb, const char *target, const char *relation, struct slice snapshot)
{
    printf("%s ", verb);
    name_print(slice_str(target), 0);
    printf(" %s the snapshot '", relation);
    name_print(snapshot, 0);
    putchar('\'');
}

static void print_date(const struct backup_version *version)
{
    char date[IO_DATE_MAX];
    if (version->taken_s) printf("that snapshot has the state of %s\n", io_date(version->taken_s, date));
}

void undelete_print_replaced(const char *target, const struct backup_version *version, uint64_t changed)
{
    print_action("made", target, "equal to", version->snapshot);
    printf(": changed %s\n", counted(changed, "entry", "entries").text);
    print_date(version);
}

int undelete_print_incomplete(const struct backup_cmd *cmd, const char *target, int code)
{
    return cmd->changed ? fail(code, "%s is incomplete; repeat the command to complete it", target) : code;
}

int undelete_print_omitted(const struct backup_cmd *cmd, int code)
{
    if (code || !cmd->omitted) return code;
    return fail(EXIT_PARTIAL, "the files of %s have not been restored; see `quorumfs undelete --list VOLUME`",
                counted(cmd->omitted, "volume", "volumes").text);
}

void undelete_print_result(const struct backup_cmd *cmd, const char *target, const struct backup_version *version)
{
    struct slice snapshot = version->snapshot;
    if (cmd->progress.entries == 0) {
        notice("%s exists and lacks nothing that the snapshot '%.*s' has%s; use --list, --from or --to", target,
               (int)snapshot.n, (const char *)snapshot.p,
               S_ISDIR(version->attr.mode) ? "" : ", and undelete never overwrites");
        return;
    }
    print_action("restored", target, "from", snapshot);
    printf(": %s", counted(cmd->progress.entries, "entry", "entries").text);
    if (cmd->copy.kept) printf("; left %s alone", counted(cmd->copy.kept, "changed entry", "changed entries").text);
    putchar('\n');
    print_date(version);
    fflush(stdout);
}

enum backup_choice undelete_choose(struct backup_history *history, const char *target, bool replaces,
                                   struct backup_version *out)
{
    enum backup_choice choice = backup_choose(history, target, replaces, out);
    if (choice == BACKUP_RESUMED)
        notice("note: continuing an interrupted undelete of %s from the snapshot '%.*s'", target, (int)out->snapshot.n,
               (const char *)out->snapshot.p);
    return choice;
}

char *undelete_quote(struct slice snapshot)
{
    SCOPED_TEXT name = str_printf("%.*s", (int)snapshot.n, (const char *)snapshot.p);
    struct buf quoted = {0};
    text_shell_quote(&quoted, name);
    put_u8(&quoted, 0);
    return (char *)quoted.p;
}

static void note_older(const char *path, struct slice snapshot, uint64_t missing, bool replaces)
{
    SCOPED_TEXT quoted = undelete_quote(snapshot);
    notice("note: the older snapshot '%.*s' has %s in %s; to add %s, repeat %swith --from %s", (int)snapshot.n,
           (const char *)snapshot.p, counted(missing, "more entry", "more entries").text, path,
           missing == 1 ? "it" : "them", replaces ? "without --replace and " : "", quoted);
}

void undelete_mention_older(struct backup_history *history, const struct backup_version *chosen, const char *path,
                            bool replaces)
{
    const struct backup_fuller fuller = backup_find_fuller(history, chosen);
    for (unsigned i = 0; i < fuller.count; i++) note_older(path, fuller.v[i].snapshot, fuller.v[i].missing, replaces);
    if (!fuller.complete)
        notice("note: not all older snapshots have been compared, and they may have more of %s; see --list", path);
}
