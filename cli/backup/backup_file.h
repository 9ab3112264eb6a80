/* backup_file.h - the destination of a backup. A regular file gets its name only when it is complete and durable. */
#ifndef QFS_CLI_BACKUP_FILE_H
#define QFS_CLI_BACKUP_FILE_H

#include <limits.h>
#include <stdbool.h>

struct backup_file {
    int fd;
    int dir; /* -1: the output is stdout, a pipe or a device, and is written in place */
    char name[NAME_MAX + 1];
    char temporary[64]; /* a name in `dir` */
    bool named;         /* The temporary name exists. */
};

bool backup_file_is_stdout(const char *path);
/* The path "-" means stdout. These functions return 0 or -errno, and the caller closes the file in either case. */
int backup_file_open(struct backup_file *file, const char *path);
int backup_file_commit(struct backup_file *file);
/* Discards a file that has not been committed. */
void backup_file_close(struct backup_file *file);

#endif
