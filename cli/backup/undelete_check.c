/* undelete_check.c - see undelete_check.h. */
#include "cli/backup/undelete_check.h"

#include <sys/stat.h>

#include "admin/client/words.h"
#include "cli/cli.h"

#define NOTICE_BYTES (1024ULL * MIB)

struct reading {
    struct backup_check check;
    const char *path;
    uint64_t bytes;
};

static void explain_delay(struct backup_check *check, uint64_t bytes)
{
    struct reading *r = container_of(check, struct reading, check);
    if (r->bytes < NOTICE_BYTES && (r->bytes += bytes) >= NOTICE_BYTES)
        notice("note: checking that the snapshot's data of %s is readable; --no-verify omits that", r->path);
}

bool undelete_prefer_readable(struct backup_history *history, const char *path, bool replaces,
                              struct backup_version *version)
{
    struct reading r = {.check.progress = explain_delay, .path = path};
    const struct backup_version newest = *version;
    if (!S_ISREG(version->attr.mode) || backup_find_readable(history, replaces, &r.check, version)) return false;
    if (version->age != newest.age)
        notice("warning: %s has lost data in the snapshot '%.*s'; its newest intact version is in '%.*s'", path,
               (int)newest.snapshot.n, (const char *)newest.snapshot.p, (int)version->snapshot.n,
               (const char *)version->snapshot.p);
    return true;
}

static void name_file(struct backup_check *check, struct slice path)
{
    const char *top = container_of(check, struct reading, check)->path;
    notice("warning: this version is unreadable, because it has lost data: %s%s%.*s", top, path.n && top[1] ? "/" : "",
           (int)path.n, path.n ? (const char *)path.p : "");
}

int undelete_verify(struct backup_history *history, const struct backup_version *version, const char *path,
                    bool replaces, struct backup_cmd *cmd)
{
    struct reading r = {.check = {.only = cmd->copy.copied, .report = name_file, .progress = explain_delay},
                        .path = path};
    int err = cmd->copy.copied && omap_count(cmd->copy.copied)
                  ? history->ops->find_unreadable(history, version, &r.check)
                  : 0;
    omap_free(cmd->copy.copied);
    cmd->copy.copied = NULL;
    if (err)
        return fail(EXIT_FAILED, "%s, but its data could not be verified: %s; --no-verify omits that",
                    replaces ? "the snapshot has the path" : "the copy is complete", err_text(err));
    if (!r.check.unreadable) return EXIT_OK;
    return fail(EXIT_FAILED, "%s damaged in the snapshot '%.*s'%s",
                counted(r.check.unreadable, "file is", "files are").text, (int)version->snapshot.n,
                (const char *)version->snapshot.p,
                replaces ? ", so nothing has been changed. Choose another snapshot with --from, or add --no-verify"
                         : ". For the newest intact version of such a file, if there is one, remove it and run "
                           "`quorumfs undelete FILE`");
}

void undelete_warn_of_unchanged(struct backup_history *history, const struct backup_version *version, const char *path)
{
    struct reading r = {.check = {.report = name_file, .progress = explain_delay}, .path = path};
    history->ops->find_unreadable(history, version, &r.check);
    if (r.check.unreadable)
        notice("warning: %s the same in the snapshot, and will stay unreadable; see `quorumfs scrub --list-damaged`",
               counted(r.check.unreadable, "file is", "files are").text);
}
