/* machine.c - see machine.h. */
#include "kv/proto/machine.h"

void kv_get_string(struct reader *r, char *out, size_t size)
{
    struct slice text = get_slice16(r);
    if (text.n >= size || (text.n && memchr(text.p, 0, text.n))) r->bad = true;
    if (r->bad) text.n = 0;
    if (text.n) memcpy(out, text.p, text.n);
    out[text.n] = '\0';
}

static void get_array(struct reader *r, uint8_t *out, size_t n)
{
    const uint8_t *bytes = reader_take(r, n);
    if (bytes) memcpy(out, bytes, n);
}

static enum role get_role(struct reader *r)
{
    uint8_t role = get_u8(r);
    r->bad |= role > ROLE_NODE;
    return r->bad ? ROLE_UNRESTRICTED : (enum role)role;
}

/* The row of 0.3.0 ends after the name. */
void kv_machine_encode(const struct kv_machine *machine, struct buf *out)
{
    put_u64(out, machine->node);
    put_u8(out, (uint8_t)machine->role);
    buf_append(out, machine->nonce, sizeof machine->nonce);
    put_slice16(out, slice_str(machine->name));
    if (!machine->joined_ms && !machine->named_ms && !machine->revoked_ms && !machine->replaces && !machine->by_hand)
        return;
    put_i64(out, machine->joined_ms);
    put_i64(out, machine->named_ms);
    put_i64(out, machine->revoked_ms);
    put_u64(out, machine->replaces);
    put_u8(out, machine->by_hand);
}

bool kv_machine_decode(struct slice id, struct slice row, struct kv_machine *out)
{
    struct reader r = reader_of(row);
    if (id.n != sizeof out->id) return false;
    *out = (struct kv_machine){.node = get_u64(&r)};
    memcpy(out->id, id.p, id.n);
    out->role = get_role(&r);
    get_array(&r, out->nonce, sizeof out->nonce);
    kv_get_string(&r, out->name, sizeof out->name);
    if (reader_left(&r)) {
        out->joined_ms = get_i64(&r);
        out->named_ms = get_i64(&r);
        out->revoked_ms = get_i64(&r);
        out->replaces = get_u64(&r);
        out->by_hand = get_u8(&r) != 0;
    }
    return reader_done(&r) && out->name[0];
}

void kv_machine_info_encode(const struct kv_machine_info *info, struct buf *out)
{
    struct kv_machine machine = info->machine;
    struct buf row = {0};
    memset(machine.nonce, 0, sizeof machine.nonce);
    kv_machine_encode(&machine, &row);
    buf_append(out, machine.id, sizeof machine.id);
    put_slice16(out, buf_slice(&row));
    buf_free(&row);
    put_u8(out, info->revoked);
    put_u8(out, info->own);
    put_u8(out, (uint8_t)info->nmembers);
    for (uint32_t i = 0; i < info->nmembers; i++) put_u64(out, info->members[i]);
}

bool kv_machine_info_decode(struct reader *r, struct kv_machine_info *out)
{
    struct slice id = get_bytes(r, IDENTITY_ID_BYTES), row = get_slice16(r);
    *out = (struct kv_machine_info){0};
    out->revoked = get_u8(r) != 0;
    out->own = get_u8(r) != 0;
    out->nmembers = get_u8(r);
    if (r->bad || out->nmembers > RAFT_PEERS_MAX || !kv_machine_decode(id, row, &out->machine)) return false;
    for (uint32_t i = 0; i < out->nmembers; i++) out->members[i] = get_u64(r);
    return !r->bad;
}

void kv_identity_encode(const struct identity *id, struct buf *out)
{
    put_u8(out, (uint8_t)id->role);
    put_slice16(out, slice_str(id->name));
    put_slice16(out, slice_str(id->serial));
    put_slice16(out, slice_str(id->origin.serial));
    put_i64(out, id->origin.issued_ms);
    buf_append(out, id->origin.machine, sizeof id->origin.machine);
}

bool kv_identity_decode(struct reader *r, struct identity *out)
{
    *out = (struct identity){.role = get_role(r)};
    kv_get_string(r, out->name, sizeof out->name);
    kv_get_string(r, out->serial, sizeof out->serial);
    kv_get_string(r, out->origin.serial, sizeof out->origin.serial);
    out->origin.issued_ms = get_i64(r);
    get_array(r, out->origin.machine, sizeof out->origin.machine);
    return !r->bad;
}

void kv_token_info_encode(const struct kv_token_info *info, struct buf *out)
{
    token_grant_encode(&info->grant, out);
    kv_identity_encode(&info->issuer, out);
}

bool kv_token_info_decode(struct reader *r, struct kv_token_info *out)
{
    return token_grant_decode(r, &out->grant) && kv_identity_decode(r, &out->issuer);
}
