/* entry_rows.c - see entry_rows.h. */
#include "kv/store/entries/entry_rows.h"

#include "base/format.h"
#include "kv/path.h"

enum table { SESSIONS = 1, HOLDS, HOLDS_BY_SESSION, DELAYS, DELAYS_BY_END, LOCK_FILES, SERVICE, RESERVE, GRACE };
enum { VOLUME_BYTES = 1 + sizeof(uint64_t), HEAD_BYTES = VOLUME_BYTES + 1, PART_BYTES = 16 };
enum { SWEPT_DELAYS = 2 * KV_ENTRY_HOLDS_MAX, FEW_ROWS = 1024, FEW_TREES = 256 };

struct hash {
    uint8_t bytes[PART_BYTES];
};

struct row_key {
    uint8_t bytes[HEAD_BYTES + 2 * PART_BYTES];
    size_t n;
};

static struct hash hash_of(struct slice key)
{
    struct hash hash;
    store_u64(hash.bytes, hash64(1, key.p, key.n));
    store_u64(hash.bytes + sizeof(uint64_t), hash64(2, key.p, key.n));
    return hash;
}

static struct slice extend(struct row_key *key, const void *bytes, size_t n)
{
    check(n <= sizeof key->bytes - key->n);
    memcpy(key->bytes + key->n, bytes, n);
    key->n += n;
    return slice_of(key->bytes, key->n);
}

static struct slice table_key(struct row_key *key, uint64_t volume, enum table table)
{
    key->bytes[0] = ROW_ENTRY_SESSIONS;
    store_be64(key->bytes + 1, volume);
    key->bytes[VOLUME_BYTES] = (uint8_t)table;
    key->n = HEAD_BYTES;
    return slice_of(key->bytes, key->n);
}

/* `part` is a session or a hash. */
static struct slice key_of(struct row_key *key, const struct kv__entries *v, enum table table, const uint8_t *part)
{
    table_key(key, v->volume, table);
    return extend(key, part, PART_BYTES);
}

static bool is_within(const struct omap_iter *it, struct slice prefix)
{
    return it->valid && omap_iter_key(it).n > prefix.n && memcmp(omap_iter_key(it).p, prefix.p, prefix.n) == 0;
}

int kv__entries_open(const struct fs *fs, struct slice root, struct kv__entries *out)
{
    if (root.n > FS_ENTRY_ROOT_MAX) return -ENAMETOOLONG;
    *out = (struct kv__entries){fs, fs_volume_at(fs, root), root};
    return out->volume ? 0 : -ENODEV;
}

static bool has_fewer_rows(const struct fs *fs, struct slice prefix, unsigned limit)
{
    struct omap_iter it;
    unsigned count = 0;
    for (omap_seek(&it, fs->map, prefix); count < limit && is_within(&it, prefix); omap_next(&it)) count++;
    return count < limit;
}

/* ---- sessions ---- */

static bool decode_session(struct slice row, struct kv__entry_session *out)
{
    struct reader in = reader_of(row);
    out->renewed = get_u64(&in);
    return kv_entry_session_next(&in, &out->is);
}

bool kv__entry_session_load(const struct kv__entries *v, struct kv_uuid id, struct kv__entry_session *out)
{
    struct row_key key;
    struct slice row;
    return omap_get(v->fs->map, key_of(&key, v, SESSIONS, id.bytes), &row) && decode_session(row, out);
}

bool kv__entry_session_next(const struct kv__entries *v, struct kv__entry_session *session)
{
    struct row_key key;
    struct omap_iter it;
    key_of(&key, v, SESSIONS, session->is.id.bytes);
    omap_seek(&it, v->fs->map, extend(&key, "", 1));
    return is_within(&it, slice_of(key.bytes, HEAD_BYTES)) && decode_session(omap_iter_value(&it), session);
}

void kv__entry_session_save(const struct kv__entries *v, const struct kv__entry_session *session)
{
    struct row_key key;
    struct buf row = {0};
    check(kv_uuid_is_set(session->is.id));
    put_u64(&row, session->renewed);
    kv_entry_session_encode(&session->is, &row);
    omap_put(v->fs->map, key_of(&key, v, SESSIONS, session->is.id.bytes), buf_slice(&row));
    buf_free(&row);
}

void kv__entry_session_delete(const struct kv__entries *v, struct kv_uuid id)
{
    struct row_key key;
    omap_del(v->fs->map, key_of(&key, v, SESSIONS, id.bytes));
}

/* ---- holds ---- */

struct hold {
    struct kv_uuid session;
    uint64_t named;
    struct slice key;
};

static bool decode_hold(struct slice row, struct hold *out)
{
    struct reader in = reader_of(row);
    out->session = kv_uuid_get(&in);
    out->named = get_u64(&in);
    out->key = get_bytes(&in, reader_left(&in));
    return !in.bad;
}

static bool load_hold(const struct kv__entries *v, const uint8_t *hash, struct hold *out)
{
    struct row_key key;
    struct slice row;
    return omap_get(v->fs->map, key_of(&key, v, HOLDS, hash), &row) && decode_hold(row, out);
}

static struct slice by_session_key(struct row_key *key, const struct kv__entries *v, struct kv_uuid session,
                                   struct hash hash)
{
    key_of(key, v, HOLDS_BY_SESSION, session.bytes);
    return extend(key, hash.bytes, sizeof hash.bytes);
}

struct kv_uuid kv__entry_holder(const struct kv__entries *v, struct slice key, const struct fs_entry *entry)
{
    struct hold hold;
    const struct hash hash = hash_of(key);
    bool holds = entry->exists && load_hold(v, hash.bytes, &hold) && hold.named == entry->named;
    return holds && slice_eq(hold.key, key) ? hold.session : (struct kv_uuid){0};
}

bool kv__entry_is_present(const struct fs_entry *file, struct kv_uuid holder)
{
    return file->exists && (!file->label.ephemeral || kv_uuid_is_set(holder));
}

int kv__entry_find(const struct kv__entries *v, struct slice key, struct kv__found *out)
{
    int err = fs_entry_find(v->fs, v->root, key, &out->path, &out->file);
    out->key = key;
    out->holder = kv__entry_holder(v, key, &out->file);
    out->present = kv__entry_is_present(&out->file, out->holder);
    return err;
}

void kv__entry_unhold(const struct kv__entries *v, struct slice key)
{
    struct row_key row_key;
    struct hold hold;
    const struct hash hash = hash_of(key);
    if (!load_hold(v, hash.bytes, &hold)) return;
    omap_del(v->fs->map, by_session_key(&row_key, v, hold.session, hash));
    omap_del(v->fs->map, key_of(&row_key, v, HOLDS, hash.bytes));
}

void kv__entry_hold(const struct kv__entries *v, struct slice key, uint64_t named, struct kv_uuid session)
{
    struct row_key row_key;
    struct buf row = {0};
    const struct hash hash = hash_of(key);
    kv__entry_unhold(v, key);
    kv_uuid_put(&row, session);
    put_u64(&row, named);
    put_bytes(&row, key);
    omap_put(v->fs->map, key_of(&row_key, v, HOLDS, hash.bytes), buf_slice(&row));
    omap_put(v->fs->map, by_session_key(&row_key, v, session, hash), (struct slice){0});
    buf_free(&row);
}

unsigned kv__entry_holds(const struct kv__entries *v, struct kv_uuid session, struct buf *keys)
{
    struct row_key key;
    struct omap_iter it;
    struct hold hold;
    unsigned count = 0;
    struct slice prefix = key_of(&key, v, HOLDS_BY_SESSION, session.bytes);
    for (omap_seek(&it, v->fs->map, prefix); is_within(&it, prefix); omap_next(&it), count++) {
        struct slice hash = slice_after(omap_iter_key(&it), prefix.n);
        if (keys && hash.n == PART_BYTES && load_hold(v, hash.p, &hold)) put_slice16(keys, hold.key);
    }
    return count;
}

struct kv_uuid kv__entry_claimant(const struct kv__entries *v, struct slice key)
{
    struct hold hold;
    const struct hash hash = hash_of(key);
    return load_hold(v, hash.bytes, &hold) && slice_eq(hold.key, key) ? hold.session : (struct kv_uuid){0};
}

bool kv__entry_hold_next(const struct kv__entries *v, struct kv__hold_cursor *cursor, struct buf *key)
{
    struct row_key row_key;
    struct omap_iter it;
    struct hold hold;
    key_of(&row_key, v, HOLDS, cursor->hash);
    omap_seek(&it, v->fs->map, extend(&row_key, "", 1));
    if (!is_within(&it, slice_of(row_key.bytes, HEAD_BYTES)) || omap_iter_key(&it).n != HEAD_BYTES + PART_BYTES)
        return false;
    memcpy(cursor->hash, omap_iter_key(&it).p + HEAD_BYTES, PART_BYTES);
    if (!load_hold(v, cursor->hash, &hold)) return false;
    buf_clear(key);
    put_bytes(key, hold.key);
    return true;
}

/* ---- lock delays ---- */

/* The value of a lock delay or of a grace period. */
struct period {
    uint64_t until;
    struct slice name;
};

static struct period decode_period(struct slice row)
{
    struct reader in = reader_of(row);
    uint64_t until = get_u64(&in);
    return (struct period){until, get_bytes(&in, reader_left(&in))};
}

static uint64_t end_of_period(const struct fs *fs, struct slice key)
{
    struct slice row;
    return omap_get(fs->map, key, &row) ? decode_period(row).until : 0;
}

static void save_period(const struct fs *fs, struct slice key, struct period period)
{
    struct buf row = {0};
    put_u64(&row, period.until);
    put_bytes(&row, period.name);
    omap_put(fs->map, key, buf_slice(&row));
    buf_free(&row);
}

static uint64_t end_of_delay(const struct kv__entries *v, const uint8_t *hash)
{
    struct row_key key;
    return end_of_period(v->fs, key_of(&key, v, DELAYS, hash));
}

void kv__entry_delay(const struct kv__entries *v, struct slice key, uint64_t until)
{
    struct row_key row_key;
    uint8_t time[sizeof until];
    const struct hash hash = hash_of(key);
    const struct period delay = {until, v->fs->level >= LEVEL_0_9 ? key : slice_str("")};
    save_period(v->fs, key_of(&row_key, v, DELAYS, hash.bytes), delay);
    store_be64(time, until);
    table_key(&row_key, v->volume, DELAYS_BY_END);
    extend(&row_key, time, sizeof time);
    omap_put(v->fs->map, extend(&row_key, hash.bytes, sizeof hash.bytes), (struct slice){0});
}

bool kv__entry_is_delayed(const struct kv__entries *v, struct slice key, uint64_t now)
{
    const struct hash hash = hash_of(key);
    return now < end_of_delay(v, hash.bytes);
}

/* The key of a lock delay from LEVEL_0_8 is empty, and may be anywhere. */
static bool is_in_tree(const struct kv__entries *v, struct slice key, struct slice tree)
{
    struct buf path = {0};
    if (!key.n || kv_path_contains(tree, v->root)) return true;
    fs_entry_find(v->fs, v->root, key, &path, &(struct fs_entry){0});
    bool is_inside = kv_path_contains(tree, buf_slice(&path));
    buf_free(&path);
    return is_inside;
}

uint64_t kv__entry_time_to_stop(const struct kv__entries *v, struct slice tree, uint64_t now)
{
    struct row_key key;
    struct omap_iter it;
    struct hold hold;
    struct kv__entry_session s;
    uint64_t longest = 0;
    if (!kv_path_contains(tree, v->root) && !kv_path_contains(v->root, tree)) return 0;
    struct slice prefix = table_key(&key, v->volume, HOLDS);
    for (omap_seek(&it, v->fs->map, prefix); is_within(&it, prefix); omap_next(&it)) {
        if (!decode_hold(omap_iter_value(&it), &hold) || !kv__entry_session_load(v, hold.session, &s)) continue;
        if (kv_lock_delay_of(&s.is) > longest && is_in_tree(v, hold.key, tree)) longest = kv_lock_delay_of(&s.is);
    }
    prefix = table_key(&key, v->volume, DELAYS);
    for (omap_seek(&it, v->fs->map, prefix); is_within(&it, prefix); omap_next(&it)) {
        const struct period delay = decode_period(omap_iter_value(&it));
        if (delay.until > now + longest && is_in_tree(v, delay.name, tree)) longest = delay.until - now;
    }
    return longest;
}

void kv__entry_delays_sweep(const struct kv__entries *v, uint64_t now)
{
    struct row_key first, key;
    struct omap_iter it;
    struct hash hash;
    struct slice prefix = table_key(&first, v->volume, DELAYS_BY_END);
    for (unsigned n = 0; n < SWEPT_DELAYS && omap_seek(&it, v->fs->map, prefix) && is_within(&it, prefix); n++) {
        struct slice rest = slice_after(omap_iter_key(&it), prefix.n);
        if (rest.n != sizeof now + sizeof hash.bytes || load_be64(rest.p) > now) break;
        memcpy(hash.bytes, rest.p + sizeof now, sizeof hash.bytes);
        omap_del(v->fs->map, omap_iter_key(&it));
        if (end_of_delay(v, hash.bytes) <= now) omap_del(v->fs->map, key_of(&key, v, DELAYS, hash.bytes));
    }
}

/* ---- grace periods ---- */

static struct slice owner_key(struct row_key *key, uint64_t owner)
{
    uint8_t bytes[sizeof owner];
    store_be64(bytes, owner);
    table_key(key, 0, GRACE);
    return extend(key, bytes, sizeof bytes);
}

void kv__entry_grace_add(const struct fs *fs, uint64_t owner, struct slice tree, uint64_t until)
{
    struct row_key key;
    check(fs->level >= LEVEL_0_9);
    if (!has_fewer_rows(fs, owner_key(&key, owner), FEW_TREES)) tree = slice_str("");
    const struct hash hash = hash_of(tree);
    const struct slice whole_key = extend(&key, hash.bytes, sizeof hash.bytes);
    if (until > end_of_period(fs, whole_key)) save_period(fs, whole_key, (struct period){until, tree});
}

void kv__entry_grace_sweep(const struct fs *fs, uint64_t owner, uint64_t time)
{
    struct row_key key;
    struct omap_iter it;
    const struct slice prefix = owner_key(&key, owner);
    for (omap_seek(&it, fs->map, prefix); is_within(&it, prefix);) {
        if (decode_period(omap_iter_value(&it)).until > time) {
            omap_next(&it);
        } else {
            omap_del(fs->map, omap_iter_key(&it));
            omap_seek(&it, fs->map, prefix);
        }
    }
}

bool kv__entry_grace_covers(const struct fs *fs, struct slice path, uint64_t now)
{
    struct row_key key;
    struct omap_iter it;
    const struct slice prefix = table_key(&key, 0, GRACE);
    for (omap_seek(&it, fs->map, prefix); is_within(&it, prefix); omap_next(&it)) {
        const struct period grace = decode_period(omap_iter_value(&it));
        if (now < grace.until && kv_path_contains(grace.name, path)) return true;
    }
    return false;
}

/* ---- whole volumes ---- */

static bool has_few_rows(const struct kv__entries *v, enum table table)
{
    struct row_key key;
    return has_fewer_rows(v->fs, table_key(&key, v->volume, table), FEW_ROWS);
}

bool kv__entry_locks_are_few(const struct kv__entries *v)
{
    return has_few_rows(v, SESSIONS) && has_few_rows(v, HOLDS);
}

static uint32_t count_of_lock_files(const struct kv__entries *v)
{
    struct row_key key;
    struct slice row;
    bool found = omap_get(v->fs->map, table_key(&key, v->volume, LOCK_FILES), &row) && row.n == sizeof(uint32_t);
    return found ? load_u32(row.p) : 0;
}

void kv__entry_count_file(const struct kv__entries *v, bool is_new)
{
    struct row_key key;
    uint8_t row[sizeof(uint32_t)];
    uint32_t count = count_of_lock_files(v);
    if (v->fs->level >= LEVEL_0_9 || count == (is_new ? FEW_ROWS : 0)) return;
    count = is_new ? count + 1 : count - 1;
    store_u32(row, count);
    if (count)
        omap_put(v->fs->map, table_key(&key, v->volume, LOCK_FILES), slice_of(row, sizeof row));
    else
        omap_del(v->fs->map, table_key(&key, v->volume, LOCK_FILES));
}

bool kv__entry_lock_files_are_few(const struct kv__entries *v) { return count_of_lock_files(v) < FEW_ROWS; }

/* An absent row reads as zeros. */
static struct reader read_row(const struct fs *fs, uint64_t volume, enum table table)
{
    struct row_key key;
    struct slice row;
    return reader_of(omap_get(fs->map, table_key(&key, volume, table), &row) ? row : slice_str(""));
}

bool kv__entry_service_load(const struct fs *fs, uint64_t volume, struct kv__entry_service *out)
{
    struct reader in = read_row(fs, volume, SERVICE);
    out->stamp = get_u64(&in);
    out->began_at = get_u64(&in);
    out->root = get_bytes(&in, reader_left(&in));
    return !in.bad;
}

void kv__entry_service_save(const struct fs *fs, uint64_t volume, const struct kv__entry_service *service)
{
    struct row_key key;
    struct buf row = {0};
    put_u64(&row, service->stamp);
    put_u64(&row, service->began_at);
    put_bytes(&row, service->root);
    omap_put(fs->map, table_key(&key, volume, SERVICE), buf_slice(&row));
    buf_free(&row);
}

struct kv__entry_reserve kv__entry_reserve_load(const struct kv__entries *v)
{
    struct reader in = read_row(v->fs, v->volume, RESERVE);
    struct kv__entry_reserve reserve = {.keys = get_u64(&in)};
    reserve.stamp = get_u64(&in);
    return reserve;
}

void kv__entry_reserve_save(const struct kv__entries *v, struct kv__entry_reserve reserve)
{
    struct row_key key;
    uint8_t row[2 * sizeof(uint64_t)];
    store_u64(row, reserve.keys);
    store_u64(row + 8, reserve.stamp);
    if (reserve.keys)
        omap_put(v->fs->map, table_key(&key, v->volume, RESERVE), slice_of(row, sizeof row));
    else
        omap_del(v->fs->map, table_key(&key, v->volume, RESERVE));
}

uint64_t kv__entry_rows_after(const struct fs *fs, uint64_t volume)
{
    struct row_key key;
    struct omap_iter it;
    omap_seek(&it, fs->map, table_key(&key, volume + 1, SESSIONS));
    bool found = is_within(&it, slice_of(key.bytes, 1)) && omap_iter_key(&it).n > VOLUME_BYTES;
    return found ? load_be64(omap_iter_key(&it).p + 1) : 0;
}

void kv__entry_rows_drop(const struct fs *fs, uint64_t volume)
{
    struct row_key key;
    struct omap_iter it;
    struct slice prefix = slice_of(table_key(&key, volume, SESSIONS).p, VOLUME_BYTES);
    while (omap_seek(&it, fs->map, prefix) && is_within(&it, prefix)) omap_del(fs->map, omap_iter_key(&it));
}
