/* entry_sessions.c - creates, renews and ends the sessions that lock entries. See kv/proto/entry_sessions.h.
 *
 * Sessions are rows of the volume. The store's own sessions would end with their gateway. Files would need leases,
 * and a restore would revive them. Clients find due sessions and end them with an ordinary change, which waits for
 * leases like any other.
 *
 * A file that its session would delete is marked, and counts as absent without a hold. A restore or a promotion
 * would otherwise leave a leader key that never expires. */
#include "kv/store/entries/entries.h"
#include "kv/store/entries/entry_locks.h"

static bool is_due(const struct kv__entry_session *s, uint64_t now)
{
    return now > s->renewed + (s->is.ttl_ns ? 2 * s->is.ttl_ns : KV_UNTIMED_LIFE_NS);
}

static bool depends_on_node(const struct kv__entry_session *s, const struct kv_entry_session *request)
{
    return !s->is.ttl_ns && slice_eq(s->is.node, request->node) && s->is.machine == request->machine;
}

static int begin(const struct kv__store *st, const struct kv_op *op, struct kv__entries *v,
                 struct kv_entry_session *request)
{
    struct reader in = reader_of(op->data);
    if (!kv_entry_session_next(&in, request) || !reader_done(&in)) return -EINVAL;
    return kv__entries_begin(st, op, v);
}

int kv__entry_sessions_read(const struct kv__store *st, const struct kv_op *op, uint64_t now, struct kv__result *res)
{
    struct kv__entries v;
    struct kv_entry_session request;
    struct kv__entry_session s = {0};
    uint32_t action = kv_sessions_action_of(LEVEL_NEWEST, op);
    if (action == KV_SESSIONS_LOCKS) return kv__entry_locks_list(&st->fs, op, res);
    int err = action < KV_SESSIONS_INFO || action > KV_SESSIONS_DUE ? -EINVAL : begin(st, op, &v, &request);
    if (err) return err;
    if (action == KV_SESSIONS_INFO && kv__entry_session_load(&v, request.id, &s))
        kv_entry_session_encode(&s.is, &res->data);
    while (action != KV_SESSIONS_INFO && kv__entry_session_next(&v, &s)) {
        if (action == KV_SESSIONS_LIST || is_due(&s, now)) kv_entry_session_encode(&s.is, &res->data);
        if (action == KV_SESSIONS_DUE && depends_on_node(&s, &request) && now > s.renewed + KV_UNTIMED_RENEW_NS)
            res->reply.off = KV_DUE_RENEW_NODE;
    }
    if (action == KV_SESSIONS_DUE && kv__entry_locks_need_maintenance(&v)) res->reply.off = KV_DUE_RENEW_NODE;
    if (op->mode & KV_SESSIONS_EXTENDED && kv__entry_root_is_public(v.fs, v.volume)) res->reply.off |= KV_DUE_PUBLIC;
    res->reply.data = buf_slice(&res->data);
    return 0;
}

/* ---- changes ---- */

static int create(struct kv__store *st, const struct kv__entries *v, const struct kv_entry_session *request)
{
    struct kv__entry_session s;
    unsigned count = 0;
    if (!kv_uuid_is_set(request->id)) return -EINVAL;
    if (kv__entry_session_load(v, request->id, &s)) return -EEXIST;
    for (s = (struct kv__entry_session){0}; kv__entry_session_next(v, &s);) count++;
    if (count >= KV_ENTRY_SESSIONS_MAX) return -EMLINK;
    s = (struct kv__entry_session){.is = *request, .renewed = st->cluster};
    s.is.create_index = st->fs.stamp;
    kv_entry_session_encode(&s.is, &st->draft);
    kv__entry_session_save(v, &s);
    return 0;
}

static void renew(const struct kv__store *st, const struct kv__entries *v, struct kv__entry_session *s)
{
    s->renewed = st->cluster;
    kv__entry_session_save(v, s);
}

/* A file that cannot be deleted, such as an immutable one, stays. Its label makes the key absent. */
static void end_hold(const struct kv__entry_writer *w, const struct kv__entries *v, const struct kv_entry_session *s,
                     const struct kv__found *found)
{
    if (!s->deletes || kv__entry_delete(w, v, found->key, buf_slice(&found->path))) kv__entry_release(w, v, found);
    if (s->lock_delay_ns) kv__entry_delay(v, found->key, w->st->cluster + kv_lock_delay_of(s));
}

/* Only the numbers of `s` are used, because its texts borrow from the map. */
static void end_session(const struct kv__entry_writer *w, const struct kv__entries *v, const struct kv_entry_session *s)
{
    struct buf keys = {0};
    struct kv__found found = {0};
    kv__entry_holds(v, s->id, &keys);
    for (struct reader in = reader_of(buf_slice(&keys)); reader_left(&in);) {
        const struct slice key = get_slice16(&in);
        kv__entry_retire_hold(v, key, w->st->cluster);
        if (kv__entry_find(v, key, &found) == 0 && kv_uuid_is_set(found.holder))
            end_hold(w, v, s, &found);
        else
            kv__entry_unhold(v, found.key);
    }
    kv__entry_session_delete(v, s->id);
    buf_free(&found.path);
    buf_free(&keys);
}

static int act(const struct kv__entry_writer *w, const struct kv__entries *v, uint32_t action,
               const struct kv_entry_session *request)
{
    struct kv__store *st = w->st;
    struct kv__entry_session s = {0};
    switch (action) {
    case KV_SESSIONS_CREATE:
        return create(st, v, request);
    case KV_SESSIONS_RENEW:
        if (!kv__entry_session_load(v, request->id, &s)) return 0;
        kv_entry_session_encode(&s.is, &st->draft);
        renew(st, v, &s);
        return 0;
    case KV_SESSIONS_RENEW_NODE:
        kv__entry_locks_maintain(v, st->cluster);
        while (kv__entry_session_next(v, &s))
            if (depends_on_node(&s, request)) renew(st, v, &s);
        return 0;
    case KV_SESSIONS_DESTROY:
    case KV_SESSIONS_EXPIRE:
        if (kv__entry_session_load(v, request->id, &s) && (action == KV_SESSIONS_DESTROY || is_due(&s, st->cluster)))
            end_session(w, v, &s.is);
        return 0;
    default:
        return -EINVAL;
    }
}

int kv__entry_sessions_change(const struct kv__entry_writer *w, const struct kv_op *op, struct kv_reply *reply)
{
    struct kv__entries v;
    struct kv_entry_session request;
    buf_clear(&w->st->draft);
    if (w->st->level >= LEVEL_0_9 && op->mode == KV_SESSIONS_SUSPEND) return kv__entry_locks_suspend(w->st, op, reply);
    int err = begin(w->st, op, &v, &request);
    if (!err) kv__entry_service_begin(&v, w->st->cluster);
    if (!err) err = act(w, &v, kv_sessions_action_of(w->st->level, op), &request);
    if (!err) kv__entry_delays_sweep(&v, w->st->cluster);
    reply->data = buf_slice(&w->st->draft);
    return err;
}
