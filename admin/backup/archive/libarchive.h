/* libarchive.h - the functions of libarchive, which is loaded on first use. See io/library.h. */
#ifndef QFS_BACKUP_LIBARCHIVE_H
#define QFS_BACKUP_LIBARCHIVE_H

#include <archive.h>
#include <archive_entry.h>

#include "admin/backup/backup.h"

#define LIBARCHIVE_FUNCTIONS(X)                                                                                        \
    X(entry_acl_add_entry)                                                                                             \
    X(entry_acl_count)                                                                                                 \
    X(entry_acl_next)                                                                                                  \
    X(entry_acl_reset)                                                                                                 \
    X(entry_acl_types)                                                                                                 \
    X(entry_atime)                                                                                                     \
    X(entry_atime_is_set)                                                                                              \
    X(entry_atime_nsec)                                                                                                \
    X(entry_clear)                                                                                                     \
    X(entry_copy_hardlink)                                                                                             \
    X(entry_copy_pathname)                                                                                             \
    X(entry_copy_symlink)                                                                                              \
    X(entry_fflags)                                                                                                    \
    X(entry_free)                                                                                                      \
    X(entry_gid)                                                                                                       \
    X(entry_hardlink)                                                                                                  \
    X(entry_mode)                                                                                                      \
    X(entry_mtime)                                                                                                     \
    X(entry_mtime_nsec)                                                                                                \
    X(entry_new)                                                                                                       \
    X(entry_pathname)                                                                                                  \
    X(entry_rdev)                                                                                                      \
    X(entry_set_atime)                                                                                                 \
    X(entry_set_fflags)                                                                                                \
    X(entry_set_gid)                                                                                                   \
    X(entry_set_mode)                                                                                                  \
    X(entry_set_mtime)                                                                                                 \
    X(entry_set_rdev)                                                                                                  \
    X(entry_set_size)                                                                                                  \
    X(entry_set_uid)                                                                                                   \
    X(entry_size)                                                                                                      \
    X(entry_sparse_add_entry)                                                                                          \
    X(entry_symlink)                                                                                                   \
    X(entry_uid)                                                                                                       \
    X(entry_xattr_add_entry)                                                                                           \
    X(entry_xattr_next)                                                                                                \
    X(entry_xattr_reset)                                                                                               \
    X(error_string)                                                                                                    \
    X(read_data)                                                                                                       \
    X(read_data_block)                                                                                                 \
    X(read_free)                                                                                                       \
    X(read_header_position)                                                                                            \
    X(read_new)                                                                                                        \
    X(read_next_header)                                                                                                \
    X(read_open)                                                                                                       \
    X(read_support_filter_bzip2)                                                                                       \
    X(read_support_filter_xz)                                                                                          \
    X(read_support_filter_zstd)                                                                                        \
    X(read_support_format_raw)                                                                                         \
    X(read_support_format_tar)                                                                                         \
    X(write_close)                                                                                                     \
    X(write_data)                                                                                                      \
    X(write_finish_entry)                                                                                              \
    X(write_free)                                                                                                      \
    X(write_header)                                                                                                    \
    X(write_new)                                                                                                       \
    X(write_open)                                                                                                      \
    X(write_set_bytes_per_block)                                                                                       \
    X(write_set_format_pax)                                                                                            \
    X(write_set_options)

/* libarchive.NAME is archive_NAME once backup__libarchive_load() has succeeded. */
#define LIBARCHIVE_POINTER(name) __typeof__(archive_##name) *(name);
extern struct libarchive {
    LIBARCHIVE_FUNCTIONS(LIBARCHIVE_POINTER)
} libarchive;

/* Returns cmd->err. */
int backup__libarchive_load(struct backup_cmd *cmd);

#endif
