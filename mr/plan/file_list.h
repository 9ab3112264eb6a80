/* file_list.h - reads the list of --files-from, and finds the files that it names. */
#ifndef QFS_MR_JOB_FILE_LIST_H
#define QFS_MR_JOB_FILE_LIST_H

#include "base/base.h"

/* `path` is absolute and need not exist. Its first `root_bytes` name its root, with a final slash. Returns 0, or a
 * negative error after it has written `why`. */
typedef int mr_listed_fn(void *arg, const char *path, size_t root_bytes);

/* Visits each name in the file `list`, or in stdin for "-". A name is relative to the current directory or to one of
 * `roots`, and must lie below one. The roots come from mr__path_tidy() and end in NULL. Returns 0, or a negative error
 * and `why`. */
int mr__file_list_read(const char *list, char *const *roots, mr_listed_fn *visit, void *arg, struct buf *why);

/* Returns the absolute path without empty and "." names, so the root directory is "". The caller frees it. */
char *mr__path_tidy(const char *path);

#endif
