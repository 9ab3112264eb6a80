/* replies.c - gives the last known reply to a query once the cluster is silent. See mount/quickstat.h. */
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kv/promise.h"
#include "mount/caller/system_call.h"
#include "mount/proc_status.h"
#include "mount/quickstat/state.h"

/* ---- the cluster's silence ---- */

static void on_probed(struct kv_call *call, const struct kv_reply *reply)
{
    struct quickstat *q = call->arg;
    q->silence = (struct silence){0};
}

uint64_t mount_silence(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    if (!m->ledger.head->quickstat) return 0;
    if (q->silence.probing) {
        silence__sample(&q->silence, kv_client_traffic(m->client), clock_now(m->clock));
        return q->silence.length;
    }
    q->probe = (struct kv_call){.op = quickstat__op_of(m, ROOT_STATFS), .done = on_probed, .arg = q};
    kv_call(m->client, &q->probe);
    q->silence = silence__begin(kv_client_traffic(m->client), clock_now(m->clock));
    return 0;
}

/* ---- the replies ---- */

static pid_t caller_of(const struct request *r) { return fuse_req_ctx(r->req)->pid; }

static bool controls_mount(const struct request *r)
{
    uid_t caller = fuse_req_ctx(r->req)->uid;
    return caller == 0 || caller == getuid();
}

/* The doubt makes the next real reply wait until the kernel has replaced these permissions. */
static void send_attributes(struct request *r)
{
    permissions__seen(&r->m->nodes.root, &r->attr);
    permissions__doubt(&r->m->nodes.root);
    mount__reply_attr(r, &r->attr, 0);
}

static void send_statfs(struct request *r, struct slice known)
{
    struct kv_statfs space;
    if (known.n == 0 || kv_statfs_decode(known, &space) != 0) space = (struct kv_statfs){0};
    mount__reply_statfs(r, &space);
}

/* The invalidation keeps the kernel from caching an ACL. */
static void send_xattr(struct request *r, struct slice known)
{
    mount__order_invalidate(r->m, r->call.op.ino);
    if (known.n == 0) return mount__reply_err(r, -ENODATA);
    mount__reply_xattr(r, known);
}

/* The kernel would refuse open(O_CREAT) by the made-up mode of an unknown root. This ACL leaves the decision to
 * mount__recheck(). */
static void send_open_acl(struct request *r)
{
    static const uint16_t tags[] = {ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER};
    struct buf *acl = &r->m->scratch;
    buf_clear(acl);
    put_u32(acl, POSIX_ACL_XATTR_VERSION);
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++) {
        put_u16(acl, tags[i]);
        put_u16(acl, ACL_READ | ACL_WRITE | ACL_EXECUTE);
        put_u32(acl, (uint32_t)ACL_UNDEFINED_ID);
    }
    send_xattr(r, buf_slice(acl));
}

static void finish_interrupted(struct request *r, const struct kv_reply *reply) { mount__reply_err(r, reply->status); }

static void send_last_known(struct request *r, const struct kv_reply *cancelled)
{
    const struct last_known *known = &r->m->quickstat->known;
    enum root_query query = quickstat__query_of(&r->call.op);
    check(query < ROOT_QUERIES);
    if (query == ROOT_STATFS) return send_statfs(r, buf_slice(&known->data[query]));
    if (query == ROOT_XATTRS) return mount__reply_xattr_names(r, buf_slice(&known->data[query]));
    if (query == ROOT_ACL && !known->has_attr && quickstat__find_unchecked(r->req, r->call.op.ino)->is_hidden)
        return send_open_acl(r);
    if (query != ROOT_ATTR) return send_xattr(r, buf_slice(&known->data[query]));
    r->attr = known->attr;
    r->finish = finish_interrupted;
    mount__names_admit(r, send_attributes);
}

/* The invalidation makes the kernel pass the attributes on without installing them. */
static void send_bound_attributes(struct request *r)
{
    mount__order_invalidate(r->m, r->quickstat.id);
    mount__reply_attr(r, &r->attr, 0);
}

/* A bound directory has the attributes in r->attr, the root's space and no extended attributes. */
static void send_bound(struct request *r, const struct kv_reply *cancelled)
{
    enum root_query query = quickstat__query_of(&r->call.op);
    if (query == ROOT_STATFS) return send_last_known(r, cancelled);
    if (query == ROOT_XATTRS) return mount__reply_xattr_names(r, slice_str(""));
    if (query != ROOT_ATTR) return send_xattr(r, slice_str(""));
    r->finish = finish_interrupted;
    mount__names_admit(r, send_bound_attributes);
}

/* ---- waiting ---- */

static bool is_root(const struct mount *m, uint64_t id) { return id == FUSE_ROOT_ID || id == m->root.ino; }

/* Without the ACL of a bound directory, the kernel could refuse a user whom that ACL admits. */
static bool needs_unknown_acl(const struct request *r)
{
    const struct node *n = mount__node_find(r->m, r->quickstat.id);
    if (quickstat__query_of(&r->call.op) != ROOT_ACL || fuse_req_ctx(r->req)->uid == 0) return false;
    return !n || !n->attr.ino || n->attr.has_xattr;
}

/* The mount's own threads and the NFS server pass replies on as current. A thread outside the mount's PID namespace
 * cannot be recognized when it returns. */
static bool needs_real_reply(const struct request *r)
{
    struct proc_status status;
    if (!caller_of(r) || mount__export_from_nfs(r)) return true;
    return proc_status(caller_of(r), &status) && status.process == getpid();
}

static void poll_request(struct timer *timer)
{
    struct request *r = timer->arg;
    struct mount *m = r->m;
    if (mount_silence(m) < SILENCE_ABSENT_NS || r->phase == REQUEST_NOTICE)
        return clock_arm(m->clock, timer, clock_now(m->clock) + SILENCE_POLL_NS);
    struct fs_attr attr = {0};
    bool at_root = is_root(m, r->quickstat.id);
    int err = at_root ? 0 : quickstat__find_bound(m, r->quickstat.id, &attr);
    if (err == -EAGAIN) return clock_arm(m->clock, timer, clock_now(m->clock) + SILENCE_POLL_NS);
    if (err || (!at_root && needs_unknown_acl(r))) return;
    if (quickstat__query_of(&r->call.op) != ROOT_STATFS) {
        struct system_call call;
        if (needs_real_reply(r)) return;
        err = mount__system_call(m, caller_of(r), &call);
        if (err == -EAGAIN) return clock_arm(m->clock, timer, clock_now(m->clock) + CALLER_POLL_NS);
        if (err ? !controls_mount(r) : !system_call__examines(&call)) return;
        struct unchecked_thread *t = quickstat__mark_unchecked(r->req, r->call.op.ino);
        t->is_hidden = err != 0;
        t->asks_again = !err && !system_call__opens_path(&call);
    }
    r->attr = attr;
    r->finish = at_root ? send_last_known : send_bound;
    r->ordering.awaits_check = false; /* The check continues without this request. */
    clock_disarm(m->clock, &r->delay.timer);
    mount__cancel(r);
}

static bool take_repetition(const struct request *r, uint64_t id)
{
    struct unchecked_thread *t = quickstat__find_unchecked(r->req, id);
    if (!t || !t->repeats_path) return false;
    t->repeats_path = false;
    return true;
}

static bool may_be_directory(const struct mount *m, uint64_t id)
{
    const struct node *n = mount__node_find(m, id);
    return !n || !n->attr.ino || S_ISDIR(n->attr.mode);
}

void mount__quickstat_send(struct request *r, uint64_t id)
{
    struct mount *m = r->m;
    int refusal = quickstat__take_refusal(r->req, id);
    if (refusal) return mount__reply_err(r, refusal);
    if (m->ledger.head->quickstat && may_be_directory(m, id) && quickstat__query_of(&r->call.op) != ROOT_QUERIES &&
        !take_repetition(r, id)) {
        r->quickstat.id = id;
        r->quickstat.timer = (struct timer){.fire = poll_request, .arg = r};
        clock_arm(m->clock, &r->quickstat.timer,
                  m->quickstat->silence.probing ? 0 : clock_now(m->clock) + SILENCE_POLL_NS);
    }
    mount__send(r);
}

/* ---- lifetime ---- */

static void set_option(struct request *r, bool on)
{
    if (!controls_mount(r)) return mount__reply_err(r, -EPERM);
    r->m->ledger.head->quickstat = on;
    mount__last_known_fetch(r->m);
    mount__reply_xattr(r, slice_str(""));
}

void mount__quickstat_enable(struct request *r) { set_option(r, true); }

void mount__quickstat_disable(struct request *r) { set_option(r, false); }

void mount__quickstat_init(struct mount *m)
{
    m->quickstat = xcalloc(1, sizeof *m->quickstat);
    list_init(&m->quickstat->unchecked);
    quickstat__known_init(m);
}

void mount__quickstat_stop(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    if (q->silence.probing) kv_cancel(m->client, &q->probe);
    if (q->known.calling) mount__call_cancel(m, &q->known.call);
    clock_disarm(m->clock, &q->known.timer);
    clock_disarm(m->clock, &q->unchecked_poll);
}

void mount__quickstat_free(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    list_for_each_safe(link, next, &q->unchecked) free(container_of(link, struct unchecked_thread, link));
    for (enum root_query i = 0; i < ROOT_QUERIES; i++) buf_free(&q->known.data[i]);
    buf_free(&q->bound.attrs);
    free(q);
}
