/* joined.c - see joined.h. */
#include "kv/store/joined.h"

#define KEY_BYTES (1 + TOKEN_ID_BYTES)

static struct slice key_of(const uint8_t token[TOKEN_ID_BYTES], uint8_t key[KEY_BYTES])
{
    key[0] = ROW_JOINED;
    memcpy(key + 1, token, TOKEN_ID_BYTES);
    return slice_of(key, KEY_BYTES);
}

static void encode(const struct kv__joined *machine, struct buf *out)
{
    put_u64(out, machine->node);
    put_u8(out, (uint8_t)machine->role);
    buf_append(out, machine->nonce, sizeof machine->nonce);
    put_slice16(out, slice_str(machine->name));
}

static bool decode(struct slice token, struct slice value, struct kv__joined *out)
{
    struct reader r = reader_of(value);
    *out = (struct kv__joined){.node = get_u64(&r)};
    uint8_t role = get_u8(&r);
    struct slice nonce = get_bytes(&r, sizeof out->nonce), name = get_slice16(&r);
    if (!reader_done(&r) || token.n != TOKEN_ID_BYTES || role > ROLE_NODE) return false;
    if (name.n == 0 || name.n > IDENTITY_NAME_MAX) return false;
    out->role = (enum role)role;
    memcpy(out->token, token.p, token.n);
    memcpy(out->nonce, nonce.p, nonce.n);
    memcpy(out->name, name.p, name.n);
    return true;
}

static void seek_first(struct omap_iter *it, const struct kv__store *st)
{
    static const uint8_t first = ROW_JOINED;
    omap_seek(it, st->map, slice_of(&first, 1));
}

static bool next_row(struct omap_iter *it, struct kv__joined *out)
{
    if (!it->valid) return false;
    struct slice key = omap_iter_key(it);
    bool found = key.p[0] == ROW_JOINED && decode(slice_sub(key, 1, key.n - 1), omap_iter_value(it), out);
    omap_next(it);
    return found;
}

struct kv_op kv__join_op(const struct kv__joined *machine, struct buf *value)
{
    encode(machine, value);
    return (struct kv_op){.code = KV_JOIN, .name = slice_of(machine->token, TOKEN_ID_BYTES), .data = buf_slice(value)};
}

void kv__join_exec(struct kv__store *st, const struct kv_op *op)
{
    struct kv__joined machine, earlier;
    struct omap_iter it;
    struct buf value = {0};
    uint8_t key[KEY_BYTES];
    if (!decode(op->name, op->data, &machine) || kv__joined_find(st, machine.token, &earlier)) return;
    for (seek_first(&it, st); machine.node && next_row(&it, &earlier);)
        machine.node = max_u64(machine.node, earlier.node + 1);
    encode(&machine, &value);
    omap_put(st->map, key_of(machine.token, key), buf_slice(&value));
    buf_free(&value);
}

bool kv__joined_find(const struct kv__store *st, const uint8_t token[TOKEN_ID_BYTES], struct kv__joined *out)
{
    uint8_t key[KEY_BYTES];
    struct slice value;
    return omap_get(st->map, key_of(token, key), &value) && decode(slice_of(token, TOKEN_ID_BYTES), value, out);
}

bool kv__joined_by_node(const struct kv__store *st, uint64_t node, struct kv__joined *out)
{
    struct omap_iter it;
    for (seek_first(&it, st); next_row(&it, out);)
        if (out->node == node) return true;
    return false;
}

void kv__joined_serials(const struct kv__store *st, const char *name, struct buf *out)
{
    struct kv__joined machine;
    struct omap_iter it;
    for (seek_first(&it, st); next_row(&it, &machine);) {
        enum role roles[TOKEN_IDENTITIES_MAX];
        char serial[IDENTITY_SERIAL_MAX + 1];
        unsigned n = strcmp(machine.name, name) == 0 ? token_identities(machine.role, roles) : 0;
        for (unsigned i = 0; i < n; i++) {
            token_serial(machine.token, roles[i], serial);
            put_slice16(out, slice_str(serial));
        }
    }
}
