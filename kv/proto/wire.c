/* wire.c - the frames of kv/ (their layout is the table in wire.h) and the batch of changes that makes a log entry.
 *
 * A batch grows in one blob while the changes of a loop turn arrive, so that an operation's bytes are copied once,
 * from the receive buffer to where the log, its followers and later readers take them.
 *
 * wire.h leaves out these details:
 *
 * - Once it has found the leader, a mount repeats HELLO with a u8 of flags: 1 always, 2 write-back, 4 strict, 8
 *   read-only, 16 soft, 32 sub-directory. A u32 count of its restarts follows unless it is 0.
 * - HELLO_ACK has the version of the HELLO, and is also sent when the format level changes. The level is encoded as
 *   its batch version.
 * - STATUS needs no HELLO, and its reply has lines "key value". REPLY_UPDATE starts with a lease update, of which
 *   only the time counts for a query of a write-back mount.
 * - A status has disk_advice.N after each disk_note.N, with the numbers of base/disk_advice.h.
 * - WRITE, PUT, APPEND and LEASE_STREAM can be staged. A stage has 49 bytes in place of the batch and record headers
 *   (u64 session, u64 hash of the identity, zeros), then the operation. A STAGED_CALL without a matching stage is
 *   redirected.
 * - FORWARDED is a text16 with the client's address. With TLS, its identity (kv_identity_encode), u64 expiry and
 *   text16 volume follow.
 * - A mount that keeps refused pages or a refused rescue sends KEPT every second, with up to eight paths. The leader
 *   shows it in its status for 10 s.
 * - MOMENT precedes a reply to a mount if the node has applied a command since the last one (kv/proto/era.h).
 * - A reply to SESSION_KEEP with the call id 0 asks a mount to check its session. It is sent after STANDBY_FOLLOW.
 * - enum kv_admin_what lists the actions of ADMIN. A scrub returns the number of its pass, and raft/trial.h
 *   specifies a trial.
 * - kv/proto/enroll.c specifies ENROLL and its reply.
 *
 * A change carries a positive seq and a floor: the client has received the replies for all numbers below the floor.
 * Queries and SESSION_OPEN carry zeros, and SESSION_KEEP may. After one REDIRECT the server redirects every later
 * call on that connection, which preserves their order. Followers redirect watches too, as does a leader that steps
 * down. */
#include "kv/proto/wire.h"

#include <stdlib.h>

#include "base/codec.h"

#define BATCH_CAP_MIN 4096u

/* ---- frames ---- */

static void code_hello(struct codec c, struct kv__hello *h)
{
    code_u32(c, h->version);
    code_u64(c, h->cluster);
    code_u64(c, h->session);
    if (!codec_has(c, h->mount_mode)) return;
    code_u8(c, h->mount_mode);
    codec_expect(c, h->mount_mode & KV_MOUNT);
    if (!codec_has(c, h->restarts)) return;
    code_u32(c, h->restarts);
    codec_expect(c, h->restarts);
}

void kv__hello_encode(const struct kv__hello *h, struct buf *out) { ENCODE(code_hello, h, out); }
int kv__hello_decode(struct slice in, struct kv__hello *h) { return DECODE_ALL(code_hello, h, in) ? 0 : QE_FRAME; }

static void code_ack(struct codec c, struct kv__ack *a)
{
    code_u32(c, a->version);
    code_u64(c, a->cluster);
    code_u64(c, a->node);
    code_u64(c, a->leader);
    code_at_most(c, a->n, RAFT_PEERS_MAX);
    for (uint32_t i = 0; i < a->n; i++) {
        code_u64(c, a->members[i].id);
        code_string(c, a->members[i].addr);
        codec_expect(c, a->members[i].addr[0]);
    }
    code_u8(c, a->level);
    code_u8(c, a->wants);
    codec_expect(c, !(a->wants & ~(KV_WANTS_FEED | KV_WANTS_COMPRESSION)));
    /* A member may lead a cluster below the floor, whose release the client names when it refuses it. */
    codec_expect(c, a->level >= LEVEL_0_1 && a->level <= LEVEL_NEWEST && kv_version_of(a->level) <= a->version);
}

void kv__ack_encode(const struct kv__ack *a, struct buf *out)
{
    struct kv__ack sent = *a;
    check(a->n <= RAFT_PEERS_MAX);
    /* A client rejects a level that its protocol does not have. */
    sent.level = level_min(a->level, kv_level_of(a->version));
    ENCODE(code_ack, &sent, out);
}

int kv__ack_decode(struct slice in, struct kv__ack *a) { return DECODE_ALL(code_ack, a, in) ? 0 : QE_FRAME; }

void kv__call_encode(const struct kv__call *c, uint8_t out[KV_CALL_HEAD])
{
    store_u64(out, c->id);
    out[8] = c->flags;
    store_u64(out + 9, c->session);
    store_u64(out + 17, c->seq);
    store_u64(out + 25, c->floor);
}

int kv__call_decode(struct slice in, struct kv__call *c, struct slice *op)
{
    struct reader r = reader_of(in);
    c->id = get_u64(&r);
    c->flags = get_u8(&r);
    c->session = get_u64(&r);
    c->seq = get_u64(&r);
    c->floor = get_u64(&r);
    *op = get_bytes(&r, reader_left(&r));
    return !r.bad && c->floor <= c->seq && op->n > 0 ? 0 : QE_FRAME;
}

bool kv__may_stage(enum kv_code code)
{
    return code == KV_WRITE || code == KV_LEASE_STREAM || kv_stores_value(code);
}

static void code_stage_resp(struct codec c, struct kv__stage_resp *resp)
{
    code_u64(c, resp->call);
    code_u32(c, resp->status);
    code_u64(c, resp->stage);
}

void kv__stage_resp_encode(const struct kv__stage_resp *resp, struct buf *out) { ENCODE(code_stage_resp, resp, out); }

int kv__stage_resp_decode(struct slice in, struct kv__stage_resp *resp)
{
    return DECODE_ALL(code_stage_resp, resp, in) && resp->status <= 0 ? 0 : QE_FRAME;
}

void kv__redirect_encode(uint64_t id, uint64_t leader, struct slice addr, struct buf *out)
{
    put_u64(out, id);
    put_u64(out, leader);
    put_slice16(out, addr);
}

int kv__redirect_decode(struct slice in, uint64_t *id, uint64_t *leader, struct slice *addr)
{
    struct reader r = reader_of(in);
    *id = get_u64(&r);
    *leader = get_u64(&r);
    *addr = get_slice16(&r);
    bool fits = addr->n < ADDR_MAX && (addr->n == 0 || !memchr(addr->p, 0, addr->n));
    return reader_done(&r) && fits ? 0 : QE_FRAME;
}

void kv__refused_encode(int err, const char *text, struct buf *out)
{
    put_u32(out, (uint32_t)err);
    put_slice16(out, slice_str(text));
}

int kv__refused_decode(struct slice in, int *err, struct slice *text)
{
    struct reader r = reader_of(in);
    *err = (int32_t)get_u32(&r);
    *text = get_slice16(&r);
    return reader_done(&r) && *err < 0 ? 0 : QE_FRAME;
}

static void code_watch(struct codec c, struct kv__watching *w)
{
    code_u64(c, w->id);
    code_u64(c, w->revision);
    code_u32(c, w->position);
    code_u8(c, w->flags);
    code_slice16(c, w->key);
    codec_expect(c, w->key.n <= FS_KEY_MAX);
}

void kv__watch_encode(const struct kv__watching *w, struct buf *out) { ENCODE(code_watch, w, out); }
int kv__watch_decode(struct slice in, struct kv__watching *w) { return DECODE_ALL(code_watch, w, in) ? 0 : QE_FRAME; }

void kv__events_encode(const struct kv__watching *w, uint8_t out[KV_EVENTS_HEAD])
{
    store_u64(out, w->id);
    store_u64(out + 8, w->revision);
    store_u32(out + 16, w->position);
}

int kv__events_decode(struct slice in, struct kv__watching *w, struct reader *events)
{
    *events = reader_of(in);
    *w = (struct kv__watching){.id = get_u64(events)};
    w->revision = get_u64(events);
    w->position = get_u32(events);
    return events->bad ? QE_FRAME : 0;
}

void kv__watch_end_encode(uint64_t id, int err, uint64_t revision, const char *text, struct buf *out)
{
    put_u64(out, id);
    put_u32(out, (uint32_t)err);
    put_u64(out, revision);
    put_slice16(out, slice_str(text));
}

int kv__watch_end_decode(struct slice in, uint64_t *id, int *err, uint64_t *revision, struct slice *text)
{
    struct reader r = reader_of(in);
    *id = get_u64(&r);
    *err = (int32_t)get_u32(&r);
    *revision = get_u64(&r);
    *text = get_slice16(&r);
    return reader_done(&r) && *err < 0 ? 0 : QE_FRAME;
}

static void code_admin(struct codec c, struct kv__admin_ask *a)
{
    code_u8(c, a->what);
    code_u64(c, a->id);
    code_u32(c, a->wait_ms);
    code_string(c, a->addr);
}

void kv__admin_encode(const struct kv__admin_ask *a, struct buf *out) { ENCODE(code_admin, a, out); }

int kv__admin_decode(struct slice in, struct kv__admin_ask *a)
{
    if (!DECODE_ALL(code_admin, a, in)) return QE_FRAME;
    const enum kv_admin_what what = a->what;
    if (what < KV_ADMIN_ADD || what > KV_ADMIN_TRIAL) return QE_FRAME;
    if (a->id == 0 && (what < KV_ADMIN_TRANSFER || what == KV_ADMIN_REMOVE_FORCED || what == KV_ADMIN_TRIAL)) return QE_FRAME;
    if (what == KV_ADMIN_MOVE && (!a->id || !a->addr[0])) return QE_FRAME;
    return what != KV_ADMIN_ADD || a->addr[0] ? 0 : QE_FRAME;
}

void kv__admin_resp_encode(int status, uint64_t leader, const char *addr, const char *text, struct buf *out)
{
    put_u32(out, (uint32_t)status);
    put_u64(out, leader);
    put_slice16(out, slice_str(addr));
    put_slice16(out, slice_str(text));
}

int kv__admin_resp_decode(struct slice in, int *status, uint64_t *leader, char addr[ADDR_MAX], struct slice *text)
{
    struct reader r = reader_of(in);
    *status = (int32_t)get_u32(&r);
    *leader = get_u64(&r);
    codec_string(codec_reading(&r), addr, ADDR_MAX);
    *text = get_slice16(&r);
    return reader_done(&r) && *status <= 0 ? 0 : QE_FRAME;
}

/* ---- batches ---- */

static uint8_t *extend(struct kv__batch *b, size_t more)
{
    size_t used = b->blob ? b->blob->n : KV_BATCH_HEAD;
    if (!b->blob || used + more > b->cap) {
        size_t cap = b->cap ? b->cap * 2 : BATCH_CAP_MIN;
        if (cap < used + more) cap = used + more;
        check(cap <= UINT32_MAX);
        if (b->blob) {
            check(b->blob->refs == 1);
            b->blob = xrealloc(b->blob, sizeof *b->blob + cap);
        } else {
            b->blob = blob_new(cap);
            memset(b->blob->p, 0, KV_BATCH_HEAD);
        }
        b->cap = cap;
    }
    b->blob->n = (uint32_t)(used + more);
    return b->blob->p + used;
}

static uint8_t *add_head(struct kv__batch *b, const struct kv__record *r, size_t op_bytes)
{
    uint8_t *p = extend(b, KV_RECORD_HEAD + op_bytes);
    store_u64(p, r->session);
    store_u64(p + 8, r->seq);
    store_u64(p + 16, r->floor);
    store_u32(p + 24, (uint32_t)op_bytes);
    b->n++;
    return p + KV_RECORD_HEAD;
}

void kv__batch_add(struct kv__batch *b, const struct kv__record *r)
{
    check(r->op.n > 0 && r->op.n <= UINT32_MAX);
    memcpy(add_head(b, r, r->op.n), r->op.p, r->op.n);
}

void kv__batch_adopt(struct kv__batch *b, struct blob *blob, const struct kv__record *r)
{
    check(!b->blob && blob->refs == 1);
    *b = (struct kv__batch){.blob = blob, .cap = blob->n};
    blob->n = KV_BATCH_HEAD;
    const uint8_t *op = add_head(b, r, r->op.n);
    check(op == r->op.p && b->blob->n == b->cap);
}

void kv__batch_refuse(struct kv__batch *b, const struct kv__record *r, int err)
{
    check(err < 0);
    uint8_t *p = add_head(b, r, KV_REFUSAL_BYTES);
    p[0] = 0;
    store_u32(p + 1, (uint32_t)err);
}

void kv__batch_stamp(struct kv__batch *b, int64_t wall, uint64_t cluster)
{
    check(b->blob && b->blob->refs == 1);
    uint8_t *p = b->blob->p;
    p[0] = KV_BATCH_VERSION;
    store_u64(p + 1, (uint64_t)wall);
    store_u64(p + 9, cluster);
    store_u32(p + 17, b->n);
}

void kv__batch_set_version(struct kv__batch *b, uint8_t version) { b->blob->p[0] = version; }

void kv__batch_fit(struct kv__batch *b)
{
    if (!b->blob || b->cap == b->blob->n) return;
    b->cap = b->blob->n;
    b->blob = xrealloc(b->blob, sizeof *b->blob + b->cap);
}

void kv__batch_free(struct kv__batch *b)
{
    blob_unref(b->blob);
    *b = (struct kv__batch){0};
}

int kv__batch_open(struct slice entry, int64_t *wall, uint64_t *cluster, uint32_t *n, struct reader *r)
{
    *r = reader_of(entry);
    uint8_t version = get_u8(r);
    *wall = get_i64(r);
    *cluster = get_u64(r);
    *n = get_u32(r);
    if (r->bad) return QE_FRAME;
    return version >= 1 && version <= KV_BATCH_VERSION ? 0 : QE_VERSION;
}

int kv__batch_next(struct reader *r, struct kv__record *rec)
{
    rec->session = get_u64(r);
    rec->seq = get_u64(r);
    rec->floor = get_u64(r);
    rec->op = get_slice32(r);
    return r->bad ? QE_FRAME : 0;
}

bool kv__refusal(struct slice op, int *err)
{
    if (op.n != KV_REFUSAL_BYTES || op.p[0] != 0) return false;
    *err = (int32_t)load_u32(op.p + 1);
    return *err < 0;
}
