/* assembly.c - see assembly.h. */
#include "mr/coordinator/assembly.h"

#include <stdlib.h>

#include "mr/plan/omitted.h"
#include "mr/plan/state/access.h"
#include "mr/util.h"

/* Several attempts may share a directory, which gets the attributes of the first. */
static int add_directory(struct mr_assembly *a, const struct mr_result *result, const char *path)
{
    struct stat st;
    if (lstat(path, &st) == 0) return S_ISDIR(st.st_mode) ? 0 : -EEXIST;
    buf_append(&a->directories, result->path, strlen(result->path) + 1);
    buf_append(&a->directories, path, strlen(path) + 1);
    return mkdir(path, result->st->st_mode & ALLPERMS) < 0 ? -errno : 0;
}

static int add_file(const struct mr_assembly *a, const struct mr_result *result, const char *path)
{
    int rc = a->replaced ? mr__access_replace_file(result, a->replaced, a->why) : 0;
    return rc < 0 ? rc : a->link(result->path, path);
}

int mr__assembly_add(struct mr_assembly *a, const struct mr_result *result)
{
    if (mr__is_output_record(result->name)) return -EEXIST;
    SCOPED_TEXT path = str_printf("%s/%s", a->tree, result->name);
    return S_ISDIR(result->st->st_mode) ? add_directory(a, result, path) : add_file(a, result, path);
}

static int replace_directory(const struct mr_assembly *a, const char *source, const char *copy)
{
    struct stat st, directory;
    const char *name = copy + strlen(a->tree) + 1;
    const struct mr_result result = {.path = source, .name = name, .st = &st, .directory = &directory};
    SCOPED_TEXT attempt = mr__str(slice_of(source, strlen(source) - strlen(name)));
    int rc = lstat(source, &st) < 0 || lstat(attempt, &directory) < 0 ? -errno : 0;
    return rc < 0 ? rc : mr__access_replace_directory(&result, a->replaced, copy, a->why);
}

int mr__assembly_finish(struct mr_assembly *a, int rc)
{
    char **paths = mr__string_vector(buf_slice(&a->directories));
    for (size_t i = 0; paths[i] && rc == 0; i += 2) {
        rc = mr__access_copy_directory(paths[i], paths[i + 1]);
        if (rc == 0 && a->replaced) rc = replace_directory(a, paths[i], paths[i + 1]);
        if (rc == 0) rc = file_sync_directory(paths[i + 1]);
    }
    free(paths);
    buf_free(&a->directories);
    return rc;
}
