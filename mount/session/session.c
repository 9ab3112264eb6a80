/* session.c - the FUSE session: mounting, what is agreed with the kernel, reading requests, unmounting.
 *
 * Happy path: mount_new() mounts; mount_ready() reads requests until there are none and starts each (ops.c), which
 * replies when the store has answered; the kernel's end of the connection (ENODEV) is the end. Nothing here waits:
 * unmounting, which can need answers from this very mount, runs on a thread of its own. */
#include "mount/activity.h"
#include "mount/cache/modes.h"
#include "mount/exclusive.h"
#include "mount/ops/ops_holding.h"
#include "mount/kernel/caching.h"
#include "mount/kernel/checks.h"
#include "mount/kernel/mappings.h"
#include "mount/kernel/short_reads.h"
#include "mount/locks.h"
#include "mount/ops/ops.h"
#include "mount/quickstat.h"
#include "mount/state.h"
#include "util/signals.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TURN_MAX 128              /* requests read in one turn of the loop */

/* ---- what libfuse has to say: during mount_new() it explains a failure, later it is traced. One place for the
 * process, as libfuse's own. ---- */

static struct {
    struct buf *text;
    const struct trace *trace;
} fuse_says;

__attribute__((format(printf, 2, 0))) static void on_fuse_log(enum fuse_log_level level, const char *fmt, va_list args)
{
    char line[512];
    int n = vsnprintf(line, sizeof line, fmt, args);
    if (n < 0) return;
    if (fuse_says.text) {
        buf_append(fuse_says.text, line, strlen(line));
    } else {
        trace_warn(fuse_says.trace, "mount: libfuse: %s", line);
    }
}

/* ---- mounting ---- */

static int make_args(const struct mount_options *o, struct fuse_args *args)
{
    char *opts = NULL, max_read[32], fsname[1024];
    snprintf(max_read, sizeof max_read, "max_read=%u", MOUNT_IO_MAX);
    snprintf(fsname, sizeof fsname, "fsname=%s", o->fsname ? o->fsname : "quorumfs");
    int bad = fuse_opt_add_opt(&opts, "default_permissions,subtype=quorumfs");
    bad |= fuse_opt_add_opt(&opts, max_read) | fuse_opt_add_opt_escaped(&opts, fsname);
    if (o->allow_other) bad |= fuse_opt_add_opt(&opts, "allow_other");
    bad |= mount__attach_options(o, &opts);
    bad |= fuse_opt_add_arg(args, "quorumfs") | fuse_opt_add_arg(args, "-o") | fuse_opt_add_arg(args, opts);
    free(opts);
    return bad ? -ENOMEM : 0;
}

/* An upgrade keeps the descriptor, because requests are pending on it. After a crash, the descriptor is the guard's, so
 * closing it would not fail the requests of this process. */
static int inherit_device(struct fuse_session *se, const struct mount_ledger *ledger)
{
    int fd = ledger->saved_size ? ledger->device_fd : mount__clone_device(ledger->device_fd);
    int err = fd >= 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? 0 : -errno;
    if (fd != ledger->device_fd) close(ledger->device_fd);
    if (err) fuse_log(FUSE_LOG_ERR, "cannot take over the connection to the kernel: %s\n", err_text(err));
    return err ? err : mount__adopt(se, fd);
}

static int open_session(struct mount *m, const struct mount_options *o)
{
    struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
    if (make_args(o, &args) == 0) m->se = fuse_session_new(&args, &mount__ops, sizeof mount__ops, m);
    fuse_opt_free_args(&args);
    if (!m->se) return -EINVAL;
    int err = m->taken_over ? inherit_device(m->se, m->ledger.head) : mount__attach(m->se, m->point, o);
    if (!err && !m->taken_over) m->ledger.head->device = mount__place_device(m->point);
    m->device = m->ledger.head->device;
    return err;
}

/* After a failure, a new mount is gone again. One that was taken over stays, so that no program writes below it. */
static int connect_to_kernel(struct mount *m, const struct mount_options *o, struct buf *why)
{
    struct buf said = {0};
    fuse_says.text = &said;
    fuse_says.trace = o->trace;
    fuse_set_log_func(on_fuse_log);
    int refusal = open_session(m, o), err = refusal ? refusal : mount__negotiate(m);
    fuse_says.text = NULL;
    put_u8(&said, 0);
    const char *reason = said.p[0] ? (const char *)said.p : err_text(err);
    if (refusal) {
        mount__place_explain(o, (const char *)said.p, why);
    } else if (err) {
        mount__say(why, "cannot start a session with libfuse %s: %.*s", fuse_pkgversion(), (int)strcspn(reason, "\n"), reason);
        if (!m->taken_over) mount__detach(m->se, m->point, m->device);
    }
    if (err && m->se) fuse_session_destroy(m->se);
    buf_free(&said);
    return err;
}

static void take_options(struct mount *m, struct clock *clock, const struct mount_options *o)
{
    m->restart_argv = o->restart_argv;
    m->program = o->program;
    m->clock = clock;
    m->trace = o->trace;
    m->cache_config.writeback = o->writeback; /* for the negotiation */
    m->strict = o->strict;
    m->pagecache = o->pagecache;
    m->serial_writes = o->serial_writes;
    m->replays_changes = o->inotify;
    m->locks.shared_only = o->shared_locks_only;
    m->locks.no_database_guard = o->no_database_guard;
    m->debug = o->debug;
    m->soft_timeout_ms = o->soft_timeout_ms;
    m->unsure = 1;
    mount__root_init(m, o);
}

int mount_exclusive_check_place(const struct mount_options *options, struct buf *why)
{
    char *point = NULL;
    const int err = mount__place_prepare(options, true, &point, why);
    free(point);
    return err;
}

int mount_new(struct clock *clock, const struct mount_options *o, struct mount **out, struct buf *why)
{
    struct mount *m = xcalloc(1, sizeof(*m));
    take_options(m, clock, o);
    mount__ledger_open(&m->ledger, o->ledger_fd);
    m->taken_over = m->ledger.head->device != 0;
    if (m->taken_over) m->point = strdup(o->mountpoint);
    if (!m->taken_over) m->ledger.head->quickstat = o->quickstat;
    if (m->ledger.head->follows_volumes != MOUNT_REMOUNTED_SYNC)
        m->ledger.head->follows_volumes = !o->no_writeback && !o->shared_locks_only && !o->sync && !o->dirsync;
    int err = o->inotify && !m->taken_over ? mount__inotify_check(o, why) : 0;
    if (!err && !m->taken_over) err = mount__place_prepare(o, false, &m->point, why);
    if (!err) err = connect_to_kernel(m, o, why);
    if (err) goto out;
    m->export = xcalloc(1, sizeof *m->export);
    mount__caching_init(m, o);
    mount__names_init(m);
    mount__requests_init(m);
    mount__moved_init(m);
    mount__nodes_init(&m->nodes, o->cache_bytes);
    mount__owed_init(m);
    mount__checks_init(m);
    mount__quickstat_init(m, o->last_known);
    mount__notify_init(m, mount_fd(m));
out:
    if (err) {
        free(m->in.mem);
        mount__ledger_close(&m->ledger);
        free(m->point);
        free(m);
        m = NULL;
    }
    *out = m;
    return err;
}

/* Releasing a deleted file drops its kept pages. */
static void release_deleted_files(void *mount) { mount__owed_soon(mount, 100 * NS_PER_MS); }

static void note_kept_change(void *mount, const struct fs_attr *attr) { mount__mappings_changed(mount, attr); }

void mount_start(struct mount *m, struct kv_client *client)
{
    m->client = client;
    m->stats.started = clock_now(m->clock);
    m->cache_config.hooks.lease_ends = mount__mappings_lease_ends;
    m->cache = cache_new(m->clock, client, &m->cache_config);
    if (m->ledger.head->follows_volumes) cache_follow_volumes(m->cache);
    m->kept = kept_new(m->cache);
    kept_watch_unlinks(m->kept, release_deleted_files, m);
    kept_watch_changes(m->kept, note_kept_change, m);
    kept_watch_write_backs(m->kept, mount__write_back_for_leader, m);
    mount__locks_start(m);
    if (m->ledger.head->root) { /* from a predecessor, or from taking the volume */
        m->root.ino = m->ledger.head->root;
        cache_set_root(m->cache, m->root.ino);
    }
    if (m->taken_over)
        mount__take_over(m);
    else
        mount__exclusive_keep(m);
    mount__exclusive_start(m);
    mount__root_find(m);
    mount__last_known_fetch(m);
    mount__hints_start(m);
    if (m->replays_changes) mount__inotify_start(m);
}

/* ---- running ---- */

int mount_fd(const struct mount *m) { return fuse_session_fd(m->se); }

unsigned mount_pending(const struct mount *m) { return (unsigned)m->nactive; }

bool mount_ready(struct mount *m)
{
    check(m->client);
    for (int i = 0; i < TURN_MAX && !m->dead; i++) {
        mount__notify_collect(m);
        if (mount_paused(m)) break;
        int n = mount__receive(m);
        if (n == -EAGAIN || n == -EINTR) break;
        if (n < 0) trace_error(m->trace, "mount: reading requests: %s", err_text(n));
        m->stats.requests += n > 0;
        if (n > 0) mount__names_note_request(m, m->in.mem);
        if (n > 0 && !(m->inotify && mount__inotify_intercept(m))) fuse_session_process_buf(m->se, &m->in);
        mount__request_dispatched(&m->ledger);
        m->dead = n <= 0 || fuse_session_exited(m->se);
    }
    return !m->dead;
}

void mount_session_lost(void *mount)
{
    struct mount *m = mount;
    m->unsure++;
    mount__fence_session_lost(m);
    mount__owed_forget(m);
    mount__root_keep_snapshot(m);
}

/* ---- the end ---- */

static void *unmount(void *arg)
{
    struct mount *m = arg;
    mount__place_unmount(m->point, m->device, false);
    return NULL;
}

void mount_unmount(struct mount *m)
{
    m->ledger.head->ending = true;
    if (m->dead || m->unmounter) return;
    sigset_t all = signals_all_but_faults(), old;
    pthread_sigmask(SIG_SETMASK, &all, &old);
    pthread_t thread;
    if (pthread_create(&thread, NULL, unmount, m) == 0) m->unmounter = thread;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
}

/* All get ENOTCONN. One that ends may start another, behind it. */
static void cancel_all(struct mount *m)
{
    m->stopping = true;
    while (!list_empty(&m->active)) mount__cancel(container_of(m->active.next, struct request, link));
}

void mount_free(struct mount *m)
{
    m->ledger.head->ending = true;
    mount__holding_stop(m);
    mount__exclusive_stop(m);
    mount__inotify_stop(m);
    mount__hints_stop(m);
    cancel_all(m);
    mount__quickstat_stop(m);
    if (m->cache) kept_stop(m->kept);
    mount__root_free(m);
    mount__locks_free(m);
    mount__owed_free(m);
    if (!m->dead) mount__place_unmount(m->point, m->device, true);
    if (m->unmounter) pthread_join(m->unmounter, NULL);
    mount__notify_free(m);
    mount__checks_free(m);
    mount__short_reads_free(m);
    mount__mappings_free(m);
    mount__inotify_free(m);
    mount__dirs_free(m);
    mount__handles_free(m);
    if (m->cache) kept_free(m->kept);
    if (m->cache) cache_free(m->cache);
    mount__names_free(m);
    mount__quickstat_free(m);
    mount__activity_stop(m);
    refusals_free(&m->stats.refusals);
    mount__moved_free(m);
    mount__requests_free(m);
    mount__nodes_free(&m->nodes);
    mount__detach(m->se, m->point, m->device);
    fuse_session_destroy(m->se);
    mount__ledger_close(&m->ledger);
    free(m->in.mem);
    omap_free(m->synced);
    buf_free(&m->scratch);
    free(m->export);
    free(m->point);
    free(m);
}
