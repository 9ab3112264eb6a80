/* files.c - see files.h. */
#include "admin/client/files.h"

#include <sys/stat.h>
#include <unistd.h>

#include "util/file.h"

int files_read(const char *path, char **text)
{
    *text = file_read_text(path);
    int err = *text || errno == ENOENT ? 0 : -errno;
    if (!*text) *text = xcalloc(1, 1);
    return err ? fail(EXIT_FAILED, "cannot read %s: %s", path, err_text(err)) : EXIT_OK;
}

int files_write(const char *path, struct slice contents, mode_t mode)
{
    int err = file_replace(path, contents, mode);
    return err ? fail(EXIT_FAILED, "cannot write %s: %s", path, err_text(err)) : EXIT_OK;
}

int files_remove(const char *path)
{
    if (unlink(path) == 0 || errno == ENOENT) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot remove %s: %s", path, err_text(-errno));
}

int files_make_directory(const char *path, mode_t mode)
{
    mode_t mask = umask(S_IWGRP | S_IWOTH);
    if (geteuid() != 0) umask(mask);
    int err = file_make_directories(path, 0755, mode);
    umask(mask);
    return err ? fail(EXIT_FAILED, "cannot create the directory %s: %s", path, err_text(err)) : EXIT_OK;
}
