/* boot_id.h - identifies the running kernel. */
#ifndef QFS_UTIL_BOOT_ID_H
#define QFS_UTIL_BOOT_ID_H

#include "util/file.h"

/* Returns a UUID that changes with every boot, or NULL. The caller frees it. */
static inline char *boot_id(void) { return file_first_line("/proc/sys/kernel/random/boot_id"); }

#endif
