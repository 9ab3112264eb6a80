/* path.h - compares paths as text. */
#ifndef QFS_UTIL_PATH_H
#define QFS_UTIL_PATH_H

#include <stdbool.h>
#include <string.h>

/* Returns true if `path` is `dir` or lies below it. "/" contains every absolute path, and "" contains nothing. */
static inline bool path_is_within(const char *path, const char *dir)
{
    size_t n = strlen(dir);
    return n && strncmp(path, dir, n) == 0 && (!path[n] || path[n] == '/' || dir[n - 1] == '/');
}

#endif
