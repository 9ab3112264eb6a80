/* demand.h - verifies archives, and adds up the file data that restoring them in this order would store.
 *
 * The results are lower bounds: they omit metadata, and a file counts as deleted when its first name is. */
#ifndef QFS_BACKUP_DEMAND_H
#define QFS_BACKUP_DEMAND_H

#include "admin/backup/archive/reader.h"

#define RESTORE_WRITE_BYTES ((size_t)MIB)

/* It sees each member before its data is read. */
struct backup__observer {
    void (*see)(struct backup__observer *self, const struct backup__reader *reader);
};

struct backup__demand {
    /* The caller sets these three fields and zeroes the rest. */
    bool compresses; /* The data counts as it would be stored with compression. */
    bool has_increments;
    struct backup__observer *observer; /* may be NULL */

    uint64_t bytes, peak;
    uint64_t peak_files;         /* the most files and directories at a time; only for a restore that replaces */
    uint64_t marked;             /* the data in parity volumes, including files that are replaced later */
    bool had_compression;        /* the setting that the last archive records */
    struct omap *files;          /* from the hash of a path that may be replaced to its u64 bytes */
    struct omap *parity_volumes; /* the hashes of their paths */
    struct omap *names;          /* the hashes of the paths that count toward peak_files */
    uint64_t final_files;        /* further files, which nothing can replace */
    struct buf plain, stored, table;
};

/* Reads a whole archive. Returns cmd->err. */
int backup__demand_add(struct backup__demand *demand, struct backup_cmd *cmd, int fd);
/* The results stay valid. */
void backup__demand_free(struct backup__demand *demand);

#endif
