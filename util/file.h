/* file.h - blocking operations on whole files and directories. Unless stated otherwise, a function returns 0 or a
 * negative errno, and prints nothing. */
#ifndef QFS_UTIL_FILE_H
#define QFS_UTIL_FILE_H

#include <sys/types.h>

#include "base/base.h"

int file_write_all(int fd, const void *p, size_t n);
/* Returns the number of bytes read, which is less than n only at the end of the file. */
int64_t file_read_at(int fd, void *p, size_t n, uint64_t off);
/* Reads exactly n bytes from a pipe, or returns QE_STOPPED at its end. */
int file_read_all(int fd, void *p, size_t n);

/* Appends the whole file to `b`. Returns -EFBIG if it has more than `max` bytes. */
int file_read(const char *path, size_t max, struct buf *b);
/* Both return a string that the caller frees, or NULL with errno set. The line comes without its line feed. */
char *file_read_text(const char *path);
char *file_first_line(const char *path);
/* Replaces a small file so that a crash leaves either its old or its new contents. An existing file keeps its owner and
 * its mode. */
int file_replace(const char *path, struct slice contents, mode_t mode);

/* Prefixes a relative path with the current directory, and resolves no links. The path stays relative if
 * that directory no longer exists. The caller frees the result. */
char *file_absolute(const char *path);
/* Creates a directory with `mode`, and its missing parents with `parents`. An existing directory is not an error. */
int file_make_directories(const char *path, mode_t parents, mode_t mode);
/* A missing path is not an error. */
int file_remove_tree(const char *path);

/* These succeed on a file system that cannot sync. */
int file_sync(int fd);
int file_sync_directory(const char *path);
int file_sync_parent(const char *path);

#endif
