/* undelete_text.c - see undelete_text.h. */
#include "cli/backup/undelete_text.h"

#include "admin/client/words.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "util/text.h"

void undelete_print_heading(const char *path, bool is_dir)
{
    if (path) {
        kv_print_word(slice_str(path), false);
        puts(":");
    }
    printf("%-23s  %-23s  %12s  SNAPSHOT\n", "TAKEN", "MODIFIED", is_dir ? "ENTRIES" : "BYTES");
}

void undelete_print_version(struct slice snapshot, int64_t taken_s, int64_t modified_s, uint64_t size)
{
    char taken[IO_DATE_MAX], modified[IO_DATE_MAX];
    printf("%-23s  %-23s  %12" PRIu64 "  ", taken_s ? io_date(taken_s, taken) : "-", io_date(modified_s, modified),
           size);
    name_print(snapshot, 0);
    putchar('\n');
}

static void print_action(const char *verb, const char *target, const char *relation, struct slice snapshot)
{
    printf("%s ", verb);
    name_print(slice_str(target), 0);
    printf(" %s the snapshot '", relation);
    name_print(snapshot, 0);
    putchar('\'');
}

void undelete_print_replaced(const char *target, struct slice snapshot, uint64_t changed)
{
    print_action("made", target, "equal to", snapshot);
    printf(": changed %s\n", counted(changed, "entry", "entries").text);
}

void undelete_print_result(const char *target, struct slice snapshot, bool is_dir, uint64_t restored, uint64_t kept)
{
    if (restored == 0) {
        fail(0, "%s exists and lacks nothing that the snapshot '%.*s' has%s; use --list, --from or --to", target,
             (int)snapshot.n, (const char *)snapshot.p, is_dir ? "" : ", and undelete never overwrites");
        return;
    }
    print_action("restored", target, "from", snapshot);
    printf(": %s", counted(restored, "entry", "entries").text);
    if (kept) printf("; left %s alone", counted(kept, "existing entry", "existing entries").text);
    putchar('\n');
    fflush(stdout);
}

void undelete_note_resumed(const char *target, struct slice snapshot)
{
    fail(0, "note: continuing an interrupted undelete of %s from the snapshot '%.*s'", target, (int)snapshot.n,
         (const char *)snapshot.p);
}

void undelete_note_older(const char *path, struct slice snapshot, uint64_t missing, bool replaces)
{
    char name[FS_NAME_MAX + 1];
    struct buf quoted = {0};
    snprintf(name, sizeof name, "%.*s", (int)snapshot.n, (const char *)snapshot.p);
    text_shell_quote(&quoted, name);
    fail(0, "note: the older snapshot '%s' has %s in %s; to add %s, repeat %swith --from %.*s", name,
         counted(missing, "more entry", "more entries").text, path, missing == 1 ? "it" : "them",
         replaces ? "without --replace and " : "", (int)quoted.n, (const char *)quoted.p);
    buf_free(&quoted);
}

void undelete_note_uncompared(const char *path)
{
    fail(0, "note: not all older snapshots have been compared, and they may have more of %s; see --list", path);
}
