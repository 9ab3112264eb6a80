/* mounted_links.c - see mounted_links.h. A survivor is stored by mounted__put_place(). */
#include "admin/backup/undelete/mounted_links.h"

#include <fcntl.h>
#include <fts.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/backup/undelete/mounted_files.h"
#include "admin/backup/undelete/survivors.h"
#include "base/format.h"

#define RENAMED_VISITS_MAX 1000000u

struct mounted__links {
    struct backup__survivors survivors;
    char *past, *present; /* the directory of the latest walk, in the snapshot and now */
    size_t snapshot_length;
    struct omap *sources; /* a path in the snapshot for each file that lacks a survivor */
};

/* Returns the number of the open file `present` if it is a survivor of `past`, and otherwise 0. */
static uint64_t survivor_number(int past, int present)
{
    struct stat then, now;
    if (fstat(past, &then) || fstat(present, &now)) return 0;
    const struct fs_attr wanted = mounted__attributes_of(&then), found = mounted__attributes_of(&now);
    bool survives = backup__may_survive(&wanted, mounted__guard_of(past), &found, mounted__guard_of(present)) &&
                    (!S_ISREG(then.st_mode) || mounted__same_contents(past, present, then.st_size));
    return survives ? now.st_ino : 0;
}

static void try_path(struct mounted__links *l, uint64_t ino, const char *past_path, const char *present_path)
{
    const int flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
    int present = open(present_path, flags), past = present < 0 ? -1 : open(past_path, flags);
    uint64_t number = past < 0 ? 0 : survivor_number(past, present);
    if (past >= 0) close(past);
    if (present >= 0) close(present);
    if (!number) return;
    SCOPED_BUF where = {0};
    mounted__put_place(&where, number, present_path);
    backup__survivors_add(&l->survivors, ino, buf_slice(&where));
}

static FTS *start_walk(char *top)
{
    return fts_open((char *[]){top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
}
static bool is_leaf(const FTSENT *e)
{
    return e->fts_info == FTS_F || e->fts_info == FTS_SL || e->fts_info == FTS_DEFAULT;
}

static void visit(struct mounted__links *l, const FTSENT *e)
{
    uint64_t ino = is_leaf(e) ? fs_untagged(e->fts_statp->st_ino) : 0;
    if (!backup__survivors_visit(&l->survivors, ino, ino ? e->fts_statp->st_nlink : 1)) return;
    SCOPED_TEXT present = str_printf("%s%s", l->present, e->fts_path + strlen(l->past));
    omap_put(l->sources, slice_of(&ino, sizeof ino), slice_of(e->fts_path, min_u64(e->fts_pathlen, PATH_MAX - 1)));
    try_path(l, ino, e->fts_path, present);
}

static bool walk(struct backup__survivors *s, unsigned up)
{
    struct mounted__links *l = container_of(s, struct mounted__links, survivors);
    char *past_slash = strrchr(l->past, '/'), *present_slash = strrchr(l->present, '/');
    if (up && (strlen(l->past) <= l->snapshot_length || present_slash == l->present)) return false;
    if (up) *past_slash = *present_slash = '\0';
    FTS *tree = start_walk(l->past);
    for (FTSENT *e; tree && backup__survivors_go_on(s) && (e = fts_read(tree));) {
        if (up && e->fts_level == 1 && strcmp(e->fts_name, past_slash + 1) == 0)
            fts_set(tree, e, FTS_SKIP);
        else if (e->fts_info != FTS_DP)
            visit(l, e);
    }
    if (tree) fts_close(tree);
    return true;
}

/* A program cannot open a file by its number. Names that have been changed since the snapshot are therefore looked for
 * in the directory that held all names then. */
static void find_renamed(struct mounted__links *l)
{
    FTS *tree = l->survivors.lost ? start_walk(l->present) : NULL;
    const FTSENT *e;
    for (unsigned visits = 0; tree && l->survivors.lost && visits < RENAMED_VISITS_MAX && (e = fts_read(tree));
         visits++) {
        struct slice source;
        uint64_t ino = is_leaf(e) ? e->fts_statp->st_ino : 0;
        if (!ino || !backup__survivors_accept_renamed(&l->survivors, ino, e->fts_statp->st_nlink)) continue;
        check(omap_get(l->sources, slice_of(&ino, sizeof ino), &source));
        SCOPED_TEXT past = str_printf("%.*s", (int)source.n, (const char *)source.p);
        try_path(l, ino, past, e->fts_path);
    }
    if (tree) fts_close(tree);
}

bool mounted__link_again(struct mounted__links *l, const struct stat *past, int dir, const char *name)
{
    struct slice survivor;
    if (!l->survivors.files) {
        backup__survivors_search(&l->survivors, false);
        find_renamed(l);
    }
    return backup__survivor_of(&l->survivors, fs_untagged(past->st_ino), &survivor) &&
           mounted__link_from(survivor, dir, name);
}

struct mounted__links *mounted__links_new(const struct mounted_versions *all, const struct mounted_version *version)
{
    struct mounted__links *l = xmalloc(sizeof *l);
    *l = (struct mounted__links){.survivors.walk = walk,
                                 .past = mounted_version_path(all, version),
                                 .present = str_printf("%s", all->current),
                                 .sources = omap_new()};
    l->snapshot_length = strlen(l->past) - strlen(version->path);
    return l;
}

void mounted__links_free(struct mounted__links *l)
{
    if (!l) return;
    backup__survivors_free(&l->survivors);
    omap_free(l->sources);
    free(l->past);
    free(l->present);
    free(l);
}
