/* files.c - see files.h. */
#include "cli/setup/files.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/authority.h"

int files_read(const char *path, char **text)
{
    struct buf contents = {0};
    char block[4096];
    FILE *file = fopen(path, "re");
    int err = file || errno == ENOENT ? 0 : -errno;
    while (file && !feof(file) && !ferror(file)) buf_append(&contents, block, fread(block, 1, sizeof block, file));
    if (file && ferror(file)) err = -errno;
    if (file) fclose(file);
    put_u8(&contents, 0);
    *text = (char *)contents.p;
    return err ? fail(EXIT_FAILED, "cannot read %s: %s", path, err_text(err)) : EXIT_OK;
}

int files_write(const char *path, struct slice contents, mode_t mode)
{
    int err = io_file_replace(path, contents, mode);
    return err ? fail(EXIT_FAILED, "cannot write %s: %s", path, err_text(err)) : EXIT_OK;
}

int files_remove(const char *path)
{
    if (unlink(path) == 0 || errno == ENOENT) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot remove %s: %s", path, err_text(-errno));
}

int files_make_directory(const char *path, mode_t mode)
{
    char parent[PATH_MAX];
    for (const char *slash = path; *slash && (slash = strchr(slash + 1, '/')) && slash[1];) {
        snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        mkdir(parent, 0755); /* The last step reports any failure. */
    }
    if (mkdir(path, mode) == 0 || errno == EEXIST) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot create the directory %s: %s", path, err_text(-errno));
}
