/* revoked.c - see revoked.h. */
#include "kv/store/identities/revoked.h"

#define KEY_BYTES (1 + IDENTITY_SERIAL_MAX)

static struct slice key_of(struct slice serial, uint8_t key[KEY_BYTES])
{
    check(serial.n <= IDENTITY_SERIAL_MAX);
    key[0] = ROW_REVOKED;
    if (serial.n) memcpy(key + 1, serial.p, serial.n);
    return slice_of(key, 1 + serial.n);
}

static bool to_string(struct slice text, char *out, size_t size)
{
    if (text.n == 0 || text.n >= size || memchr(text.p, 0, text.n)) return false;
    memcpy(out, text.p, text.n);
    out[text.n] = 0;
    return true;
}

bool kv__is_revoked(const struct kv__store *st, const char *serial)
{
    uint8_t key[KEY_BYTES];
    struct slice name;
    return omap_get(st->map, key_of(slice_str(serial), key), &name);
}

void kv__revoked_add(struct kv__store *st, const char *serial, const char *name)
{
    uint8_t key[KEY_BYTES];
    if (!kv__is_revoked(st, serial)) omap_put(st->map, key_of(slice_str(serial), key), slice_str(name));
    st->local.revocations_enforced = false;
}

bool kv__revoked_any(const struct kv__store *st, bool (*matches)(const struct kv__store *st, const char *serial))
{
    uint8_t first[KEY_BYTES];
    char serial[IDENTITY_SERIAL_MAX + 1];
    struct omap_iter it;
    for (omap_seek(&it, st->map, key_of(slice_str(""), first)); it.valid; omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        if (key.p[0] != ROW_REVOKED) break;
        if (to_string(slice_sub(key, 1, key.n - 1), serial, sizeof serial) && matches(st, serial)) return true;
    }
    return false;
}

int kv__revoke(struct kv__store *st, const struct kv_op *op)
{
    char given[IDENTITY_SERIAL_MAX + 1], serial[IDENTITY_SERIAL_MAX + 1], name[IDENTITY_NAME_MAX + 1];
    if (!to_string(op->name, given, sizeof given) || !identity_serial_parse(given, serial)) return -EINVAL;
    if (!to_string(op->name2, name, sizeof name) || !identity_name_valid(name)) return -EINVAL;
    if (kv__is_revoked(st, serial)) return -EALREADY;
    kv__revoked_add(st, serial, name);
    return 0;
}

int kv__revoked_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    uint8_t bytes[KEY_BYTES];
    struct omap_iter it;
    if (op->name.n > IDENTITY_SERIAL_MAX) return -EINVAL;
    struct slice after = key_of(op->name, bytes);
    for (bool more = omap_seek(&it, st->map, after); more && res->data.n < KV_PAGE_MAX; more = omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        if (key.p[0] != ROW_REVOKED) break;
        if (slice_eq(key, after)) continue;
        put_slice16(&res->data, slice_sub(key, 1, key.n - 1));
        put_slice16(&res->data, omap_iter_value(&it));
    }
    res->reply.data = buf_slice(&res->data);
    return 0;
}
