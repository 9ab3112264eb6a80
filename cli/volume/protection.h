/* protection.h - the parts of `quorumfs volume create` and `set` that change how existing files are protected. */
#ifndef QFS_CLI_VOLUME_PROTECTION_H
#define QFS_CLI_VOLUME_PROTECTION_H

#include "admin/client/volumes.h"

struct protection_request {
    struct volumes *volumes;
    const struct cluster *cluster;
    const char *path;
    bool dry_run;
    bool gives_parity; /* even if the volume has it, which begins another pass */
    struct buf *why;   /* gets the cause of some errors */
};

/* Both print the space before and after, and return 0 or an error for volumes_explain(). The first accepts a directory
 * that has files. */
int protection_create(const struct protection_request *request, const struct fs_volume_settings *wants);
int protection_set(const struct protection_request *request, const struct fs_volume_settings *has,
                   const struct fs_volume_settings *wants);
bool protection_is_adopting(struct volumes *v, uint64_t dir);

#endif
