/* update_state.c - the lock and the stored manifest of an output (update.h). */
#include "mr/each/update.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "mr/boundary.h"
#include "mr/plan/omitted.h"
#include "mr/plan/state/owner.h"
#include "mr/util.h"

#define MAGIC         "quorumfs mr manifest "
#define HEADER        MAGIC "2\n"
#define HEADER_0_7    MAGIC "1\n"
#define LOCK_TRIES    10U /* A mount releases the lock of a killed process a moment after its end. */
#define LOCK_PAUSE_US 50000U

static int open_in(const struct mr_update *u, const char *name, int flags)
{
    SCOPED_TEXT path = str_printf("%s/%s", u->directory, name);
    int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, DEFFILEMODE);
    return fd < 0 ? -errno : fd;
}

/* Results are linked from the job's directory, which lies beside the output. */
static int check_boundary(const struct mr_update *u, struct buf *why)
{
    SCOPED_TEXT boundary = access(u->directory, F_OK) == 0 ? NULL : mr__find_boundary(u->output);
    int rc = boundary && strcmp(boundary, u->output) == 0 ? -EXDEV : 0;
    if (rc < 0)
        buf_printf(
            why,
            "cannot update %s: it is a volume or a mount point; use a directory inside it, as in --output %s/result",
            u->output, u->output);
    return rc;
}

static int make_directory(const char *path)
{
    if (mkdir(path, ACCESSPERMS) == 0) return file_sync_parent(path);
    return errno == EEXIST ? 0 : -errno;
}

static int lock(struct mr_update *u, bool waits, struct buf *why)
{
    int rc = make_directory(u->output);
    if (rc == 0) rc = make_directory(u->directory);
    if (rc == 0 && (u->lock = open_in(u, "lock", O_RDWR | O_CREAT)) < 0) rc = u->lock;
    for (unsigned tries = 1; rc == 0 && flock(u->lock, waits ? LOCK_EX : LOCK_EX | LOCK_NB) < 0; tries++) {
        if (errno != EWOULDBLOCK || tries == LOCK_TRIES) rc = -errno;
        usleep(LOCK_PAUSE_US);
    }
    if (rc == -EWOULDBLOCK)
        buf_printf(why, "another update of %s is already running; wait for it, or see mr status and mr cancel",
                   u->output);
    else if (rc < 0)
        buf_printf(why, "cannot lock the output in %s: %s", u->directory, err_text(rc));
    return rc;
}

int mr__update_compact(struct mr_update *u)
{
    SCOPED_TEXT fresh = str_printf("%s/manifest.new", u->directory), path = str_printf("%s/manifest", u->directory);
    struct mr_manifest_entry e;
    SCOPED_BUF bytes = {0};
    put_bytes(&bytes, slice_str(HEADER));
    for (size_t cursor = 0; mr__manifest_next(u->manifest, &cursor, &e);) mr__manifest_put(&bytes, &e);
    unlink(fresh);
    if (u->log >= 0) close(u->log);
    u->log = open_in(u, "manifest.new", O_WRONLY | O_APPEND | O_CREAT | O_EXCL);
    int rc = u->log < 0 ? u->log : file_write_all(u->log, bytes.p, bytes.n);
    if (rc == 0) rc = file_sync(u->log);
    mr__step_point("coordinator");
    if (rc == 0) rc = rename(fresh, path) < 0 ? -errno : file_sync_directory(u->directory);
    if (rc < 0) unlink(fresh);
    return rc;
}

/* Records that follow a damaged one are dropped. Their inputs run again, and their results count as foreign. A manifest
 * that is damaged, of release 0.7.0 or of another user is written anew before it gets another record. */
static int load(struct mr_update *u, struct buf *why)
{
    SCOPED_TEXT path = str_printf("%s/manifest", u->directory);
    SCOPED_BUF bytes = {0};
    int rc = file_read(path, SIZE_MAX, &bytes);
    bool is_current = mr__starts_with(buf_slice(&bytes), slice_str(HEADER));
    if (rc == 0 && !is_current && !mr__starts_with(buf_slice(&bytes), slice_str(HEADER_0_7)))
        rc = mr__starts_with(buf_slice(&bytes), slice_str(MAGIC)) ? QE_VERSION : QE_CORRUPT;
    if (rc == 0) {
        bytes.n -= strlen(HEADER);
        memmove(bytes.p, bytes.p + strlen(HEADER), bytes.n);
        bool intact = mr__manifest_apply(u->manifest, &bytes);
        if (intact && is_current && u->lock >= 0) u->log = open_in(u, "manifest", O_WRONLY | O_APPEND);
    }
    if (rc == -ENOENT) rc = 0;
    if (rc == QE_VERSION)
        buf_printf(why, "%s is from a later release; run the update with that release", path);
    else if (rc == QE_CORRUPT)
        buf_printf(why, "%s is damaged; restore it, or rename it to run all files again", path);
    else if (rc < 0)
        buf_printf(why, "cannot use %s: %s", path, err_text(rc));
    return rc;
}

int mr__update_open(struct run *r, const char *output)
{
    struct mr_update *u = r->update = xmalloc(sizeof *u);
    *u = (struct mr_update){.output = mr__output_path(output), .lock = -1, .log = -1, .manifest = mr__manifest_new()};
    u->directory = str_printf("%s/" MR_UPDATE_DIRECTORY, u->output);
    int rc = mr__output_check(u->output, true, &r->why);
    if (rc == 0) rc = check_boundary(u, &r->why);
    if (rc == 0 && !r->o->dry_run) rc = lock(u, r->o->standby, &r->why);
    return rc < 0 ? rc : load(u, &r->why);
}

void mr__update_close(struct mr_update *u)
{
    if (!u) return;
    if (u->log >= 0) close(u->log);
    if (u->lock >= 0) close(u->lock);
    mr__manifest_free(u->manifest);
    free(u->directory);
    free(u->output);
    free(u);
}

int mr__update_append(struct mr_update *u, struct buf *records, struct buf *why)
{
    int rc = 0;
    if (records->n && u->lock >= 0) {
        if (u->log < 0) rc = mr__update_compact(u);
        mr__step_point("coordinator");
        if (rc == 0) rc = file_write_all(u->log, records->p, records->n);
        if (rc == 0) rc = file_sync(u->log);
        mr__step_point("coordinator");
    }
    if (!mr__manifest_apply(u->manifest, records) && rc == 0) rc = QE_CORRUPT;
    if (rc < 0) buf_printf(why, "cannot write the manifest in %s: %s", u->directory, err_text(rc));
    return rc;
}
