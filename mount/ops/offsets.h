/* offsets.h - directory offsets that stay valid after the directory is closed. Pure; private to mount/.
 *
 * The store lists a directory in name order and resumes after a name, but the kernel resumes at a number. The offset of
 * an entry is a hash of its name, and this table maps recent offsets back to their names, even deleted ones. An offset
 * that the table lacks can be found by listing the directory again, on any mount.
 *
 * Offsets have 31 bits, because readdir(3) fails with larger ones in 32-bit programs without large file support. If two
 * names of a directory have the same hash, the second one takes the next free offset. */
#ifndef QFS_MOUNT_OPS_OFFSETS_H
#define QFS_MOUNT_OPS_OFFSETS_H

#include "mount/ops/claims.h"

#define DIR_OFFSET_START  2u /* follows "." and ".." */
#define DIR_OFFSET_MAX    (INT32_MAX - 1u)
#define DIR_OFFSETS_KEPT  16384u /* each class keeps at least this many offsets, and at most twice as many */
#define DIR_PAUSED_CLAIMS 4u

/* The classes age separately, so that a walk of a large tree does not evict the offsets of a paused listing. */
enum offset_class {
    OFFSET_LISTED, /* of every name that was fetched */
    OFFSET_PAUSED, /* from the last reply of a stream that was closed before its end */
    OFFSET_CLASSES,
};

struct offset_generation {
    uint32_t *slots; /* a hash table of positions in `records`, plus 1 */
    struct buf records;
    uint32_t count;
};

struct dir_offsets {
    struct offset_generation young[OFFSET_CLASSES], old[OFFSET_CLASSES];
    /* A server that reopens a directory for each request continues with the claims of its last stream. */
    struct paused_claims {
        uint64_t dir;
        struct offset_claims claims;
    } paused[DIR_PAUSED_CLAIMS];
    uint64_t claim_bytes; /* of these and of the open streams */
};

void offsets__free(struct dir_offsets *t);
/* Returns the offset that resumes after the name, and records it. */
uint32_t offsets__assign(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir, struct slice name);
/* Records an offset again. `name` must not point into the table. */
void offsets__keep(struct dir_offsets *t, enum offset_class kind, uint64_t dir, uint32_t offset, struct slice name);
/* Returns the name, which is valid until the table changes, or an empty slice. */
struct slice offsets__find(const struct dir_offsets *t, uint64_t dir, uint32_t offset);
/* The same, but only if the claims do not give the offset to another name. */
struct slice offsets__find_claimed(const struct dir_offsets *t, const struct offset_claims *claims, uint64_t dir,
                                   uint32_t offset);

/* The first two leave `claims` empty, and the third needs it so. */
void offsets__drop_claims(struct dir_offsets *t, struct offset_claims *claims);
void offsets__pause_claims(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir);
void offsets__resume_claims(struct dir_offsets *t, struct offset_claims *claims, uint64_t dir);

#endif
