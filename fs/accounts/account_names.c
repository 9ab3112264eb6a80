/* account_names.c - charges the further names of a file to the directories that hold them. From LEVEL_0_8.
 *
 * One name is included in the charge for the file. It is the name that the file had first, and it stays so when it is
 * renamed. Every other name adds to a number of its directory, which lets chown move all those charges in one step.
 *
 * The first name is not known after it has been removed, for the files that exist when a count starts, and on a
 * standby. A name in a directory of the file's owner then takes its place, or else one in the directory with the lowest
 * inode number. */
#include "fs/accounts/quota.h"

enum {
    CANDIDATES_MAX = 32, /* Only so many directories of a file are searched for one of its owner. */
    ROWS_PER_DIRECTORY = 2,
    NAMES_PER_ROW = 16,
};

/* ---- the names of a file ---- */

/* Returns the directory of the name at the iterator, or 0 if that is no name of the file. */
static uint64_t directory_at(const struct omap_iter *it, uint64_t ino)
{
    struct slice name;
    uint64_t dir;
    if (!it->valid || !fs__key_of(omap_iter_key(it), ROW_NAME, ino)) return 0;
    return fs__key_link_parts(omap_iter_key(it), &dir, &name) ? dir : 0;
}

/* Returns the first directory from the number `least` on that has a name of the file, or 0. */
static uint64_t seek_directory(struct omap_iter *it, const struct omap *map, uint64_t ino, uint64_t least)
{
    struct key k;
    omap_seek(it, map, fs__key_pair(&k, ROW_NAME, ino, least));
    return directory_at(it, ino);
}

/* Counts up to `most` names of the file in one directory, or in all if `dir` is 0. */
static uint64_t count_names(const struct omap *map, uint64_t ino, uint64_t dir, uint64_t most)
{
    struct omap_iter it;
    uint64_t count = 0;
    for (uint64_t at = seek_directory(&it, map, ino, dir); at && (!dir || at == dir) && count < most; count++) {
        omap_next(&it);
        at = directory_at(&it, ino);
    }
    return count;
}

static uint64_t choose_first(const struct omap *map, uint64_t ino)
{
    struct omap_iter it;
    struct inode file, dir;
    const uint64_t lowest = seek_directory(&it, map, ino, 0);
    uint64_t at = fs__inode_get(map, ino, &file) ? 0 : lowest;
    for (unsigned i = 0; at && i < CANDIDATES_MAX; i++, at = seek_directory(&it, map, ino, at + 1))
        if (fs__inode_get(map, at, &dir) == 0 && dir.a.uid == file.a.uid) return at;
    return lowest;
}

/* ---- charging ---- */

static bool includes(const struct first_name *first, uint64_t dir)
{
    return dir && (!first->pending || dir < first->pending);
}

static void charge(struct omap *map, struct fs_accounting *state, const struct first_name *first, uint64_t dir,
                   int64_t more)
{
    if (more && includes(first, dir)) fs__account_names(map, state, dir, more);
}

/* Returns the directory of the older name if the file has just got its second one in `added`, and otherwise 0. */
static uint64_t older_of_two(const struct omap *map, uint64_t ino, uint64_t added)
{
    struct omap_iter it;
    if (count_names(map, ino, 0, 3) != 2) return 0;
    uint64_t lower = seek_directory(&it, map, ino, 0);
    omap_next(&it);
    return lower == added ? directory_at(&it, ino) : lower;
}

/* A file with several names and no row has not been reached by the count yet. */
void fs__name_moved(struct omap *map, uint64_t ino, uint64_t from, uint64_t to)
{
    struct first_name first = {0};
    struct fs_accounting state = fs__accounting_get(map);
    if (!state.names_by_directory || from == to) return;
    if (!fs__first_name_get(map, ino, &first) && (from || !(first.dir = older_of_two(map, ino, to)))) return;
    if (from != first.dir || count_names(map, ino, from, 1)) {
        charge(map, &state, &first, from, -1);
        charge(map, &state, &first, to, 1);
    } else {
        first.dir = to ? to : choose_first(map, ino);
        if (!to) charge(map, &state, &first, first.dir, -1);
    }
    fs__first_name_put(map, ino, count_names(map, ino, 0, 2) > 1 ? &first : NULL);
}

bool fs__name_is_further(const struct omap *map, const struct inode *n, uint64_t dir)
{
    struct first_name first;
    if (!fs__has_further_names(n) || !fs__first_name_get(map, n->a.ino, &first)) return false;
    return dir != first.dir || count_names(map, n->a.ino, dir, 2) > 1;
}

bool fs__has_many_names_in(const struct omap *map, uint64_t ino, uint64_t dir)
{
    return count_names(map, ino, dir, FS_GUEST_NAMES) == FS_GUEST_NAMES;
}

/* ---- files whose first name is not known ---- */

static bool count_pending(struct omap *map, struct fs_accounting *state, uint64_t ino, uint64_t *rows, uint64_t most)
{
    struct omap_iter it;
    struct first_name first;
    if (!fs__first_name_get(map, ino, &first)) {
        if (count_names(map, ino, 0, 2) < 2) return true;
        first = (struct first_name){.dir = choose_first(map, ino), .pending = FS_ROOT_INO};
    }
    while (first.pending && *rows < most) {
        uint64_t dir = seek_directory(&it, map, ino, first.pending);
        uint64_t names = dir ? count_names(map, ino, dir, UINT64_MAX) : 0;
        first.pending = dir ? dir + 1 : 0;
        charge(map, state, &first, dir, (int64_t)names - (dir == first.dir));
        *rows += ROWS_PER_DIRECTORY + names / NAMES_PER_ROW;
    }
    fs__first_name_put(map, ino, &first);
    return !first.pending;
}

bool fs__names_count(struct omap *map, struct fs_accounting *state, const struct inode *n, uint64_t *rows,
                     uint64_t most)
{
    return !state->names_by_directory || !fs__has_further_names(n) || count_pending(map, state, n->a.ino, rows, most);
}

/* A count can pass the number of a file between the import of its names and that of its inode. */
void fs__names_imported(struct omap *map, uint64_t ino)
{
    struct first_name first;
    struct fs_accounting state = fs__accounting_get(map);
    uint64_t rows = 0;
    if (!state.names_by_directory) return;
    count_pending(map, &state, ino, &rows, UINT64_MAX);
    if (!fs__first_name_get(map, ino, &first)) return;
    uint64_t chosen = choose_first(map, ino);
    if (chosen == first.dir) return;
    charge(map, &state, &first, chosen, -1);
    charge(map, &state, &first, first.dir, 1);
    first.dir = chosen;
    fs__first_name_put(map, ino, &first);
}

/* ---- checking ---- */

/* Adds the rows that follow from the names of one inode to `expected`. */
static bool add_expected(const struct fs *fs, const struct fs_accounting *state, uint64_t ino, struct omap *expected)
{
    struct omap_iter it;
    struct first_name first;
    bool is_passed = state->names_by_directory && (ino < state->cursor || ino >= state->end);
    if (count_names(fs->map, ino, 0, 2) < 2) return true;
    if (!fs__first_name_get(fs->map, ino, &first)) return !is_passed;
    fs__first_name_put(expected, ino, &first);
    for (uint64_t dir = 0; includes(&first, dir = seek_directory(&it, fs->map, ino, dir + 1));) {
        uint64_t further = count_names(fs->map, ino, dir, UINT64_MAX) - (dir == first.dir);
        fs__further_names_put(expected, dir, fs__further_names(expected, dir) + further);
    }
    return count_names(fs->map, ino, first.dir, 1) && !(is_passed && first.pending);
}

/* Returns the inode of the first row in `map` that `other` does not have, or 0. */
static uint64_t find_surplus(const struct omap *map, const struct omap *other)
{
    struct key k;
    struct omap_iter it;
    struct slice value;
    omap_seek(&it, map, fs__key_id(&k, ROW_FURTHER_NAMES, 0));
    for (; it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_FURTHER_NAMES); omap_next(&it))
        if (!omap_get(other, omap_iter_key(&it), &value) || !slice_eq(value, omap_iter_value(&it)))
            return fs__key_get_id(omap_iter_key(&it));
    return 0;
}

uint64_t fs__names_check(const struct fs *fs)
{
    const struct fs_accounting state = fs_accounting(fs);
    struct omap *expected = omap_new();
    uint64_t wrong = state.names_by_directory ? fs_next_inode(fs, 0) : 0;
    while (wrong && add_expected(fs, &state, wrong, expected)) wrong = fs_next_inode(fs, wrong + 1);
    if (!wrong) wrong = find_surplus(fs->map, expected);
    if (!wrong) wrong = find_surplus(expected, fs->map);
    omap_free(expected);
    return wrong;
}
