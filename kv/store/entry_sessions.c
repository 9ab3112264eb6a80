/* entry_sessions.c - creates, renews and ends the sessions that lock entries. See kv/proto/entry_sessions.h. */
#include "kv/store/entries.h"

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
    int err = op->mode < KV_SESSIONS_INFO || op->mode > KV_SESSIONS_DUE ? -EINVAL : begin(st, op, &v, &request);
    if (err) return err;
    if (op->mode == KV_SESSIONS_INFO && kv__entry_session_load(&v, request.id, &s))
        kv_entry_session_encode(&s.is, &res->data);
    while (op->mode != KV_SESSIONS_INFO && kv__entry_session_next(&v, &s)) {
        if (op->mode == KV_SESSIONS_LIST || is_due(&s, now)) kv_entry_session_encode(&s.is, &res->data);
        if (op->mode == KV_SESSIONS_DUE && depends_on_node(&s, &request) && now > s.renewed + KV_UNTIMED_RENEW_NS)
            res->reply.off = 1;
    }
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
    uint64_t delay = min_u64(s->lock_delay_ns, KV_LOCK_DELAY_MAX_NS);
    if (!s->deletes || kv__entry_delete(w, v, found->key, buf_slice(&found->path))) kv__entry_release(w, v, found);
    if (delay) kv__entry_delay(v, found->key, w->st->cluster + delay);
}

/* Only the numbers of `s` are used, because its texts borrow from the map. */
static void end_session(const struct kv__entry_writer *w, const struct kv__entries *v, const struct kv_entry_session *s)
{
    struct buf keys = {0};
    struct kv__found found = {0};
    kv__entry_holds(v, s->id, &keys);
    for (struct reader in = reader_of(buf_slice(&keys)); reader_left(&in);) {
        if (kv__entry_find(v, get_slice16(&in), &found) == 0 && kv_uuid_is_set(found.holder))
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
    int err = begin(w->st, op, &v, &request);
    if (!err) err = act(w, &v, op->mode, &request);
    if (!err) kv__entry_delays_sweep(&v, w->st->cluster);
    reply->data = buf_slice(&w->st->draft);
    return err;
}

/* ---- a demotion ---- */

static void touch_held_files(struct kv__store *st, const struct kv__entries *v)
{
    struct buf keys = {0};
    struct kv__found found = {0};
    for (struct kv__entry_session s = {0}; kv__entry_session_next(v, &s); buf_clear(&keys)) {
        kv__entry_holds(v, s.is.id, &keys);
        for (struct reader in = reader_of(buf_slice(&keys)); reader_left(&in);)
            if (kv__entry_find(v, get_slice16(&in), &found) == 0 && kv_uuid_is_set(found.holder))
                fs_entry_touch(&st->fs, found.file.attr.ino);
    }
    buf_free(&found.path);
    buf_free(&keys);
}

void kv__entry_sessions_drop(struct kv__store *st)
{
    struct buf root = {0};
    for (uint64_t volume; (volume = kv__entry_rows_first(&st->fs)); buf_clear(&root)) {
        struct kv__entries v;
        if (fs_volume_key(&st->fs, volume, &root) == 0 && kv__entries_open(&st->fs, buf_slice(&root), &v) == 0)
            touch_held_files(st, &v);
        kv__entry_rows_drop(&st->fs, volume);
        kv__history_cut(&st->local.history);
    }
    buf_free(&root);
}
