/* mounts.c - see mounts.h. */
#include "util/mounts.h"

#include <libmount.h>
#include <stdlib.h>

#include "base/base.h"

static const char *or_empty(const char *text) { return text ? text : ""; }

static uid_t owner_of(struct libmnt_fs *fs)
{
    char *owner = NULL;
    mnt_fs_get_option(fs, "user_id", &owner, &(size_t){0});
    return owner ? (uid_t)strtoul(owner, NULL, 10) : 0;
}

static bool propagates(struct libmnt_fs *fs)
{
    unsigned long flags = 0;
    return mnt_fs_get_propagation(fs, &flags) == 0 && (flags & (MS_SHARED | MS_SLAVE));
}

struct mounts mounts_read(pid_t process)
{
    char path[64] = "/proc/self/mountinfo";
    if (process) snprintf(path, sizeof path, "/proc/%d/mountinfo", (int)process);
    struct mounts mounts = {.table = mnt_new_table_from_file(path)};
    struct libmnt_iter *rows = mnt_new_iter(MNT_ITER_FORWARD);
    mounts.v = xcalloc((size_t)mnt_table_get_nents(mounts.table) + 1, sizeof *mounts.v);
    for (struct libmnt_fs *fs; mounts.table && rows && mnt_table_next_fs(mounts.table, rows, &fs) == 0;)
        mounts.v[mounts.n++] = (struct mounts_row){.id = mnt_fs_get_id(fs),
                                                   .parent = mnt_fs_get_parent_id(fs),
                                                   .device = mnt_fs_get_devno(fs),
                                                   .source = or_empty(mnt_fs_get_source(fs)),
                                                   .type = or_empty(mnt_fs_get_fstype(fs)),
                                                   .point = or_empty(mnt_fs_get_target(fs)),
                                                   .root = or_empty(mnt_fs_get_root(fs)),
                                                   .owner = owner_of(fs),
                                                   .read_only = mnt_fs_get_option(fs, "ro", NULL, NULL) == 0,
                                                   .propagates = propagates(fs),
                                                   .is_quorumfs = mnt_fs_match_fstype(fs, "fuse.quorumfs")};
    mnt_free_iter(rows);
    return mounts;
}

void mounts_free(struct mounts *mounts)
{
    mnt_unref_table(mounts->table);
    free(mounts->v);
}
