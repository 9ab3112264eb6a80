/* down.c - `quorumfs down`: stops the processes that `quorumfs up` started. Mount processes exit first, because a
 * write-back mount needs the nodes to store its last changes. */
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <unistd.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/host/mount_record.h"
#include "admin/client/host/proc.h"
#include "admin/client/host/machine.h"
#include "admin/setup/setup.h"
#include "admin/setup/up.h"
#include "mount/mount.h"
#include "admin/client/words.h"
#include "mount/restart.h"
#include "util/bare_point.h"
#include "util/listing.h"
#include "util/text.h"

#define OPEN_FILES_MS 3000
#define MOUNT_EXIT_MS 3000
#define SILENT_MS     2000
#define NODE_STOP_MS  10000
#define POLL_MS       10

/* Follows an open descriptor, because the record of a mount is renamed while its process exits. */
static bool unlocked_within(int fd, uint64_t ms)
{
    for (uint64_t waited = 0; flock(fd, LOCK_SH | LOCK_NB) != 0; waited += POLL_MS) {
        if (waited >= ms) return false;
        pause_ms(POLL_MS);
    }
    return true;
}

static bool exits_on(pid_t pid, int signum, int fd, uint64_t ms)
{
    kill(pid, signum);
    kill(pid, SIGCONT);
    return unlocked_within(fd, ms);
}

/* The process itself is examined, because a mount has no record if the disk was full. */
static bool may_be_writeback(pid_t pid)
{
    int count = 0;
    char **arguments = proc_arguments(pid, &count);
    bool found = count == 0 || mount_has_written_back(pid);
    for (int i = 0; i < count; i++) found |= fnmatch("?(-*o|*,)writeback?(,*)", arguments[i], FNM_EXTMATCH) == 0;
    proc_arguments_free(arguments);
    return found;
}

static void announce_wait(pid_t pid, uint64_t wait_ms)
{
    notice("waiting up to %" PRIu64 " s for the cluster to commit the last changes of the mount process %d",
           wait_ms / 1000, pid);
}

int up_stop_mount(const char *pidfile, uint64_t wait_ms, bool force, const char *remedy)
{
    int fd = open(pidfile, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    pid_t pid = pidfile_holder(pidfile);
    /* Any other mount has stored every change that returned, so killing it loses nothing. */
    bool writeback = may_be_writeback(pid);
    if (!writeback) wait_ms = min_u64(wait_ms, MOUNT_EXIT_MS);
    uint64_t silent_ms = writeback ? min_u64(wait_ms, SILENT_MS) : wait_ms;
    /* The second SIGTERM makes the process give up on open files. It still stores its changes. */
    bool gone = pid <= 0 || exits_on(pid, SIGTERM, fd, OPEN_FILES_MS) || exits_on(pid, SIGTERM, fd, silent_ms);
    if (!gone && wait_ms > silent_ms) {
        announce_wait(pid, wait_ms);
        gone = unlocked_within(fd, wait_ms - silent_ms);
    }
    writeback = writeback || (!gone && mount_has_written_back(pid)); /* It may have begun in the meantime. */
    if (!gone && (force || !writeback)) {
        if (writeback) notice("killing the mount process %d; changes that it has not stored are lost", pid);
        proc_terminate_children(pid); /* Its guard would restart it. */
        gone = exits_on(pid, SIGKILL, fd, NODE_STOP_MS);
    }
    close(fd);
    if (gone) return 0;
    if (force || !writeback) return fail(EXIT_FAILED, "the mount process (pid %d) does not stop", pid);
    return fail(EXIT_FAILED,
                "the mount process %d has not exited and may hold unsaved changes, so the nodes keep running. %s", pid,
                remedy);
}

static int await_flush(const char *record, pid_t pid, uint64_t wait_ms)
{
    int fd = open(record, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : -errno;
    int err = mount_record_request_flush(fd, pid);
    for (uint64_t waited = 0; !err && !mount_record_is_flushed(fd); waited += POLL_MS) {
        if (waited >= wait_ms) err = -ETIMEDOUT;
        if (!err && waited == SILENT_MS) announce_wait(pid, wait_ms);
        pause_ms(POLL_MS);
    }
    close(fd);
    return err;
}

static int flush_mount(const char *record, const struct down_args *a, const char *remedy)
{
    pid_t pid = pidfile_holder(record);
    const bool writeback = pid > 0 && (mount_record_is_writeback(record) || mount_has_written_back(pid));
    int err = writeback ? await_flush(record, pid, a->wait_ms) : 0;
    if (!err) return 0;
    if (a->force) return fail(0, "the mount process %d has not confirmed that its changes are stored", pid);
    return fail(EXIT_FAILED, "the mount process %d may hold unsaved changes (%s), so the nodes keep running. %s. %s",
                pid, err_text(err), err == -ETIMEDOUT ? "Resume it if it is stopped" : "Unmount it first", remedy);
}

static int flush_mounts(const char *records, const struct down_args *a, const char *remedy)
{
    char record[UP_PATH_MAX + NAME_MAX + 1];
    int code = 0;
    LISTING(entries, records);
    while (!code && listing_next(&entries)) {
        snprintf(record, sizeof record, "%s/%s", records, entries.name);
        code = flush_mount(record, a, remedy);
    }
    return code;
}

/* The mounts that `up` did not start keep running unless they are unmounted already. */
int up_stop_mounts(const char *dir, uint64_t wait_ms, bool force, const char *remedy)
{
    const struct down_args *a = &(struct down_args){.dir = dir, .wait_ms = wait_ms, .force = force};
    char path[UP_PATH_MAX], record[PATH_MAX];
    snprintf(path, sizeof path, "%s/mnt.pid", dir);
    int code = up_stop_mount(path, wait_ms, force, remedy);
    snprintf(path, sizeof path, "%s/" MOUNT_RECORDS_CLUSTER, dir);
    if (!code) code = flush_mounts(path, a, remedy);
    while (!code && mount_record_find_unmounted(path, record)) code = up_stop_mount(record, wait_ms, force, remedy);
    return code;
}

/* Nobody else sees the exit code of a mount process in the background. */
static int report_losses(const char *dir)
{
    char records[UP_PATH_MAX], record[PATH_MAX];
    int code = 0;
    snprintf(records, sizeof records, "%s/" MOUNT_RECORDS_CLUSTER, dir);
    while (mount_record_find_loss(records, record)) {
        code = fail(EXIT_FAILED,
                    "the mount process %s lost changes; its log names the files (%s/log/mnt.log if `up` "
                    "started it)",
                    strrchr(record, '.') + 1, dir);
        if (unlink(record) != 0) break;
    }
    return code;
}

static int remove_dead_mount(const char *dir)
{
    char path[UP_PATH_MAX];
    snprintf(path, sizeof path, "%s/mnt", dir);
    if (!mount_is_at(path) || umount2(path, MNT_DETACH) == 0 || geteuid() == 0) return 0;
    return fail(EXIT_FAILED, "a dead mount remains; remove it with: fusermount3 -u %s", text_word(path).text);
}

static int stop_nodes(const struct cluster *cluster)
{
    char locks[RAFT_PEERS_MAX][UP_PATH_MAX];
    unsigned stopped = 0;
    int code = EXIT_OK;
    /* All nodes get the signal before the first wait, so that they stop in parallel. */
    for (unsigned i = 0; i < cluster->n; i++) {
        snprintf(locks[i], UP_PATH_MAX, "%s/n%" PRIu64 "/lock", cluster->dir, cluster->members[i].id);
        if (pidfile_signal(locks[i], SIGTERM)) stopped++;
    }
    for (unsigned i = 0; i < cluster->n; i++)
        if (!pidfile_stop(locks[i], NODE_STOP_MS))
            code = fail(EXIT_FAILED, "node %" PRIu64 " (pid %d) does not stop", cluster->members[i].id,
                        pidfile_holder(locks[i]));
    if (!code) printf("stopped %s; the data stays in %s\n", counted(stopped, "node", "nodes").text, cluster->dir);
    return code;
}

int up_stop_http(const char *dir)
{
    char path[UP_PATH_MAX];
    snprintf(path, sizeof path, "%s/http.pid", dir);
    if (pidfile_stop(path, NODE_STOP_MS)) return 0;
    return fail(EXIT_FAILED, "the HTTP process (pid %d) does not stop", pidfile_holder(path));
}

/* The other mounts keep running. A stopped process is resumed, so that it can reply. */
static int check_kept_pages(const char *dir, bool force)
{
    struct machine m;
    if (!pidfile_signal(machine_path(dir, "mnt.pid").text, SIGCONT)) return EXIT_OK;
    bool has_point = machine_exists(dir) && machine_load(dir, &m) == EXIT_OK && m.mount[0];
    return kept_pages_check_mount(has_point ? m.mount : machine_path(dir, "mnt").text, force);
}

int down_run(const struct down_args *a)
{
    struct cluster cluster;
    int err = cluster_load(a->dir, &cluster);
    if (err) return fail(EXIT_FAILED, "%s is not a directory made by `quorumfs up`: %s", a->dir, err_text(err));
    if (setup_local_members(&cluster)) return EXIT_FAILED;
    int lock = up_lock(cluster.dir);
    if (lock < 0) return EXIT_FAILED;
    int code = check_kept_pages(cluster.dir, a->force);
    if (!code) code = kept_pages_check_unmounted(cluster.dir, a->force);
    if (!code) code = up_stop_mounts(cluster.dir, a->wait_ms, a->force, UP_UNSENT_REMEDY);
    if (!code) {
        code = remove_dead_mount(cluster.dir);
        bare_point_guard(machine_path(cluster.dir, "mnt").text, BARE_DELETABLE); /* The volume plugin guards it. */
        if (up_stop_http(cluster.dir)) code = EXIT_FAILED;
        if (stop_nodes(&cluster)) code = EXIT_FAILED;
        if (report_losses(cluster.dir)) code = EXIT_FAILED;
    }
    close(lock);
    return code;
}
