/* enroll.c - the wire forms of kv/enroll.h.
 *
 * ENROLL has u8 kind (kv/enroll.h), u8 role, i64 seconds, text16 name, a 16-byte nonce or id, u64 node id, text16
 * address, three text16 certificate requests in DER, and text16 volume. ENROLL_RESP has i32 status, i64 time, a
 * member (u64 id, text16 address), u8 n, n members, bytes32 data, and three bytes32 certificates in PEM. */
#include "kv/enroll.h"

static void put_member(struct buf *out, const struct raft_member *m)
{
    put_u64(out, m->id);
    put_slice16(out, slice_str(m->addr));
}

static void get_member(struct reader *r, struct raft_member *m)
{
    m->id = get_u64(r);
    kv_get_string(r, m->addr, sizeof m->addr);
}

void kv_enroll_request_encode(const struct kv_enroll_request *request, struct buf *out)
{
    put_u8(out, (uint8_t)request->kind);
    put_u8(out, (uint8_t)request->role);
    put_i64(out, request->seconds);
    put_slice16(out, slice_str(request->name));
    buf_append(out, request->nonce, sizeof request->nonce);
    put_member(out, &request->member);
    for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) put_slice16(out, request->requests[i]);
    put_slice16(out, slice_str(request->volume));
}

int kv_enroll_request_decode(struct slice in, struct kv_enroll_request *out)
{
    struct reader r = reader_of(in);
    uint8_t kind = get_u8(&r), role = get_u8(&r);
    if (kind < KV_ENROLL_TOKEN || kind >= KV_ENROLL_KINDS || role > ROLE_NODE) return QE_FRAME;
    *out = (struct kv_enroll_request){.kind = kind, .role = role, .seconds = get_i64(&r)};
    kv_get_string(&r, out->name, sizeof out->name);
    const uint8_t *nonce = reader_take(&r, sizeof out->nonce);
    if (nonce) memcpy(out->nonce, nonce, sizeof out->nonce);
    get_member(&r, &out->member);
    for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) out->requests[i] = get_slice16(&r);
    kv_get_string(&r, out->volume, sizeof out->volume);
    return reader_done(&r) ? 0 : QE_FRAME;
}

void kv_enroll_reply_encode(const struct kv_enroll_reply *reply, struct buf *out)
{
    put_u32(out, (uint32_t)reply->status);
    put_i64(out, reply->seconds);
    put_member(out, &reply->member);
    put_u8(out, (uint8_t)reply->nmembers);
    for (uint32_t i = 0; i < reply->nmembers; i++) put_member(out, &reply->members[i]);
    put_slice32(out, reply->data);
    for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) put_slice32(out, reply->certificates[i]);
}

int kv_enroll_reply_decode(struct slice in, struct kv_enroll_reply *out)
{
    struct reader r = reader_of(in);
    *out = (struct kv_enroll_reply){.status = (int32_t)get_u32(&r)};
    out->seconds = get_i64(&r);
    get_member(&r, &out->member);
    out->nmembers = get_u8(&r);
    if (out->nmembers > RAFT_PEERS_MAX) return QE_FRAME;
    for (uint32_t i = 0; i < out->nmembers; i++) get_member(&r, &out->members[i]);
    out->data = get_slice32(&r);
    for (unsigned i = 0; i < TOKEN_IDENTITIES_MAX; i++) out->certificates[i] = get_slice32(&r);
    return reader_done(&r) && out->status <= 0 ? 0 : QE_FRAME;
}
