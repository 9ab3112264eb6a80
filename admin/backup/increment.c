/* increment.c - see increment.h. */
#include "admin/backup/increment.h"

#include "base/format.h"

/* ---- the list ---- */

void backup__list_add(struct buf *list, uint8_t kind, struct slice path)
{
    put_u8(list, kind);
    put_bytes(list, path);
    put_u8(list, 0);
}

bool backup__list_next(struct slice *rest, uint8_t *kind, struct slice *path)
{
    if (!rest->n) return false;
    const size_t length = strnlen((const char *)rest->p, rest->n);
    *kind = rest->p[0];
    *path = slice_after(slice_of(rest->p, length), length > 0);
    *rest = slice_after(*rest, min_u64(length + 1, rest->n));
    return true;
}

void backup__list_reverse(struct buf *list)
{
    struct buf reversed = {0};
    for (size_t end = list->n, start; end; end = start) {
        const uint8_t *previous = memrchr(list->p, 0, end - 1);
        start = previous ? (size_t)(previous - list->p) + 1 : 0;
        buf_append(&reversed, list->p + start, end - start);
    }
    buf_free(list);
    *list = reversed;
}

struct omap *backup__removed_directories(struct slice list)
{
    struct omap *set = omap_new();
    struct slice path;
    for (uint8_t kind; backup__list_next(&list, &kind, &path);)
        if (kind == REMOVED_DIRECTORY) backup__paths_add(set, path);
    return set;
}

/* ---- planning ---- */

static bool has_number(const struct omap *set, uint64_t number)
{
    struct slice value;
    return omap_get(set, slice_of(&number, sizeof number), &value);
}

static void add_number(struct omap *set, uint64_t number)
{
    omap_put(set, slice_of(&number, sizeof number), slice_str(""));
}

bool backup__increment_has(const struct backup__increment *plan, struct slice path)
{
    return backup__paths_have(plan->paths, path);
}

static void add_with_parents(struct backup__increment *plan, struct slice path)
{
    for (; path.n && !backup__increment_has(plan, path); kv_path_last(&path)) backup__paths_add(plan->paths, path);
}

/* Archives have no sockets, so there is none to remove. */
static void add_removal(struct backup__increment *plan, const struct backup__member *member)
{
    struct slice parent = buf_slice(&member->path);
    if (S_ISSOCK(member->attr.mode)) return;
    backup__list_add(&plan->removed, S_ISDIR(member->attr.mode) ? REMOVED_DIRECTORY : REMOVED_FILE, parent);
    kv_path_last(&parent);
    add_with_parents(plan, parent);
}

static uint64_t volume_at(const struct backup__member *dir)
{
    return backup__member_is_volume(dir) ? dir->attr.ino : 0;
}

static bool is_replaced(const struct backup__increment *plan, struct slice path)
{
    return path.n && plan->replacing && kv_path_contains(buf_slice(&plan->replaced), path);
}

/* A restore makes only an empty directory a volume, or a volume a directory, so such a change replaces everything
 * there. So does another volume at the same path, whose settings may differ. */
static bool keeps_directory(struct backup__increment *plan, const struct backup__member *older,
                            const struct backup__member *newer)
{
    if (!older || !newer || !S_ISDIR(older->attr.mode) || !S_ISDIR(newer->attr.mode)) return false;
    struct slice path = buf_slice(&newer->path);
    if (is_replaced(plan, path)) return false;
    plan->replacing = volume_at(older) != volume_at(newer);
    buf_clear(&plan->replaced);
    if (plan->replacing) put_bytes(&plan->replaced, path);
    return !plan->replacing || path.n == 0;
}

/* An omitted volume keeps its files only where it has stayed. Elsewhere, the restore decides (carried.h). */
static void compare(void *ctx, struct backup__pair *pair)
{
    const struct backup__member *older = pair->older, *newer = pair->newer;
    struct backup__increment *plan = ctx;
    bool directories = keeps_directory(plan, older, newer);
    pair->skips_older &= directories && !plan->replacing;
    /* A new limit does not change the volume's directory. */
    if (newer && backup__member_is_volume(newer)) add_with_parents(plan, buf_slice(&newer->path));
    if (older && newer && backup__unchanged(&older->attr, &newer->attr) && !has_number(plan->linked, newer->attr.ino) &&
        !is_replaced(plan, buf_slice(&newer->path)))
        return;
    if (older && !directories) add_removal(plan, older);
    if (!newer) return;
    add_with_parents(plan, buf_slice(&newer->path));
    if (S_ISREG(newer->attr.mode)) plan->bytes += newer->attr.size;
    if (!S_ISDIR(newer->attr.mode) && newer->attr.nlink > 1) add_number(plan->linked, newer->attr.ino);
}

int backup__increment_plan(struct backup__increment *plan, struct backup_cmd *cmd, const struct backup__tree trees[2],
                           struct buf *dir)
{
    *plan = (struct backup__increment){.paths = omap_new(), .linked = omap_new()};
    backup__paths_add(plan->paths, slice_str(""));
    /* The first pass may have passed other names of a file before it found the new one. */
    if (backup__scan_both(cmd, trees, SPARES_OLDER, dir, compare, plan) == 0 && omap_count(plan->linked)) {
        plan->removed.n = plan->bytes = 0;
        plan->replacing = false;
        backup__scan_both(cmd, trees, SPARES_OLDER, dir, compare, plan);
    }
    backup__list_reverse(&plan->removed);
    return cmd->err;
}

/* ---- the older versions of damaged files ---- */

struct keeping {
    const struct omap *damaged;
    struct omap *paths; /* from the number of a damaged inode to a path of it in the older tree */
    struct buf list;
};

static void note_older_path(void *ctx, struct backup__pair *pair)
{
    const struct backup__member *older = pair->older;
    pair->skips_older = false;
    struct keeping *k = ctx;
    if (older && has_number(k->damaged, older->attr.ino) && older->path.n <= OMAP_VALUE_MAX)
        omap_put(k->paths, slice_of(&older->attr.ino, sizeof older->attr.ino), buf_slice(&older->path));
}

/* The older version is the same inode, or else the file that had the same path. */
static void list_kept(void *ctx, struct backup__pair *pair)
{
    const struct backup__member *older = pair->older, *newer = pair->newer;
    struct keeping *k = ctx;
    struct slice from;
    if (!newer || !has_number(k->damaged, newer->attr.ino)) return;
    if (!omap_get(k->paths, slice_of(&newer->attr.ino, sizeof newer->attr.ino), &from)) {
        if (!older || !S_ISREG(older->attr.mode)) return;
        from = buf_slice(&older->path);
    }
    backup__list_add(&k->list, KEPT_FROM, from);
    backup__list_add(&k->list, KEPT_AS, buf_slice(&newer->path));
}

void backup__increment_keep(struct backup__increment *plan, struct backup_cmd *cmd, const struct backup__tree trees[2],
                            struct buf *dir, const struct omap *damaged)
{
    struct keeping k = {.damaged = damaged, .paths = omap_new()};
    if (backup__scan_both(cmd, trees, SPARES_OLDER, dir, note_older_path, &k) == 0)
        backup__scan_both(cmd, trees, SPARES_OLDER, dir, list_kept, &k);
    put_bytes(&k.list, buf_slice(&plan->removed));
    buf_free(&plan->removed);
    plan->removed = k.list;
    omap_free(k.paths);
}

void backup__increment_free(struct backup__increment *plan)
{
    buf_free(&plan->removed);
    buf_free(&plan->replaced);
    omap_free(plan->paths);
    omap_free(plan->linked);
}
