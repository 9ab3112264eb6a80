/* local.c - see local.h. */
#include "admin/service/local.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/text.h"

/* ---- a number for each inode; a missing one is 0 ---- */

static uint64_t number_of(const struct omap *inodes, dev_t device, ino_t ino)
{
    const uint64_t key[] = {device, ino};
    struct slice number;
    return omap_get(inodes, slice_of(key, sizeof key), &number) ? load_u64(number.p) : 0;
}

static void set_number(struct omap *inodes, const struct stat *st, uint64_t number)
{
    const uint64_t key[] = {st->st_dev, st->st_ino};
    uint8_t value[sizeof number];
    store_u64(value, number);
    omap_put(inodes, slice_of(key, sizeof key), slice_of(value, sizeof value));
}

/* It waits for no remote filesystem. */
static uint64_t number_at(const struct omap *inodes, int directory, const char *path, struct statx *st)
{
    if (statx(directory, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_INO | STATX_TYPE, st) != 0) return 0;
    return number_of(inodes, makedev(st->stx_dev_major, st->stx_dev_minor), st->stx_ino);
}

/* ---- the tree ---- */

FTS *local_walk(const char *top) { return fts_open((char *[]){(char *)top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL); }

/* The number of a file is that of its names in the tree. */
uint64_t local_survey(const char *top, struct omap *inodes)
{
    FTS *walk = local_walk(top);
    uint64_t sum = 0;
    for (const FTSENT *e; walk && (e = fts_read(walk));) {
        if (e->fts_info == FTS_NS || e->fts_info == FTS_ERR) continue;
        const struct stat *st = e->fts_statp;
        set_number(inodes, st, number_of(inodes, st->st_dev, st->st_ino) + 1);
        sum += hash64(st->st_ino + (uint64_t)st->st_size, &st->st_ctim, sizeof st->st_ctim);
    }
    if (walk) fts_close(walk);
    return sum;
}

/* Read-only files are exempt, such as the objects that Git shares between its clones. */
int local_refuse_hard_links(const char *top, const char *point)
{
    struct omap *inodes = omap_new();
    int code = EXIT_OK;
    local_survey(top, inodes);
    FTS *walk = local_walk(top);
    for (const FTSENT *e; !code && walk && (e = fts_read(walk));) {
        const struct stat *st = e->fts_statp;
        if (e->fts_info != FTS_F || !(st->st_mode & (S_IWUSR | S_IWGRP | S_IWOTH))) continue;
        const uint64_t names = number_of(inodes, st->st_dev, st->st_ino);
        if (names && names < st->st_nlink)
            code =
                fail(EXIT_FAILED,
                     "%s%s has a hard link outside %s, and writes through it would not reach the volume; find that "
                     "link with `find $(stat -c %%m %s) -xdev -inum %ju`, and remove it or make it a symbolic link",
                     point, text_show(slice_str(e->fts_path + strlen(top))).text, point, point, (uintmax_t)st->st_ino);
    }
    if (walk) fts_close(walk);
    omap_free(inodes);
    return code;
}

/* ---- processes ---- */

/* A link in /proc is writable if its file is open for writing. */
static bool gives_access(const struct omap *inodes, int directory, const char *path)
{
    struct statx st;
    struct stat link;
    if (!number_at(inodes, directory, path, &st)) return false;
    return S_ISDIR(st.stx_mode) ||
           (fstatat(directory, path, &link, AT_SYMLINK_NOFOLLOW) == 0 && (link.st_mode & S_IWUSR));
}

static bool any_gives_access(const struct omap *inodes, int process, const char *links, int except)
{
    LISTING_AT(files, process, links, 0);
    while (listing_next(&files))
        if (atoi(files.name) != except && gives_access(inodes, files.fd, files.name)) return true;
    return false;
}

/* Gives each directory above the mount point the length of its path, including the final slash. */
static struct omap *directories_above(const char *point)
{
    struct omap *above = omap_new();
    struct stat st;
    for (const char *slash = point; slash; slash = strchr(slash + 1, '/')) {
        SCOPED_TEXT path = str_printf("%.*s", (int)(slash + 1 - point), point);
        if (stat(path, &st) == 0) set_number(above, &st, strlen(path));
    }
    return above;
}

/* A container may have been given a part of the tree or a directory above it, and a private mount lacks the cover. */
static bool sees_tree(const struct omap *inodes, const struct omap *above, int process, pid_t pid, const char *point)
{
    const int root = openat(process, "root", O_PATH | O_CLOEXEC);
    if (root < 0) return false;
    struct mounts table = mounts_read(pid);
    bool sees = gives_access(inodes, root, point + 1);
    for (const struct mounts_row *row = table.v; !sees && row < table.v + table.n; row++) {
        if (row->read_only || row->is_quorumfs) continue;
        const uint64_t length = number_at(above, root, row->point + 1, &(struct statx){0});
        SCOPED_TEXT path = str_printf("%s%s", row->point, length ? point + length - 1 : "");
        sees = gives_access(inodes, root, path + 1);
    }
    mounts_free(&table);
    close(root);
    return sees;
}

/* The cover stops every other process from opening a file. What one of these wrote later would be hidden. */
int local_refuse_writers(const struct omap *inodes, const char *point, int own_fd)
{
    struct omap *above = directories_above(point);
    int code = EXIT_OK;
    LISTING(processes, "/proc");
    for (pid_t pid; !code && (pid = listing_next_number(&processes));) {
        LISTING_AT(process, processes.fd, processes.name, 0);
        const int own = pid == getpid() ? own_fd : -1;
        if (!process.err &&
            (gives_access(inodes, process.fd, "cwd") || any_gives_access(inodes, process.fd, "fd", own) ||
             any_gives_access(inodes, process.fd, "map_files", -1) || sees_tree(inodes, above, process.fd, pid, point)))
            code = fail(EXIT_FAILED,
                        "process %d can still write to %s, through an open file, its working directory or a mount; "
                        "stop it, or leave that directory",
                        (int)pid, point);
    }
    omap_free(above);
    return code;
}
