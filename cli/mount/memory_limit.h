/* memory_limit.h - finds out how much memory this process may use. */
#ifndef QFS_CLI_MEMORY_LIMIT_H
#define QFS_CLI_MEMORY_LIMIT_H

#include <stdint.h>

/* Returns the size of the RAM, or the lowest limit of the process's control groups and their ancestors. */
uint64_t memory_limit(void);

#endif
