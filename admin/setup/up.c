/* up.c - `quorumfs up`: a local cluster in one directory.
 *
 *   DIR/cluster       the members (cluster.c)         DIR/n1 ..      data directories (each with a locked pid file
 * `lock`) DIR/n1.sock ..    where they listen               DIR/log/       what the processes print DIR/mnt the mount
 * DIR/mnt.pid    locked by the mount process       DIR/new        until the cluster has had its first leader
 *
 * `up` starts what does not run, so it also continues after `down`, a crash or a power cut; `down` stops what these
 * locks name and nothing else. */
#include "admin/setup/up.h"
#include "admin/client/compression.h"
#include "admin/client/identities/identity.h"
#include "admin/monitor/monitor.h"
#include "admin/client/host/mount_record.h"
#include "admin/monitor/table.h"
#include "admin/client/host/machine.h"
#include "admin/setup/setup.h"
#include "mount/mount.h"
#include "base/format.h"
#include "admin/client/files.h"
#include "admin/setup/starter.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "admin/client/words.h"
#include "util/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/subprocess.h"

#define ASK_MOUNT_MS 15000u /* the nodes have answered already */
#define OWN_TOP_MS 15000u

static int make_dir(const char *path)
{
    if (mkdir(path, 0755) == 0 || errno == EEXIST) return 0;
    return fail(EXIT_FAILED, "cannot create the directory %s: %s", path, err_text(-errno));
}

/* As long as this file is there the cluster may be formed (quorumfs node --new). Later empty nodes look for it first. */
static void new_path(const char *dir, char path[4200]) { snprintf(path, 4200, "%s/new", dir); }

static int write_cluster(const char *dir, uint64_t nodes)
{
    char path[4200];
    new_path(dir, path);
    int new = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (new < 0) return fail(EXIT_FAILED, "cannot write %s: %s", path, err_text(-errno));
    close(new);
    snprintf(path, sizeof path, "%s/cluster", dir);
    struct buf text = {0};
    buf_printf(&text, "quorumfs cluster 1\n");
    for (unsigned long long i = 1; i <= nodes; i++) buf_printf(&text, "%llu unix:n%llu.sock\n", i, i);
    int code = files_write(path, buf_slice(&text), 0644);
    buf_free(&text);
    return code;
}

int up_lock(const char *dir)
{
    char path[UP_PATH_MAX];
    pid_t holder = 0;
    snprintf(path, sizeof path, "%s/up.pid", dir);
    int lock = pidfile_lock(path, &holder);
    if (lock == QE_BUSY) return fail(lock, "another `quorumfs up` or `down` (pid %d) is working in %s", (int)holder, dir);
    return lock < 0 ? fail(lock, "cannot write %s: %s", path, err_text(lock)) : lock;
}

/* What its owner cannot stop or read any more would be left behind. */
static int check_owner(const char *dir)
{
    char path[4200];
    struct stat st;
    snprintf(path, sizeof path, "%s/cluster", dir);
    if (stat(path, &st) || st.st_uid == geteuid()) return 0;
    return fail(EXIT_FAILED, "the cluster in %s belongs to user %u: run this as that user, or change its owner with chown -R", dir,
                (unsigned)st.st_uid);
}

/* The lock comes first: two that find no cluster at the same moment would write two. The process' end gives it back. */
static int prepare(struct up_args *a, char *dir, int *lock, struct cluster *cluster)
{
    int code = make_dir(a->dir);
    if (code) return code;
    if (!realpath(a->dir, dir)) return fail(EXIT_FAILED, "%s: %s", a->dir, err_text(-errno));
    code = check_owner(dir);
    if (code) return code;
    if (strchr(dir, ',')) return fail(EXIT_USAGE, "%s: the path must not contain a comma; choose another directory", dir);
    *lock = up_lock(dir);
    if (*lock < 0) return EXIT_FAILED;
    int err = cluster_load(dir, cluster);
    if (err == -ENOENT) {
        code = write_cluster(dir, a->nodes ? a->nodes : 3);
        if (code) return code;
        err = cluster_load(dir, cluster);
    }
    if (err && strlen(dir) + sizeof "unix:/n9.sock" > ADDR_MAX)
        return fail(EXIT_USAGE, "%s: the path is too long for a unix socket; choose a shorter one", dir);
    if (err) return fail(EXIT_FAILED, "%s/cluster is damaged (%s)", dir, err_text(err));
    if (a->nodes && a->nodes != cluster->n)
        return fail(EXIT_USAGE,
                    "the cluster in %s has %s, not %llu: omit --nodes or choose another directory", dir,
                    counted(cluster->n, "node", "nodes").text, (unsigned long long)a->nodes);
    static const char *const subs[] = {"log", "mnt"};
    for (size_t i = 0; i < 2; i++) {
        char path[4200];
        snprintf(path, sizeof path, "%s/%s", dir, subs[i]);
        if (mount_is_at(path)) continue;
        bare_point_release(path, BARE_DELETABLE);
        code = make_dir(path);
        if (code) return code;
    }
    return 0;
}

/* The nodes of the directory. Their starters run on the client's loop. */
struct nodes {
    const struct cluster *cluster;
    struct cli_client client;
    struct starter starters[RAFT_PEERS_MAX];
    struct buf members;
};

static void nodes_open(struct nodes *n, const struct cluster *cluster)
{
    char path[4200];
    *n = (struct nodes){.cluster = cluster};
    cli_client_open(&n->client, cluster, "up");
    n->client.polling = true;
    new_path(cluster->dir, path);
    for (unsigned i = 0; i < cluster->n; i++)
        buf_printf(&n->members, "%s%llu=%s", i ? "," : "", (unsigned long long)cluster->members[i].id, cluster->members[i].addr);
    for (unsigned i = 0; i < cluster->n; i++)
        n->starters[i] = (struct starter){.dir = cluster->dir, .id = cluster->members[i].id, .listen = cluster->members[i].addr,
                                          .members = (char *)n->members.p, .forms = access(path, F_OK) == 0};
}

static int start_missing(struct nodes *n)
{
    int code = EXIT_OK;
    for (unsigned i = 0; !code && i < n->cluster->n; i++) code = starter_poll(n->client.loop, &n->starters[i]);
    return code;
}

/* The cluster works; do the other nodes, too? Each that we started has to; one that ran before and is silent (frozen, or
 * its disk hangs) is only told of. */
static int wait_for_nodes(struct nodes *n)
{
    const struct cluster *cluster = n->cluster;
    int code = EXIT_OK;
    for (unsigned i = 0; i < cluster->n; i++) n->starters[i].forms = false;
    for (unsigned i = 0; i < cluster->n && !code; i++) {
        struct buf text = {0};
        bool answers = false;
        for (int tries = 0; !code && tries < (n->starters[i].started ? 200 : 3); tries++) {
            answers = cli_node_status(n->client.loop, cluster->members[i].addr, 1000, &text) == 0;
            if (answers) break;
            code = start_missing(n);
            pause_ms(50);
        }
        if (!code && !answers)
            fail(EXIT_FAILED, "node %llu runs but does not answer; its log is in %s/log",
                 (unsigned long long)cluster->members[i].id, cluster->dir);
        buf_free(&text);
    }
    return code;
}

/* Voters or not: an emptied node that is alone in its list is no member of anything. */
static bool all_unformed(const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (!f->nodes[i].answered || f->nodes[i].status.decoded.standing != STATUS_UNFORMED) return false;
    return true;
}

/* Nothing served in time: says whether nobody leads or who leads does not answer, and what each node says of itself. */
static int tell_unserved(const char *dir, const struct cluster *cluster, uint64_t wait_ms, int err)
{
    unsigned long long s = (unsigned long long)(wait_ms / 1000);
    struct cluster_facts f;
    struct io_loop *loop = io_loop_new();
    facts_ask(loop, cluster, &f);
    io_loop_free(loop);
    if (f.leader >= 0)
        fail(EXIT_UNREACHABLE,
             "node %llu is the leader but did not reply within %llu s (%s); the logs are in %s/log (--wait allows more time)",
             (unsigned long long)f.nodes[f.leader].member.id, s, err_text(err), dir);
    else
        fail(EXIT_UNREACHABLE,
             "the nodes have elected no leader within %llu s; their logs are in %s/log (--wait allows more time)", s, dir);
    status_table(stderr, &f);
    if (all_unformed(&f))
        fail(EXIT_UNREACHABLE,
             "no node has any data. If the cluster never held any, run: quorumfs down --dir %s, touch %s/new, and run this again",
             text_word(dir).text, text_word(dir).text);
    facts_free(&f);
    return EXIT_UNREACHABLE;
}

/* Waits until the cluster has a leader that answers; fails early when a process that we started has ended. A node that
 * was killed a moment ago may hold its lock until its last write is through, so more may be missing than at first. */
static int wait_for_leader(struct nodes *n, uint64_t wait_ms)
{
    struct clock *clock = io_clock(n->client.loop);
    uint64_t end = clock_now(clock) + wait_ms * NS_PER_MS;
    int code = start_missing(n);
    while (!code) {
        struct kv_op op = {.code = KV_GETATTR, .ino = FS_ROOT_INO};
        int err = cli_call(&n->client, &op, 500, NULL, NULL);
        if (err >= 0) break;
        if (err != -ETIMEDOUT) pause_ms(50);
        code = start_missing(n);
        if (!code && clock_now(clock) >= end) code = tell_unserved(n->cluster->dir, n->cluster, wait_ms, err);
    }
    return code;
}

/* A new cluster's top directory is root's, and mounts heed access rights: without this, who runs `up` as an ordinary user
 * could write nothing. Only he reaches the nodes, so it is his. */
void up_own_root(const struct cluster *cluster)
{
    struct cli_client c;
    struct kv_reply top = {0};
    struct kv_op op = {.code = KV_GETATTR, .ino = FS_ROOT_INO};
    cli_client_open(&c, cluster, "up");
    c.polling = true;
    int err = cli_call(&c, &op, OWN_TOP_MS, &top, NULL);
    if (err >= 0 && top.attr.uid == 0) {
        op = (struct kv_op){.code = KV_SETATTR, .ino = FS_ROOT_INO, .flags = FS_SET_UID | FS_SET_GID, .uid = geteuid(),
                            .gid = getegid()};
        err = cli_call(&c, &op, OWN_TOP_MS, NULL, NULL);
    }
    cli_client_close(&c);
    if (err < 0) fail(EXIT_FAILED, "cannot make you the owner of the root directory: %s", err_text(err));
}

/* The mode of a running mount cannot change. */
static int require_writeback(const char *dir, const char *point)
{
    char records[UP_PATH_MAX];
    snprintf(records, sizeof records, "%s/" MOUNT_RECORDS_CLUSTER, dir);
    char *options = mount_record_read(records, mount_device(point));
    bool writeback = options && strstr(options, "\nwriteback 1\n");
    free(options);
    return writeback ? EXIT_OK : fail(EXIT_FAILED, "%s is already mounted without --writeback; unmount it first", point);
}

int up_start_mount(const char *dir, const char *point, const struct up_mount *a)
{
    char log[4200], pid[4200];
    snprintf(log, sizeof log, "%s/log/mnt.log", dir);
    snprintf(pid, sizeof pid, "%s/mnt.pid", dir);
    pid_t holder = pidfile_holder(pid);
    int err = !holder || !mount_is_at(point) ? -ENOTCONN : a->nowait ? 0 : mount_ask(point, ASK_MOUNT_MS);
    if (!err) return a->writeback ? require_writeback(dir, point) : EXIT_OK;
    if (err == -ETIMEDOUT)
        return fail(EXIT_FAILED, "the mount process (pid %d) of %s does not answer: stop it (kill -9 %d) and run this again",
                    (int)holder, point, (int)holder);
    if (err != -ENOTCONN && err != -ECONNABORTED) return fail(EXIT_FAILED, "the mount at %s: %s", point, err_text(err));
    if (up_stop_mount(pid, a->wait_ms, false, UP_UNSENT_REMEDY)) return EXIT_FAILED; /* it is unmounted, or dying */
    const char *const argv[] = {self_path(), "mount", "--log", log, "--pidfile", pid, "-o", a->writeback ? "writeback" : "rw",
                                "-o", a->nowait ? "nowait,quickstat" : "fg", "-o", a->options && a->options[0] ? a->options : "defaults",
                                dir, point, NULL};
    const int status = subprocess_run(argv, NULL);
    if (status < 0) return fail(EXIT_FAILED, "cannot start a process: %s", err_text(status));
    if (status > SUBPROCESS_SIGNAL) return fail(EXIT_FAILED, "the mount process died; see %s", log);
    return status;
}

static int now_formed(const char *dir)
{
    char path[4200];
    new_path(dir, path);
    if (unlink(path)) return errno == ENOENT ? EXIT_OK : fail(EXIT_FAILED, "cannot remove %s: %s", path, err_text(-errno));
    int err = file_sync_directory(dir);
    return err ? fail(EXIT_FAILED, "cannot sync %s: %s", dir, err_text(err)) : EXIT_OK;
}

/* Replaces a running HTTP process, whose address may be another one. */
static int start_http(const char *addr, const struct cluster *cluster)
{
    char pid[UP_PATH_MAX], log[UP_PATH_MAX];
    snprintf(pid, sizeof pid, "%s/http.pid", cluster->dir);
    snprintf(log, sizeof log, "%s/log/http.log", cluster->dir);
    int code = up_stop_http(cluster->dir);
    return code ? code : monitor_spawn(addr, cluster, pid, log);
}

static int up_machine(const struct up_args *a)
{
    if (a->nodes) return usage_error("up", "--nodes does not apply to a directory made by `init` or `join`");
    int lock = up_lock(a->dir);
    if (lock < 0) return EXIT_FAILED;
    int code = setup_up(a->dir, &(struct setup_up){a->http, a->wait_ms, a->no_mount, a->writeback});
    close(lock);
    return code || !a->compression ? code : compression_enable("up", a->dir);
}

int up_run(const struct up_args *args)
{
    struct up_args a = *args;
    struct cluster cluster;
    char dir[4096];
    struct nodes nodes;
    if (machine_exists(a.dir)) return up_machine(&a);
    int lock = -1, code = prepare(&a, dir, &lock, &cluster);
    if (!code && a.http) code = start_http(a.http, &cluster);
    if (code) return code;
    nodes_open(&nodes, &cluster);
    code = wait_for_leader(&nodes, a.wait_ms);
    if (!code) code = now_formed(dir);
    if (!code) code = wait_for_nodes(&nodes);
    cli_client_close(&nodes.client);
    buf_free(&nodes.members);
    if (!code && geteuid() != 0) up_own_root(&cluster);
    if (!code && a.compression) code = compression_enable("up", dir);
    if (!code && !a.no_mount) {
        code = up_start_mount(dir, machine_path(dir, "mnt").text, &(struct up_mount){a.writeback, .wait_ms = a.wait_ms});
        if (code) notice("the cluster keeps running; repeat the command, or stop it with `quorumfs down` and the same --dir");
    }
    close(lock);
    if (code) return code;
    unsigned now = 0;
    for (unsigned i = 0; i < cluster.n; i++) now += nodes.starters[i].started;
    printf("%s running (%u%s started now)", counted(cluster.n, "node is", "nodes are").text, now, cluster.n > 1 ? " of them" : "");
    if (!a.no_mount) printf("; mounted at %s/mnt", dir);
    if (a.http) printf("; status page at http://%s/", a.http);
    printf("\n");
    return EXIT_OK;
}
