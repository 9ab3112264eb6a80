/* process.c - the process that serves one mount. */
#include "daemon/process.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <sys/file.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "base/version.h"
#include "daemon/last_known.h"
#include "daemon/log.h"
#include "admin/client/host/mount_record.h"
#include "daemon/upgrade.h"
#include "daemon/upkeep.h"
#include "admin/client/host/machine.h"
#include "admin/hold/hold.h"
#include "mount/exclusive.h"
#include "util/fatal.h"
#include "util/lz4_block.h"
#include "util/text.h"

#define CLOSE_SESSION_MS    2000
#define OVERDUE_MS          2000 /* after which a stopping process logs what it has not committed */
#define KEPT_POLL_MS        500
#define BACKGROUND_RETRY_MS 60000
#define DEAD_MOUNT_MS       5000
#define PIDFILE_ATTEMPTS    5
#define PIDFILE_RETRY_MS    10

struct process {
    const struct mount_args *args;
    const struct cluster *cluster;
    struct io_loop *loop;
    struct kv_client *client;
    struct mount *mount;
    struct io_watch *watch, *events[2]; /* of mount_fd(), and of mount_event_fd() and mount_exit_fd() */
    struct kv_call probe, flush, drain;
    struct mount_route unprobed; /* the rest of the way to the mounted directory */
    unsigned flush_requests;     /* signals since `flush` was started, including the one that started it */
    struct mount_log log;
    struct mount_upkeep upkeep;
    struct succession *succession;
    struct mount_upgrade upgrade;
    struct kv_takeover *takeover; /* while the mount waits for its volume */
    int pidfile_fd;               /* or -1 */
    struct mount_record system_record, cluster_record;
    bool reported; /* the caller has its exit code */
    struct timer overdue;
    bool serving, signalled, closing, lost_changes;
    int code;
};

/* Gives the waiting caller its exit code and a message. Later messages go to the log. */
__attribute__((format(printf, 3, 4))) static void report(struct process *p, int code, const char *format, ...)
{
    char text[2 * PATH_MAX], line[sizeof text + 16];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    snprintf(line, sizeof line, "quorumfs: %s\n", text);
    if (p->reported)
        trace_line(&p->log.trace, code ? TRACE_ERROR : TRACE_WARN, "%s", text);
    else
        daemon_ready(code && p->args->helper ? EXIT_MOUNT_FAILURE : code, line);
    p->reported = true;
    p->code = code;
}

/* ---- serving ---- */

static void client_closed(void *arg)
{
    struct process *p = arg;
    io_loop_stop(p->loop);
}

static void close_session(struct process *p)
{
    kv_client_close(p->client, clock_now(io_clock(p->loop)) + CLOSE_SESSION_MS * NS_PER_MS, client_closed, p);
}

static void drained(struct kv_call *call, const struct kv_reply *reply)
{
    struct process *p = call->arg;
    if (p->lost_changes) return; /* The process has given up. */
    p->lost_changes = reply->status < 0;
    if (p->lost_changes) report(p, EXIT_FAILED, "some changes were not committed; the earlier messages name the files");
    if (mount_has_promised_locks(p->mount)) return client_closed(p);
    close_session(p);
}

/* SIGKILL often follows a request to stop, and would leave no record of the loss. */
static void on_overdue(struct timer *timer)
{
    struct process *p = timer->arg;
    unsigned long long count = mount_log_uncommitted(p->mount, "still waiting to commit changes to");
    if (count)
        trace_error(&p->log.trace,
                    "write-back: the changes to %llu files and directories are lost if this process is "
                    "killed before the cluster has a quorum; to give up, run: kill -USR2 %d",
                    count, getpid());
}

static void expect_exit(struct process *p)
{
    struct clock *clock = io_clock(p->loop);
    p->overdue.fire = on_overdue;
    clock_arm(clock, &p->overdue, clock_now(clock) + OVERDUE_MS * NS_PER_MS);
}

static bool is_draining(const struct process *p) { return p->drain.done != NULL; }

/* A FUSE server cannot refuse umount(2), so the process stays until its kept pages are written or it gets a signal. */
static void try_to_drain(struct timer *overdue)
{
    struct process *p = overdue->arg;
    struct clock *clock = io_clock(p->loop);
    bool keeps_pages = !p->signalled && mount_outlast_shortage(p->mount);
    mount_record_mark_closing(&p->system_record, keeps_pages);
    mount_record_mark_closing(&p->cluster_record, keeps_pages);
    overdue->fire = try_to_drain;
    if (keeps_pages) return clock_arm(clock, overdue, clock_now(clock) + KEPT_POLL_MS * NS_PER_MS);
    expect_exit(p);
    p->drain = (struct kv_call){.done = drained, .arg = p};
    mount_drain(p->mount, &p->drain);
}

/* The pid file is released, because the user may need a new mount to delete files. */
static void stay_for_kept_pages(struct process *p)
{
    mount_log_uncommitted(p->mount, "still waiting to commit changes to");
    trace_warn(&p->log.trace, "this process stays until the cluster accepts its kept pages; to lose them, run: kill %d",
               getpid());
    if (p->pidfile_fd >= 0) flock(p->pidfile_fd, LOCK_UN);
}

static void stop_watching(struct process *p)
{
    if (p->watch) io_watch_stop(p->watch);
    if (p->events[0]) io_watch_stop(p->events[0]);
    if (p->events[1]) io_watch_stop(p->events[1]);
    p->watch = p->events[0] = p->events[1] = NULL;
}

static void finish(struct process *p)
{
    if (p->closing) return;
    p->closing = true;
    p->succession->ledger->ending = true;
    mount_upgrade_stop(&p->upgrade);
    stop_watching(p);
    trace_info(&p->log.trace, "unmounted");
    try_to_drain(&p->overdue);
    if (!is_draining(p)) stay_for_kept_pages(p);
}

static void fuse_readable(void *arg);

static void update_watch(void *arg)
{
    struct process *p = arg;
    bool wanted = !mount_paused(p->mount);
    if (wanted == (p->watch != NULL)) return;
    if (p->watch) io_watch_stop(p->watch);
    p->watch = wanted ? io_watch_readable(p->loop, mount_fd(p->mount), fuse_readable, p) : NULL;
}

static void fuse_readable(void *arg)
{
    struct process *p = arg;
    if (!mount_ready(p->mount)) return finish(p);
    mount_upgrade_poll(&p->upgrade);
    if (p->signalled) mount_upgrade_stop(&p->upgrade);
    update_watch(p);
}

static void note_exits(void *mount) { mount_note_exits(mount); }

/* The cluster may have granted the volume already, and the next mount would have to wait for an eviction. */
static void stop_waiting(struct process *p)
{
    if (!p->takeover) return io_loop_stop(p->loop);
    kv_takeover_cancel(p->takeover);
    p->takeover = NULL;
    close_session(p);
}

static void on_signal(void *arg, int signum)
{
    struct process *p = arg;
    if (!p->mount) {
        report(p, p->args->foreground ? EXIT_OK : EXIT_FAILED, "interrupted while waiting for the %s",
               p->takeover ? "volume" : "cluster");
        stop_waiting(p);
    } else if (p->signalled) {
        finish(p);
    } else {
        expect_exit(p);
        mount_upgrade_stop(&p->upgrade);
        mount_unmount(p->mount);
        if (!p->closing) update_watch(p);
    }
    p->signalled = true;
    if (p->closing && !is_draining(p)) try_to_drain(&p->overdue);
}

static void on_give_up(void *arg, int signum)
{
    struct process *p = arg;
    p->signalled = true;
    on_signal(p, signum);
    unsigned long long count = p->mount ? mount_log_uncommitted(p->mount, "could not commit changes to") : 0;
    if (count == 0) return;
    p->lost_changes = true;
    report(p, EXIT_FAILED, "gave up waiting for the cluster; the changes to %llu files and directories may be lost",
           count);
    io_loop_stop(p->loop);
}

static void on_hangup(void *arg, int signum)
{
    struct process *p = arg;
    mount_log_reopen(&p->log);
    mount_upkeep_reload(&p->upkeep);
}

static void on_flush_signal(void *arg, int signum);

static void flushed(struct kv_call *call, const struct kv_reply *reply)
{
    struct process *p = call->arg;
    bool requested_again = p->flush_requests > 1;
    p->flush_requests = 0;
    if (requested_again)
        on_flush_signal(p, MOUNT_FLUSH_SIGNAL);
    else
        mount_record_confirm_flush(&p->cluster_record);
}

/* A draining process answers by exiting. */
static void on_flush_signal(void *arg, int signum)
{
    struct process *p = arg;
    if (!p->mount || is_draining(p) || p->flush_requests++ > 0) return;
    p->flush = (struct kv_call){.done = flushed, .arg = p};
    mount_flush(p->mount, &p->flush);
}

static void lost(void *arg)
{
    struct process *p = arg;
    if (p->mount) mount_session_lost(p->mount);
}

/* Precedes the exit of a mount that has ended for good while it is still mounted. */
static void abandon(struct process *p)
{
    if (mount_log_uncommitted(p->mount, "could not commit changes to")) mount_record_leave_loss(&p->cluster_record);
    mount_record_remove(&p->system_record);
    mount_record_remove(&p->cluster_record);
}

/* The kernel's inode numbers may now name other files. The dead mount stays, so that no program writes below it. */
static void rolled_back(void *arg)
{
    struct process *p = arg;
    p->succession->ledger->ending = true;
    abandon(p);
    report(
        p, EXIT_FAILED,
        "the cluster has gone back in time and lacks changes that this mount has seen, so all access to %s now fails; "
        "mount it again, and restart the programs that use it",
        p->args->config.mount.mountpoint);
    _exit(EXIT_FAILED);
}

static void space_needed(void *arg)
{
    struct process *p = arg;
    if (p->mount) mount_space_needed(p->mount);
}

static void owed(void *arg)
{
    struct process *p = arg;
    if (p->mount) mount_owed(p->mount);
}

/* ---- starting ---- */

static void create_record(struct process *p, struct mount_record *record, const char *dir)
{
    int err = mount_record_create(record, dir, p->succession->ledger->device, buf_slice(&p->args->fixed_options));
    if (err) trace_warn(&p->log.trace, "cannot register the mount in %s: %s", dir, err_text(err));
}

/* Finds the directory made by `up`, also if the mount was given the sockets in it. */
static bool find_local_cluster(const struct cluster *given, struct cluster *local)
{
    char socket[ADDR_MAX];
    *local = *given;
    if (given->dir[0]) return true;
    if (!address_is_local(given->members[0].addr)) return false;
    snprintf(socket, sizeof socket, "%s", given->members[0].addr + strlen("unix:"));
    return cluster_load(dirname(socket), local) == 0;
}

static void create_records(struct process *p)
{
    char dir[sizeof p->cluster->dir + sizeof MOUNT_RECORDS_CLUSTER];
    struct cluster local;
    if (find_local_cluster(p->cluster, &local) && strcmp(local.dir, MACHINE_SYSTEM_DIR) != 0) {
        snprintf(dir, sizeof dir, "%s/" MOUNT_RECORDS_CLUSTER, local.dir);
        create_record(p, &p->cluster_record, dir);
    }
    if (geteuid() == 0) create_record(p, &p->system_record, MOUNT_RECORDS_SYSTEM);
}

static void refuse_place(struct process *p, struct buf *why)
{
    report(p, EXIT_FAILED, "cannot mount at %s: %.*s", p->args->config.mount.mountpoint, (int)why->n, why->p);
    buf_free(why);
}

static void start_serving(struct process *p)
{
    static char program[PATH_MAX + 64];
    char last_known[PATH_MAX];
    struct buf why = {0};
    struct mount_options o = p->args->config.mount;
    o.trace = &p->log.trace;
    o.ledger_fd = p->succession->ledger_fd;
    if (!p->args->foreground && !p->args->config.norestart)
        o.restart_argv = succession_argv(p->succession, SUCCESSION_RESTARTED);
    snprintf(program, sizeof program, "%s (quorumfs " QFS_VERSION ")", succession_program());
    o.program = program;
    o.last_known = last_known_file(p->cluster, &o, last_known) ? last_known : NULL;
    if (mount_new(io_clock(p->loop), &o, &p->mount, &why) != 0) return refuse_place(p, &why);
    if (!p->succession->word) p->succession->ledger->position.level = kv_client_level(p->client);
    kv_client_publish(p->client, &p->succession->ledger->client);
    kv_client_track_history(p->client, &p->succession->ledger->moment, rolled_back);
    mount_start(p->mount, p->client);
    p->upgrade = (struct mount_upgrade){.clock = io_clock(p->loop),
                                        .mount = p->mount,
                                        .succession = p->succession,
                                        .trace = o.trace,
                                        .point = o.mountpoint,
                                        .pidfile_fd = p->pidfile_fd,
                                        .stepped = update_watch,
                                        .arg = p};
    update_watch(p);
    p->events[0] = io_watch_readable(p->loop, mount_event_fd(p->mount), fuse_readable, p);
    p->events[1] = io_watch_readable(p->loop, mount_exit_fd(p->mount), note_exits, p->mount);
    create_records(p);
    trace_info(&p->log.trace, "%s %s (quorumfs " QFS_VERSION ")", p->succession->word ? "took over" : "mounted",
               o.fsname);
    daemon_ready(EXIT_OK, NULL);
    p->reported = p->serving = true;
}

static void probe(struct process *p, uint64_t wait_ms);

static void probe_failed(struct process *p, int err)
{
    char text[KV_EXPLANATION_MAX];
    const char *spec = p->args->cluster_spec, *refusal = kv_client_explain(p->client, text);
    const char *reason = refusal[0] ? refusal : err_text(err);
    int rejected = kv_client_rejected(p->client);
    const char *subdir = p->args->config.mount.subdir;
    const char *snapshot = p->args->config.mount.snapshot;
    if (snapshot && (err == -ENOENT || err == -ESTALE)) {
        report(p, EXIT_FAILED, "no snapshot named '%s' has the directory %s; see `quorumfs snapshot list`", snapshot,
               subdir[0] ? subdir : "/");
    } else if (snapshot && err == -ENOTUNIQ) {
        report(p, EXIT_FAILED,
               "the volume and the cluster both have a snapshot named '%s'; mount the cluster without "
               "-o snapshot, and use the path of one in .snapshots",
               snapshot);
    } else if (err == -ENOENT) {
        report(p, EXIT_FAILED, "the cluster has no directory %s; create it through a mount of the whole cluster",
               subdir);
    } else if (err == -ENOTDIR) {
        report(p, EXIT_FAILED, "cannot mount %.*s of the cluster: it is not a directory",
               (int)(p->unprobed.rest - subdir), subdir);
    } else if (err == -EACCES && cli_identity_volume()[0]) {
        report(p, EXIT_FAILED, "cannot mount %s: this identity is confined to the volume /%s, which must exist",
               subdir[0] ? subdir : "/", cli_identity_volume());
    } else if (rejected) {
        report(p, EXIT_FAILED, "cannot connect to the cluster %s: %s", spec,
               rejected == QE_CERT_MISSING ? "a TLS certificate is required: add -o identity=FILE"
                                           : err_text(rejected));
    } else if (p->args->config.retry_in_background && err == -ETIMEDOUT) {
        report(p, EXIT_OK, "no answer from the cluster %s (%s); retrying in the background as process %d", spec, reason,
               getpid());
        probe(p, BACKGROUND_RETRY_MS);
    } else {
        report(p, EXIT_UNREACHABLE, "no answer from the cluster %s (%s); check it with: quorumfs status -C %s", spec,
               reason, text_word(spec).text);
    }
}

static void explain_unfinished(struct process *p, const char *path, const struct kv_volume_use *use)
{
    struct buf why = {0};
    hold_explain(use, &why);
    report(p, EXIT_FAILED, "cannot mount %s exclusively: %s", path, (const char *)why.p);
    buf_free(&why);
}

static void explain_takeover(struct process *p, const struct kv_takeover_result *result)
{
    const char *path = p->args->config.mount.subdir[0] ? p->args->config.mount.subdir : "/", *reason = NULL;
    if (result->status == -EAGAIN)
        return report(p, EXIT_FAILED,
                      "cannot mount %s exclusively: the mount '%s' has its volume; unmount that one, or wait for it "
                      "with -o wait=TIME",
                      path, text_show(result->use.holder).text);
    if (result->status == -EUCLEAN) return explain_unfinished(p, path, &result->use);
    if (result->status == -ENODEV) reason = "it is not in a volume; see `quorumfs volume list` and `volume create`";
    if (result->status == -EROFS)
        reason =
            "it is read-only, because of a snapshot, the identity, or a standby or demoted cluster; omit the option";
    if (result->status == -ENOSPC) reason = "the cluster has no memory for a lock; see `quorumfs status`";
    if (reason)
        report(p, EXIT_FAILED, "cannot mount %s exclusively: %s", path, reason);
    else
        probe_failed(p, result->status);
}

/* A session that stayed open would keep the volume, and the files that others delete. */
static void end_if_failed(struct process *p, int status)
{
    if (!p->code) return;
    if (status == -ETIMEDOUT || kv_client_rejected(p->client)) return io_loop_stop(p->loop);
    close_session(p);
}

static void on_takeover(void *arg, const struct kv_takeover_result *result)
{
    struct process *p = arg;
    p->takeover = NULL;
    p->succession->ledger->volume = result->volume;
    p->succession->ledger->root = result->directory;
    if (!daemon_awaited())
        p->code = EXIT_FAILED;
    else if (result->status < 0)
        explain_takeover(p, result);
    else
        start_serving(p);
    if (p->code) close_session(p);
}

static bool is_awaited(void *arg) { return daemon_awaited(); }

/* A mount that is bound to fail must not end a holder that is only silent for a moment. */
static void take_volume_and_serve(struct process *p)
{
    const struct mount_config *config = &p->args->config;
    struct buf why = {0};
    if (!config->exclusive) return start_serving(p);
    if (mount_exclusive_check_place(&config->mount, &why) != 0) return refuse_place(p, &why);
    p->takeover = kv_takeover_start(&(struct kv_takeover_config){.clock = io_clock(p->loop),
                                                                 .client = p->client,
                                                                 .path = config->mount.subdir,
                                                                 .wait_ns = config->holder_wait_ms * NS_PER_MS,
                                                                 .is_wanted = is_awaited,
                                                                 .done = on_takeover,
                                                                 .arg = p});
}

static void subscribed(struct kv_call *call, const struct kv_reply *reply)
{
    struct process *p = call->arg;
    if (p->signalled) return;
    p->succession->ledger->inotify.cursor.revision = reply->index + 1;
    if (!daemon_awaited())
        p->code = EXIT_FAILED;
    else if (reply->status < 0)
        probe_failed(p, reply->status);
    else
        take_volume_and_serve(p);
    end_if_failed(p, reply->status);
}

/* The subscription precedes the mount, so that a program misses no change after its first call. */
static void subscribe(struct process *p)
{
    p->probe.op = (struct kv_op){.code = KV_FEED_SUBSCRIBE};
    p->probe.done = subscribed;
    kv_call(p->client, &p->probe);
}

static void probe_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct process *p = call->arg;
    if (p->signalled) return;
    const bool retries = mount_route_fall_back(&p->unprobed, reply->status, &p->probe.op);
    if (!daemon_awaited()) /* The caller was interrupted, and a late mount would hide the directory unexpectedly. */
        p->code = EXIT_FAILED;
    else if (!retries && (reply->status < 0 || !S_ISDIR(reply->attr.mode)))
        probe_failed(p, reply->status < 0 ? reply->status : -ENOTDIR);
    else if (retries || mount_route_next(&p->unprobed, reply->attr.ino, &p->probe.op))
        kv_call(p->client, &p->probe);
    else if (p->args->config.mount.inotify)
        subscribe(p);
    else
        take_volume_and_serve(p);
    end_if_failed(p, reply->status);
}

static void probe(struct process *p, uint64_t wait_ms)
{
    p->probe = (struct kv_call){.op = {.code = KV_GETATTR, .ino = FS_ROOT_INO}, .done = probe_done, .arg = p};
    p->unprobed = mount_route_of(&p->args->config.mount);
    p->probe.deadline = clock_now(io_clock(p->loop)) + wait_ms * NS_PER_MS;
    kv_call(p->client, &p->probe);
}

static uint8_t mode_flags(const struct mount_options *o)
{
    return (uint8_t)(KV_MOUNT | (o->writeback ? KV_MOUNT_WRITEBACK : 0) | (o->strict ? KV_MOUNT_STRICT : 0) |
                     (o->readonly ? KV_MOUNT_READ_ONLY : 0) | (o->soft_timeout_ms ? KV_MOUNT_SOFT : 0) |
                     (o->subdir[0] ? KV_MOUNT_SUBDIR : 0));
}

/* The predecessor has blocked all signals, so that none is lost or fatal before its handler exists. */
static void take_over(struct process *p)
{
    sigset_t none;
    start_serving(p);
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
}

/* Once the mount is in use, the guard treats this exit as a crash. */
static void on_fatal(void *arg, const char *text)
{
    struct process *p = arg;
    struct mount_ledger *ledger = p->succession->ledger;
    if (!p->serving && !p->succession->word && ledger && ledger->device) {
        ledger->ending = true;
        mount_abort(p->args->config.mount.mountpoint, ledger->device);
    }
    if (p->mount && ledger && ledger->ending) abandon(p);
    report(p, EXIT_FAILED, "%s", text);
}

static void serve(struct process *p)
{
    char host[128] = "?", name[512];
    const char *addrs[RAFT_PEERS_MAX];
    reuse_data_buffers();
    io_prefer_latency();
    p->loop = io_loop_new();
    io_tls_prefer_local(p->loop);
    io_loop_trace(p->loop, &p->log.trace);
    gethostname(host, sizeof host - 1);
    snprintf(name, sizeof name, "%s:%s", host, p->args->config.mount.mountpoint);
    for (unsigned i = 0; i < p->cluster->n; i++) addrs[i] = p->cluster->members[i].addr;
    struct kv_client_config config = {.addrs = addrs,
                                      .naddrs = p->cluster->n,
                                      .name = name,
                                      .mount = !p->succession->word,
                                      .mount_mode = mode_flags(&p->args->config.mount),
                                      .compress = lz4_block_compress,
                                      .seed = io_random(),
                                      .trace = &p->log.trace,
                                      .session_lost = lost,
                                      .owed = owed,
                                      .space_needed = space_needed,
                                      .arg = p};
    gethostname(config.host, sizeof config.host - 1);
    p->client = kv_client_new(io_net(p->loop), io_clock(p->loop), &config);
    if (p->args->config.read_from == READ_FROM_NEAREST) kv_client_read_nearby(p->client, KV_SMALL_READ);
    mount_upkeep_start(&p->upkeep, p->loop, p->client, p->cluster, &p->log.trace);
    p->upkeep.ledger = p->succession->ledger;
    io_on_signal(p->loop, SIGTERM, on_signal, p);
    io_on_signal(p->loop, SIGINT, on_signal, p);
    io_on_signal(p->loop, SIGUSR2, on_give_up, p);
    io_on_signal(p->loop, SIGHUP, on_hangup, p);
    io_on_signal(p->loop, MOUNT_FLUSH_SIGNAL, on_flush_signal, p);
    p->overdue = (struct timer){.fire = on_overdue, .arg = p};
    if (p->succession->word)
        take_over(p);
    else if (p->args->config.nowait)
        start_serving(p);
    else
        probe(p, p->args->config.wait_ms);
    if (!p->code) io_loop_run(p->loop);
    clock_disarm(io_clock(p->loop), &p->overdue);
    stop_watching(p);
    if (p->mount) mount_free(p->mount);
    p->mount = NULL;
    mount_upkeep_stop(&p->upkeep);
    kv_client_free(p->client);
    mount_record_remove(&p->system_record);
    if (p->lost_changes) mount_record_leave_loss(&p->cluster_record);
    mount_record_remove(&p->cluster_record);
    io_loop_free(p->loop);
}

bool mount_hides(const char *point, const char *path)
{
    return strncmp(path, point, strlen(point)) == 0 && path[strlen(point)] == '/';
}

/* A successor that cannot open the file writes to the descriptor that it has inherited. */
static void open_log(struct process *p)
{
    const struct mount_config *config = &p->args->config;
    mount_log_init(&p->log, config->mount.debug ? TRACE_DEBUG : TRACE_INFO);
    if (!config->log) {
        if (!p->args->foreground) mount_log_to_syslog(&p->log, config->mount.mountpoint);
        return;
    }
    int err = mount_log_to_file(&p->log, config->log);
    if (err && !p->succession->word)
        report(p, EXIT_FAILED, "cannot write the log file %s: %s", config->log, err_text(err));
    if (mount_hides(config->mount.mountpoint, p->log.path)) p->log.path[0] = '\0';
}

enum { PIDFILE_WAIT_MS = 3000, PIDFILE_POLL_MS = 20 };

/* The descriptor stays open, and so the file locked, until the process exits. */
static void lock_pidfile(struct process *p, const char *path)
{
    pid_t holder = 0;
    int lock = pidfile_lock(path, &holder);
    /* This mount is going to replace the restarted one, which may still have files to serve. */
    if (lock == QE_BUSY && succession_is_restarted(holder, p->args->config.mount.mountpoint) && unlink(path) == 0)
        lock = pidfile_lock(path, &holder);
    /* umount(8) returns before the process of that mount has ended. */
    for (unsigned waited_ms = 0; lock == QE_BUSY && waited_ms < PIDFILE_WAIT_MS; waited_ms += PIDFILE_POLL_MS) {
        usleep(PIDFILE_POLL_MS * 1000);
        lock = pidfile_lock(path, &holder);
    }
    if (lock >= 0) p->pidfile_fd = lock;
    if (lock == QE_BUSY)
        report(p, EXIT_FAILED, "a mount process with the pid file %s is already running (pid %d)", path, holder);
    else if (lock < 0)
        report(p, EXIT_FAILED, "cannot write the pid file %s: %s", path, err_text(lock));
}

/* A command that looks at the file locks it for a moment. A new mount keeps it, and then replaces this one. */
static void inherit_pidfile(struct process *p, const char *path)
{
    int fd = p->succession->ledger->pidfile_fd;
    bool reachable = !mount_hides(p->args->config.mount.mountpoint, path) && !p->succession->ledger->saved_size;
    for (unsigned i = 0; fd < 0 && reachable && i < PIDFILE_ATTEMPTS; i++) {
        if (i) pause_ms(PIDFILE_RETRY_MS);
        fd = pidfile_lock(path, NULL);
    }
    if (fd >= 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0)
        p->pidfile_fd = fd;
    else
        trace_warn(&p->log.trace, "the pid file %s does not name this process", path);
}

static int run_successor(struct process *p)
{
    p->reported = true;
    open_log(p);
    if (!p->succession->ledger->saved_size && !succession_admit_restart(p->succession, &p->log.trace))
        return EXIT_FAILED;
    if (p->args->pidfile) inherit_pidfile(p, p->args->pidfile);
    serve(p);
    return p->code;
}

/* In the caller's process, this returns only after a failure. */
static int enter_background(const struct mount_args *args)
{
    const char *point = args->config.mount.mountpoint;
    dev_t earlier = mount_device(point);
    int err = daemonize(NULL);
    if (err != -ECHILD)
        return err ? fail(EXIT_FAILED, "cannot start a background process: %s", err_text(err)) : EXIT_OK;
    dev_t device = mount_device(point);
    int state = device && device != earlier ? mount_ask(point, DEAD_MOUNT_MS) : 0;
    if (state == -ENOTCONN || state == -ECONNABORTED) mount_abort(point, device);
    return fail(EXIT_FAILED, "cannot mount at %s; run `quorumfs mount -f` to see the messages of that process", point);
}

static int run_first(struct process *p)
{
    const struct mount_args *args = p->args;
    int code = args->foreground ? EXIT_OK : enter_background(args);
    if (code) return code;
    open_log(p);
    if (!p->code && args->pidfile) lock_pidfile(p, args->pidfile);
    if (p->code) return p->code;
    succession_begin(p->succession, args, p->cluster, p->log.path);
    /* A background process must not keep the filesystem of the caller's directory busy. */
    if (!args->foreground && args->config.mount.mountpoint[0] == '/' && chdir("/") != 0)
        trace_warn(&p->log.trace, "cannot change to the root directory: %s", err_text(-errno));
    serve(p);
    return p->code;
}

int mount_process_run(const struct mount_args *args, const struct cluster *cluster, struct succession *succession)
{
    struct process p = {.args = args, .cluster = cluster, .succession = succession, .pidfile_fd = -1};
    fatal_redirect(on_fatal, &p);
    int code = succession->word ? run_successor(&p) : run_first(&p);
    fatal_redirect(NULL, NULL);
    return code;
}
