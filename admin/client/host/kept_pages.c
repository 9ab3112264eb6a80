/* kept_pages.c - see kept_pages.h. */
#include "admin/client/host/kept_pages.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/client/member_name.h"
#include "admin/client/host/mount_record.h"
#include "admin/client/host/mount_table.h"
#include "admin/client/words.h"
#include "mount/mount.h"
#include "util/fatal.h"
#include "util/text.h"

#define REMEDY    "free space or raise the quota; `quorumfs status` names the files"
#define REFUSAL   "refused data only in its memory, so nothing was stopped; " REMEDY ". With --force, that data is lost"
#define UNCHANGED "refused data only in its memory, so it was left unchanged; " REMEDY

enum { LIST_MS = 20000, PROBE_S = 5, WRITE_BACK_S = 20, RETRY_MS = 2000 };

/* ---- warnings ---- */

static void print_warning(void *unused, const char *text) { fprintf(stderr, "quorumfs: warning: %s\n", text); }

bool kept_pages_warn(struct kv_waiter waiter, const char *copy)
{
    struct buf list = {0};
    int err = kv_kept_list(waiter, slice_str(""), &list);
    if (err)
        fprintf(stderr, "quorumfs: warning: cannot check whether %s lacks data that a mount keeps: %s\n", copy,
                err_text(err));
    kv_kept_explain(buf_slice(&list), copy, print_warning, NULL);
    bool found = list.n > 0;
    buf_free(&list);
    return found;
}

/* ---- the machines of members ---- */

/* The name of a mount is HOST:MOUNTPOINT. */
static bool is_on_host(struct slice mount, const char *host)
{
    size_t length = strlen(host);
    return mount.n > length && mount.p[length] == ':' && memcmp(mount.p, host, length) == 0;
}

/* The cluster knows a machine by the name with which it joined and by the one that its node reports, or not at all. */
static bool may_run_on(const struct cluster_facts *f, uint64_t id, struct slice mount)
{
    char host[IDENTITY_NAME_MAX + 1], own[HOST_NAME_MAX + 1] = "";
    if (!facts_host(f, id, host) || is_on_host(mount, host)) return true;
    gethostname(own, HOST_NAME_MAX);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (n->member.id != id) continue;
        if (n->status.hostname && is_on_host(mount, n->status.hostname)) return true;
        return is_on_host(mount, own) && !address_is_missing(n->member.addr);
    }
    return false;
}

static char *object_to(const struct cluster_facts *f, const uint64_t *ids, size_t count, struct slice mount)
{
    for (size_t i = 0; i < count; i++)
        if (may_run_on(f, ids[i], mount))
            return str_printf("the mount %s keeps refused data only in its memory; " REMEDY, text_show(mount).text);
    return NULL;
}

/* Both reports and marks count, because a new leader has the marks before any report. */
char *kept_pages_objection(const struct cluster *cluster, const struct cluster_facts *f, const uint64_t *ids,
                           size_t count)
{
    check(f->leader >= 0);
    const struct status *leader = &f->nodes[f->leader].status;
    struct cli_client client;
    struct kv_kept_file file;
    struct buf list = {0};
    char *objection = NULL;
    for (size_t i = 0; !objection && i < leader->connected_mounts.n; i++) {
        const struct status_mount *mount = &leader->connected_mounts.v[i];
        if (mount->kept_files) objection = object_to(f, ids, count, slice_str(mount->name));
    }
    if (objection) return objection;
    cli_client_open(&client, cluster, "member");
    kept_pages_write_back(&client, cluster, LIST_MS);
    int err = kv_kept_list(cli_waiter(&client, LIST_MS), slice_str(""), &list);
    cli_client_close(&client);
    if (err) objection = str_printf("the leader has not said whether mounts keep refused data: %s", err_text(err));
    for (struct reader in = reader_of(buf_slice(&list)); !objection && kv_kept_file_next(&in, &file);)
        objection = object_to(f, ids, count, file.mount);
    buf_free(&list);
    return objection;
}

/* ---- the mounts of this machine ---- */

/* Frees the path, and returns the statistics or NULL. */
static void *read_stats(void *point)
{
    char text[XATTR_SIZE_MAX];
    ssize_t length = getxattr(point, MOUNT_STATS_XATTR, text, sizeof text);
    free(point);
    return length < 0 ? NULL : json_loadb(text, (size_t)length, 0, NULL);
}

/* Unlike syncfs(2), this call lets the process exit while the cluster is down. */
static void *write_back(void *point)
{
    getxattr(point, MOUNT_WRITE_BACK_XATTR, NULL, 0);
    free(point);
    return NULL;
}

/* A thread makes the call, because a frozen mount never replies. Returns false if it takes too long. */
static bool call_mount(const char *point, void *(*call)(void *point), time_t seconds, void **result)
{
    pthread_t thread;
    fatal_unless(pthread_create(&thread, NULL, call, str_printf("%s", point)) == 0, "start a thread");
    if (pthread_timedjoin_np(thread, result, &(struct timespec){.tv_sec = time(NULL) + seconds}) == 0) return true;
    pthread_detach(thread);
    return false;
}

static uint64_t kept_bytes_at(const char *point)
{
    void *stats = NULL;
    call_mount(point, read_stats, PROBE_S, &stats);
    uint64_t bytes = (uint64_t)json_number_value(json_object_get(stats, "kept_bytes"));
    json_decref(stats);
    return bytes;
}

static void warn_unconfirmed(struct slice mount)
{
    notice("warning: the mount %s has not confirmed that its mapped files are stored", text_show(mount).text);
}

static uint64_t bytes_after_write_back(const char *point, bool force)
{
    if (!call_mount(point, write_back, force ? PROBE_S : WRITE_BACK_S, NULL)) warn_unconfirmed(slice_str(point));
    uint64_t bytes = force ? 0 : kept_bytes_at(point);
    for (uint64_t before = UINT64_MAX; bytes && bytes < before; bytes = kept_bytes_at(point)) {
        before = bytes;
        pause_ms(RETRY_MS);
    }
    return bytes;
}

int kept_pages_check_mount(const char *point, bool force)
{
    uint64_t bytes = bytes_after_write_back(point, force);
    return bytes ? fail(EXIT_FAILED, "the mount %s keeps %s of " REFUSAL, point, sized(bytes).text) : EXIT_OK;
}

static pid_t find_keeper(const char *dir)
{
    char records[PATH_MAX] = MOUNT_RECORDS_SYSTEM;
    if (strcmp(dir, MACHINE_SYSTEM_DIR) != 0) snprintf(records, sizeof records, "%s/" MOUNT_RECORDS_CLUSTER, dir);
    if (!mount_record_find_keeper(records)) return 0;
    pause_ms(RETRY_MS);
    return mount_record_find_keeper(records);
}

int kept_pages_check_unmounted(const char *dir, bool force)
{
    pid_t pid = force ? 0 : find_keeper(dir);
    return pid ? fail(EXIT_FAILED, "the unmounted process %d keeps " REFUSAL, pid) : EXIT_OK;
}

int kept_pages_check_remount(const char *dir, const char *point)
{
    uint64_t bytes = point ? bytes_after_write_back(point, false) : 0;
    if (bytes) return fail(EXIT_FAILED, "the mount %s keeps %s of " UNCHANGED, point, sized(bytes).text);
    pid_t pid = find_keeper(dir);
    return pid ? fail(EXIT_FAILED, "the unmounted process %d keeps " UNCHANGED, pid) : EXIT_OK;
}

struct local_check {
    struct cluster cluster;
    bool force;
    int code;
};

static void check_mount(void *local_check, const struct mount_entry *mount)
{
    struct local_check *c = local_check;
    struct cluster source;
    if (c->code || mount->bound[0] || cluster_read(mount->source, &source)) return;
    bool has_dirs = source.dir[0] && c->cluster.dir[0];
    if (has_dirs ? strcmp(source.dir, c->cluster.dir) == 0 : machine_shares_address(&source, &c->cluster))
        c->code = kept_pages_check_mount(mount->point, c->force);
}

/* Without its directory, the cluster also matches the mounts of other members on this machine. */
static void write_back_locally(const struct cluster *cluster)
{
    struct local_check c = {.cluster = *cluster, .force = true};
    c.cluster.dir[0] = 0;
    mount_table_each(check_mount, &c);
}

void kept_pages_write_back(struct cli_client *client, const struct cluster *cluster, uint64_t timeout_ms)
{
    const struct kv_op op = {.code = KV_KEPT_LIST, .ino = KV_KEPT_DIRTY};
    struct kv_kept_file dirty;
    struct buf list = {0};
    if (cli_identity_volume()[0]) {
        write_back_locally(cluster);
        return;
    }
    int err = cli_call(client, &op, timeout_ms, &(struct kv_reply){0}, &list);
    if (err) notice("warning: the mounts have not confirmed that their mapped files are stored: %s", err_text(err));
    for (struct reader in = reader_of(buf_slice(&list)); kv_kept_file_next(&in, &dirty);) warn_unconfirmed(dirty.mount);
    buf_free(&list);
}

int kept_pages_check_machine(const char *dir, bool force)
{
    struct local_check c = {.force = force, .code = kept_pages_check_unmounted(dir, force)};
    if (cluster_load(dir, &c.cluster) == 0) mount_table_each(check_mount, &c);
    return c.code;
}
