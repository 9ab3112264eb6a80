/* reservations.c - see reservations.h. */
#include "kv/server/leases/reservations.h"

#include "kv/lock/table.h"

/* A client may give up, so its turn has a limit. A large write on a slow link needs most of the first. */
#define LEASE_TURN_NS (10 * NS_PER_S)
#define LOCK_TURN_NS  (1 * NS_PER_S)
#define GAP_MAX_NS    (2 * NS_PER_S)
#define ALL_FILES     0u

enum subject { INODE_LEASE, LOCK_DELEGATION };

struct key {
    uint64_t subject, ino, session;
};

struct reservation {
    uint64_t refused_at, until;
    uint64_t request; /* the id of its latest refused lock request, or 0 */
    uint64_t gap_ns;  /* The client counts as busy for this long after a change. */
    bool waiting;     /* Its refused change has not run yet. */
    bool busy;        /* It was refused again within that gap. */
};

struct outcome {
    struct omap *all;
    uint64_t session, now;
    bool refused;
    uint64_t request;
};

static struct reservation decode(struct slice value)
{
    struct reservation r;
    check(value.n == sizeof r);
    memcpy(&r, value.p, sizeof r);
    return r;
}

static void note(const struct outcome *o, enum subject subject, uint64_t ino)
{
    const struct key key = {subject, ino, o->session};
    struct slice value;
    bool found = omap_get(o->all, slice_of(&key, sizeof key), &value) && o->now < decode(value).until;
    if (!found && !o->refused) return;
    struct reservation r = found ? decode(value) : (struct reservation){0};
    /* A mount's other lock requests pass the refused one, which still needs its turn. */
    if (!o->refused && r.waiting && r.request && o->request != r.request) return;
    if (o->refused && !r.waiting) r = (struct reservation){.refused_at = o->now, .busy = found};
    if (!o->refused && r.waiting) r.gap_ns = min_u64(2 * (o->now - r.refused_at), GAP_MAX_NS);
    uint64_t turn = subject == INODE_LEASE ? LEASE_TURN_NS : LOCK_TURN_NS;
    r.waiting = o->refused;
    r.request = o->request;
    r.until = o->now + (r.waiting ? turn : r.gap_ns);
    omap_put(o->all, slice_of(&key, sizeof key), slice_of(&r, sizeof r));
}

static void note_inode(void *outcome, uint64_t ino, enum kv_access access) { note(outcome, INODE_LEASE, ino); }

static bool is_recalling(const struct kv_reply *reply)
{
    struct lock_table records = {0};
    struct lock_result result;
    bool valid = reply->status >= 0 && kv__lock_result_decode(reply->data, &result, &records);
    kv__lock_table_free(&records);
    return valid && result.outcome == LOCK_RECALLING;
}

/* A refused test is repeated as a query, which the log does not see, so any later request ends its turn. */
static uint64_t lock_request_id(const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_lock lock = {0};
    if (op->code == KV_LOCK && op->mode != LOCK_TEST) kv__lock_decode(&in, &lock);
    return lock.id;
}

void kv__reservations_note(struct omap *all, const struct kv__store *st, enum kv_code code,
                           const struct kv_reply *reply, uint64_t now)
{
    struct kv_op op;
    /* A listing of locks has no later change that would end its turn. */
    if (code == KV_SESSION_CLOSE)
        omap_del(all, slice_of(&(struct key){LOCK_DELEGATION, ALL_FILES, st->record->session}, sizeof(struct key)));
    bool refused = code == KV_LOCK ? is_recalling(reply) : code == KV_LOCK_RECALL || reply->status == QE_LEASED;
    if ((!refused && omap_count(all) == 0) || kv_op_decode(st->record->op, &op)) return;
    struct outcome o = {all, st->record->session, now, refused, lock_request_id(&op)};
    if (code == KV_LOCK || code == KV_LOCK_RECALL)
        note(&o, LOCK_DELEGATION, code == KV_LOCK ? op.ino : ALL_FILES);
    else
        kv_footprint(&st->fs, &op, note_inode, &o);
}

static bool is_reserved(const struct omap *all, struct key asker, uint64_t now)
{
    const struct slice prefix = slice_of(&asker, offsetof(struct key, session));
    struct omap_iter it;
    for (omap_seek(&it, all, prefix); it.valid && !memcmp(omap_iter_key(&it).p, prefix.p, prefix.n); omap_next(&it)) {
        struct reservation r = decode(omap_iter_value(&it));
        bool own = slice_eq(omap_iter_key(&it), slice_of(&asker, sizeof asker));
        if (!own && now < r.until && (r.waiting || r.busy)) return true;
    }
    return false;
}

void kv__reservations_withhold(const struct omap *all, uint64_t session, const struct kv_op *op, uint64_t now,
                               struct buf *out)
{
    if (omap_count(all) == 0) return;
    struct kv_op rest = *op;
    struct buf requests = {0};
    struct kv_lease_request request;
    if (op->code == KV_LEASE_ACQUIRE) {
        for (struct reader in = reader_of(op->data); kv_lease_request_next(&in, &request);)
            if (!is_reserved(all, (struct key){INODE_LEASE, request.ino, session}, now))
                kv_lease_request_encode(&request, &requests);
        rest.data = buf_slice(&requests);
    } else if (op->code == KV_LOCK && (is_reserved(all, (struct key){LOCK_DELEGATION, op->ino, session}, now) ||
                                       is_reserved(all, (struct key){LOCK_DELEGATION, ALL_FILES, session}, now))) {
        rest.flags &= ~(uint32_t)LOCK_DELEGATE_ANY;
    }
    if (rest.data.n != op->data.n || rest.flags != op->flags) kv_op_encode(&rest, out, NULL);
    buf_free(&requests);
}

void kv__reservations_expire(struct omap *all, uint64_t now)
{
    struct key key = {0};
    struct omap_iter it;
    while (omap_seek(&it, all, slice_of(&key, sizeof key))) {
        while (now < decode(omap_iter_value(&it)).until)
            if (!omap_next(&it)) return;
        memcpy(&key, omap_iter_key(&it).p, sizeof key);
        omap_del(all, slice_of(&key, sizeof key));
    }
}
