/* origin.h - where an input of `mr each --update` was found. A file that is absent has been deleted only if the same
 * filesystem is still mounted in the same input directory. */
#ifndef QFS_MR_PLAN_ORIGIN_H
#define QFS_MR_PLAN_ORIGIN_H

#include "mr/plan/split.h"

struct mr_origin {
    const char *root;    /* the directory to which the input's name is relative; the root directory is "" */
    const char *mount;   /* the mount point above the input */
    uint64_t root_id;    /* It survives a rename, and is the same through every mount. 0 if it is not known. */
    uint64_t filesystem; /* identifies what is mounted there, and its place below the root; 0 if it is not known */
    const char *left_in; /* an earlier root that still had the input when the others moved here; may be NULL */
};

void mr__origin_put(struct buf *out, const struct mr_origin *origin);
/* The result borrows from `encoded`. Returns false if that is empty or invalid. */
bool mr__origin_get(struct slice encoded, struct mr_origin *out);

/* Returns true if the origin still has something other than a directory under this name. */
bool mr__origin_has(const struct mr_origin *origin, const char *name);

/* A cache with which finding origins takes one system call for each directory. */
struct mr_origins;
struct mr_origins *mr__origins_new(void);
void mr__origins_free(struct mr_origins *cache);

/* Returns the origin of the directory that `directory` names below `root`; it is empty or ends in a slash. The
 * strings of the result live as long as the cache. Its filesystem is 0 if the directory cannot be examined. */
struct mr_origin mr__origins_find(struct mr_origins *cache, const char *root, struct slice directory);
struct mr_origin mr__origins_of_input(struct mr_origins *cache, const struct input_file *file);

/* A bytes32 that includes the NUL, as origins and manifests store their names. Reading yields "" if it is invalid. */
void mr__put_string(struct buf *out, const char *text);
const char *mr__get_string(struct reader *r);

#endif
