/* mounts.h - reads the kernel's table of mounts, without calling into any of them. */
#ifndef QFS_UTIL_MOUNTS_H
#define QFS_UTIL_MOUNTS_H

#include <stdbool.h>
#include <sys/types.h>

/* The strings have no escapes. */
struct mounts_row {
    int id, parent;
    dev_t device;
    const char *source, *type, *point;
    const char *root; /* the directory of the filesystem that is mounted there */
    uid_t owner;      /* of a FUSE mount */
    bool is_quorumfs, read_only;
    bool propagates; /* It is shared, or a slave. */
};

/* Of several mounts at one point, the last is on top. */
struct mounts {
    struct mounts_row *v;
    size_t n;
    struct libmnt_table *table;
};

/* Returns the mounts that a process sees, or those of this one for 0. There are none if the table cannot be read. */
struct mounts mounts_read(pid_t process);
void mounts_free(struct mounts *mounts);

#endif
