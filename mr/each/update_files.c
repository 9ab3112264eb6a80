/* update_files.c - see update_files.h. Every new file comes from the job's directory, so a coordinator whose job has
 * been cancelled or discarded can add nothing. */
#include "mr/each/update_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/coordinator/output.h"
#include "mr/plan/state/access.h"
#include "mr/job/name_map.h"
#include "mr/plan/state/owner.h"
#include "mr/util.h"

#define CHUNK_BYTES ((size_t)64 * KIB)

struct mr_editor {
    const struct jobdir *job;
    char *temporary;
    char *target;         /* the last result of target_of() */
    struct buf unsynced;  /* directories, each with a NUL */
    struct omap *touched; /* the same */
};

struct mr_editor *mr__editor_new(const struct jobdir *job)
{
    struct mr_editor *e = xmalloc(sizeof *e);
    *e = (struct mr_editor){.job = job, .temporary = str_printf("%s/result", job->own), .touched = omap_new()};
    return e;
}

void mr__editor_free(struct mr_editor *e)
{
    omap_free(e->touched);
    buf_free(&e->unsynced);
    free(e->temporary);
    free(e->target);
    free(e);
}

static char *target_of(struct mr_editor *e, const char *name)
{
    free(e->target);
    return e->target = str_printf("%s/%s", e->job->output, name);
}

static const char *begin_change(struct mr_editor *e, const char *name)
{
    const char *target = target_of(e, name);
    struct slice parent = mr__parent(target);
    if (!mr__name_get(e->touched, parent, NULL)) {
        mr__name_put(e->touched, parent, 0);
        put_bytes(&e->unsynced, parent);
        put_u8(&e->unsynced, 0);
    }
    mr__step_point("coordinator");
    return target;
}

int mr__editor_look(struct mr_editor *e, const char *name, struct stat *st)
{
    char *path = target_of(e, name);
    for (char *slash = path + strlen(e->job->output); (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = 0;
        if (lstat(path, st) < 0) return -errno;
        if (!S_ISDIR(st->st_mode)) return -ENOENT;
    }
    return lstat(path, st) < 0 ? -errno : 0;
}

bool mr__have_same_bytes(const char *first, const char *second)
{
    int flags = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, a = open(first, flags), b = open(second, flags);
    SCOPED_TEXT ours = xmalloc(CHUNK_BYTES), theirs = xmalloc(CHUNK_BYTES);
    bool same = (a < 0) == (b < 0);
    int64_t n = CHUNK_BYTES;
    for (uint64_t at = 0; same && n == CHUNK_BYTES; at += CHUNK_BYTES) {
        n = a < 0 ? readlink(first, ours, CHUNK_BYTES - 1) : file_read_at(a, ours, CHUNK_BYTES, at);
        int64_t other = b < 0 ? readlink(second, theirs, CHUNK_BYTES - 1) : file_read_at(b, theirs, CHUNK_BYTES, at);
        same = n >= 0 && n == other && memcmp(ours, theirs, (size_t)n) == 0;
    }
    if (a >= 0) close(a);
    if (b >= 0) close(b);
    return same;
}

bool mr__editor_has_same(struct mr_editor *e, const char *attempt, const char *name)
{
    SCOPED_TEXT source = str_printf("%s/%s", attempt, name);
    return mr__have_same_bytes(source, target_of(e, name));
}

static int install_file(const struct mr_editor *e, const struct mr_result *result, const char *target, struct buf *why)
{
    int rc = mr__access_replace_file(result, e->job->output, why);
    if (rc == 0) rc = mr__output_link(result->path, target);
    if (rc != -EEXIST) return rc;
    rc = mr__output_link(result->path, e->temporary);
    mr__step_point("coordinator");
    if (rc == 0 && rename(e->temporary, target) < 0) rc = -errno;
    unlink(e->temporary); /* rename() does nothing if both names are links to one file. */
    return rc;
}

int mr__editor_install(struct mr_editor *e, const char *attempt, const struct mr_made *made, struct buf *why)
{
    SCOPED_TEXT source = str_printf("%s/%s", attempt, made->name);
    const char *target = begin_change(e, made->name);
    struct stat st, directory;
    const struct mr_result result = {.path = source, .name = made->name, .st = &st, .directory = &directory};
    int rc = lstat(source, &st) < 0 || lstat(attempt, &directory) < 0 ? -errno : 0;
    if (rc == 0)
        rc = made->is_directory ? mr__access_update_directory(&result, target) : install_file(e, &result, target, why);
    if (rc < 0 && why->n == 0) buf_printf(why, "cannot publish %s: %s", target, err_text(rc));
    return rc;
}

int mr__editor_remove(struct mr_editor *e, const struct mr_made *made)
{
    const char *target = begin_change(e, made->name);
    int rc = e->job->path ? mr__jobdir_mine(e->job) : 0;
    if (rc == 0 && unlinkat(AT_FDCWD, target, made->is_directory ? AT_REMOVEDIR : 0) < 0) rc = -errno;
    return rc == -ENOENT || rc == -ENOTEMPTY ? 0 : rc;
}

int mr__editor_write(struct mr_editor *e, const char *name, struct slice text, struct buf *why)
{
    SCOPED_BUF old = {0};
    bool same = file_read(target_of(e, name), text.n, &old) == 0 && slice_eq(buf_slice(&old), text);
    if (same) return 0;
    const char *target = begin_change(e, name);
    int rc = mr__write_new(e->job->own, basename(e->temporary), text);
    if (rc == 0) rc = mr__access_succeed(e->temporary, e->job->output, name, why);
    return rc == 0 && rename(e->temporary, target) < 0 ? -errno : rc;
}

/* As in output.c, only a descriptor from before the changes is sure to reach the mount that took them. */
int mr__editor_sync(struct mr_editor *e)
{
    char **directories = mr__string_vector(buf_slice(&e->unsynced));
    int rc = 0;
    for (size_t i = 0; directories[i] && rc == 0; i++) {
        rc = file_sync_directory(directories[i]);
        if (rc == -ENOENT || rc == -ENOTDIR || rc == -EACCES) rc = 0;
    }
    free(directories);
    return rc < 0 ? rc : file_sync(e->job->journal);
}
