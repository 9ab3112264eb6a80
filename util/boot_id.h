/* boot_id.h - identifies the running kernel. */
#ifndef QFS_UTIL_BOOT_ID_H
#define QFS_UTIL_BOOT_ID_H

#include <stdlib.h>

#include "util/file.h"

/* Returns a UUID that changes with every boot, or NULL. The caller frees it. */
static inline char *boot_id(void) { return file_first_line("/proc/sys/kernel/random/boot_id"); }

/* Returns a hash of the text, which it frees, or the seed if that is NULL. */
static inline uint64_t hash_id(uint64_t seed, char *id)
{
    uint64_t hash = id ? hash64(seed, id, strlen(id)) : seed;
    free(id);
    return hash;
}

/* Tells running machines apart, even clones with the same host name and machine id. It changes at each boot. The
 * machine id is confidential, so only this hash leaves the machine. */
static inline uint64_t machine_key(void) { return hash_id(hash_id(0, boot_id()), file_first_line("/etc/machine-id")); }

#endif
