/* upgrade.c - brings a mount to a point where another program can continue it without a call failing.
 *
 *   PREPARING  Service is normal, while the write-back backlog is committed and the kernel's names time out.
 *   EMPTYING   The cache gives up its leases. Requests go to the cluster.
 *   PAUSED     No request is read, and those in progress end. A pause that takes too long is tried again later.
 *
 * Lock waiters never end, and neither does the request for the upgrade. They stay pending in the kernel, and the
 * successor gets copies of them. */
#include "mount/kernel/flush.h"
#include "mount/kernel/sweep.h"
#include "mount/state.h"
#include "util/fatal.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <unistd.h>

#define PAUSE_NS   (1000 * NS_PER_MS)
#define SERVICE_NS (500 * NS_PER_MS) /* between two pauses */

void mount__upgrade_keep(struct request *r)
{
    const struct fuse_in_header *header = r->m->in.mem;
    buf_append(&r->data, header, header->len);
}

/* ---- the request ---- */

static void reply(struct request *r, char outcome, const char *message)
{
    char text[MOUNT_UPGRADE_REPLY_MAX];
    snprintf(text, sizeof text, "%c%s", outcome, message);
    mount__reply_xattr(r, slice_str(text));
}

static void on_cancel(struct request *r, const struct kv_reply *result)
{
    r->m->upgrade.request = NULL;
    mount__reply_err(r, result->status);
}

void mount__upgrade_request(struct request *r)
{
    struct mount *m = r->m;
    uid_t caller = fuse_req_ctx(r->req)->uid;
    r->timing.operation = NULL;
    if (!m->program || r->size < MOUNT_UPGRADE_REPLY_MAX) return mount__reply_err(r, -ENODATA);
    if (m->upgrade.replaying) return reply(r, '+', m->program);
    if (caller != 0 && caller != getuid()) return reply(r, '-', "only root and the owner of the mount can upgrade it");
    if (m->upgrade.request || m->upgrade.phase) return reply(r, '-', "another upgrade is in progress");
    mount__upgrade_keep(r);
    r->phase = REQUEST_PARKED;
    r->must_complete = true;
    r->finish = on_cancel;
    m->upgrade.request = r;
}

bool mount_upgrade_requested(const struct mount *m) { return m->upgrade.request != NULL; }

/* ---- becoming idle ---- */

/* A notification can wait for a request that has not been read yet. */
bool mount_paused(const struct mount *m) { return m->upgrade.phase == UPGRADE_PAUSED && m->notifier.under == 0; }

/* The kernel would not repeat an INTERRUPT for the successor. */
static bool can_pass_on(const struct request *r)
{
    bool waits_for_lock = r->call.op.code == KV_LOCK && r->interrupted && r->data.n;
    return r == r->m->upgrade.request || (waits_for_lock && !fuse_req_interrupted(r->req));
}

static const char *find_obstacle(struct mount *m)
{
    if (m->notifier.under || !mount__sweeps_are_idle(m)) return "the kernel is still busy with mapped files";
    list_for_each(l, &m->active)
    {
        if (!can_pass_on(container_of(l, struct request, link))) return "calls are waiting for the cluster";
    }
    if (!kept_is_idle(m->kept)) return "kept pages are being sent again";
    if (!kv_locks_quiet(m->locks.client)) return "lock requests are waiting for the cluster";
    if (m->owed.running || !kv_client_position(m->client, &m->ledger.head->position))
        return "the mount is waiting for the cluster";
    return NULL;
}

const char *mount_upgrade_step(struct mount *m)
{
    static const char uncommitted[] = "changes are waiting to be committed";
    struct upgrade *u = &m->upgrade;
    uint64_t now = clock_now(m->clock);
    if (u->phase == UPGRADE_NONE) {
        u->phase = UPGRADE_PREPARING;
        u->change = cache_last_change(m->cache);
    }
    if (u->phase == UPGRADE_PREPARING) {
        if (!cache_prepare_pause(m->cache, u->change)) return uncommitted;
        u->phase = UPGRADE_EMPTYING;
        kept_pause(m->kept, true);
    }
    bool empty = cache_pause(m->cache);
    if (u->phase == UPGRADE_EMPTYING && empty && now >= u->until) {
        u->phase = UPGRADE_PAUSED;
        u->until = now + PAUSE_NS;
    } else if (u->phase == UPGRADE_PAUSED && now >= u->until) {
        u->phase = UPGRADE_EMPTYING;
        u->until = now + SERVICE_NS;
    }
    const char *obstacle = empty ? find_obstacle(m) : uncommitted;
    return obstacle || u->phase == UPGRADE_PAUSED ? obstacle : "the cluster responds too slowly";
}

/* ---- passing on ---- */

static void set_inherited(const struct mount *m, bool inherited)
{
    const int fds[] = {m->ledger.fd, fuse_session_fd(m->se), m->notifier.guard.loop_alive[1]};
    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++) fcntl(fds[i], F_SETFD, inherited ? 0 : FD_CLOEXEC);
    mount__guard_entrust(&m->notifier.guard, inherited ? -1 : fuse_session_fd(m->se));
}

int mount_upgrade_save(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    struct buf saved = {0};
    check(mount_paused(m) && !find_obstacle(m));
    mount__state_save(m, &saved);
    list_for_each(l, &m->active) put_slice32(&saved, buf_slice(&container_of(l, struct request, link)->data));
    errno = ENOMEM; /* for a short write */
    int err = pwrite(m->ledger.fd, saved.p, saved.n, mount__ledger_end(&m->ledger)) == (ssize_t)saved.n ? 0 : -errno;
    head->nodes_incomplete = m->nodes.incomplete;
    head->saved_size = saved.n;
    head->device_fd = fuse_session_fd(m->se);
    head->guard_fd = m->notifier.guard.loop_alive[1];
    set_inherited(m, true);
    buf_free(&saved);
    return err;
}

void mount_upgrade_abandon(struct mount *m, const char *reason)
{
    struct request *r = m->upgrade.request;
    m->upgrade = (struct upgrade){0};
    m->ledger.head->saved_size = 0;
    fatal_unless(ftruncate(m->ledger.fd, mount__ledger_end(&m->ledger)) == 0, "resize the mount's memory file");
    set_inherited(m, false);
    cache_unpause(m->cache);
    kept_pause(m->kept, false);
    if (r) reply(r, '-', reason);
}
