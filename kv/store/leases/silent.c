/* silent.c - see silent.h. */
#include "kv/store/leases/silent.h"

#include <stdio.h>

#define FORGET_NS ((uint64_t)24 * 3600 * NS_PER_S)

enum { PREFIX_BYTES = 2, LISTED_MAX = 32 };

static const uint8_t PREFIX[PREFIX_BYTES] = {ROW_SILENT_WRITER, 0};

struct row_key {
    uint8_t bytes[PREFIX_BYTES + KV_SESSION_NAME_MAX];
};

/* The row of the current session is out of date, and it is gone while that session ends. */
static bool key_of(const struct kv__store *st, uint64_t id, struct row_key *key, struct slice *out)
{
    struct kv__session loaded;
    const struct kv__session *session = st->cur.id == id ? &st->cur : &loaded;
    if (st->level < LEVEL_0_4 || (session == &loaded && !kv__session_load(st->map, id, &loaded))) return false;
    memcpy(key->bytes, PREFIX, PREFIX_BYTES);
    memcpy(key->bytes + PREFIX_BYTES, session->name, session->name_n);
    *out = slice_of(key->bytes, PREFIX_BYTES + (size_t)session->name_n);
    return true;
}

static bool at_row(const struct omap_iter *it)
{
    return it->valid && omap_iter_key(it).p[0] == ROW_SILENT_WRITER && omap_iter_key(it).n >= PREFIX_BYTES;
}

static bool is_old(const struct kv__store *st, const struct omap_iter *it)
{
    struct reader value = reader_of(omap_iter_value(it));
    return st->cluster - get_u64(&value) >= FORGET_NS;
}

static void forget_old(struct kv__store *st)
{
    struct omap_iter it;
    struct buf key = {0};
    for (omap_seek(&it, st->map, slice_of(PREFIX, PREFIX_BYTES)); at_row(&it);) {
        if (!is_old(st, &it)) {
            omap_next(&it);
            continue;
        }
        buf_clear(&key);
        put_bytes(&key, omap_iter_key(&it));
        omap_del(st->map, buf_slice(&key));
        omap_seek(&it, st->map, buf_slice(&key));
    }
    buf_free(&key);
}

void kv__silent_add(struct kv__store *st, uint64_t session)
{
    struct row_key storage;
    struct slice key;
    uint8_t since[sizeof(uint64_t)];
    if (!key_of(st, session, &storage, &key)) return;
    forget_old(st);
    store_u64(since, st->cluster);
    omap_put(st->map, key, slice_of(since, sizeof since));
}

void kv__silent_remove(struct kv__store *st, uint64_t session)
{
    struct row_key storage;
    struct slice key;
    if (key_of(st, session, &storage, &key)) omap_del(st->map, key);
}

void kv__silent_list(struct kv__store *st, struct buf *out)
{
    forget_old(st);
    kv__silent_query(st, out);
}

void kv__silent_query(const struct kv__store *st, struct buf *out)
{
    struct omap_iter it;
    omap_seek(&it, st->map, slice_of(PREFIX, PREFIX_BYTES));
    for (unsigned n = 0; n < LISTED_MAX && at_row(&it); omap_next(&it)) {
        if (is_old(st, &it)) continue;
        put_slice16(out, slice_sub(omap_iter_key(&it), PREFIX_BYTES, omap_iter_key(&it).n - PREFIX_BYTES));
        n++;
    }
    if (st->level < LEVEL_0_8 || !at_row(&it)) return;
    char text[sizeof "(and 4294967295 more)"];
    unsigned more = 0;
    for (; at_row(&it); omap_next(&it)) more++;
    put_slice16(out, slice_of(text, (size_t)snprintf(text, sizeof text, "(and %u more)", more)));
}
