/* drafts.c - see drafts.h. */
#include "admin/backup/drafts.h"

#include "admin/backup/undelete/draft.h"

static bool names_clone(struct slice name) { return slice_extends(name, FS_CLONE_PREFIX); }

/* A user's directory can have a similar name, but not the two hexadecimal numbers of backup__draft_name(). */
static bool names_undelete(struct slice name)
{
    if (!backup__is_draft(name)) return false;
    for (size_t i = strlen(FS_DRAFT_PREFIX); i < name.n; i++)
        if (!strchr(i == DRAFT_STEM_BYTES - 1 ? "." : "0123456789abcdef", name.p[i])) return false;
    return true;
}

static bool is_draft(const struct backup__member *member)
{
    struct slice parent = buf_slice(&member->path);
    if (!parent.n || !S_ISDIR(member->attr.mode)) return false;
    const struct slice name = kv_path_last(&parent);
    if (names_undelete(name)) return true;
    return names_clone(name) && backup__member_is_volume(member) &&
           (backup__member_is_unfinished(member) || backup__member_has_xattr(member, FS_CLONE_XATTR));
}

bool backup__drafts_skip(struct backup__scan *scan)
{
    bool found = backup__scan_next(scan);
    while (found && is_draft(&scan->member)) found = backup__scan_beyond(scan, true);
    return found;
}

struct slice backup__drafts_around(struct slice path, bool is_directory)
{
    struct slice draft = {0};
    if (!is_directory) kv_path_last(&path);
    for (struct slice parent = path; path.n; path = parent) {
        const struct slice name = kv_path_last(&parent);
        if (names_clone(name) || names_undelete(name)) draft = path;
    }
    return draft;
}
