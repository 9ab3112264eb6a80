/* namesakes.c - see namesakes.h. Each path of a delegation has two rows, whose keys are LOCK_ROW_WANTED, 0, 0 and four
 * more numbers:
 *
 *     0, ino, session, hash       lists the paths of a file. No hash is 0.
 *     hash, group, ino, session   finds the files of a path. The group is the session, or 0 after a recall. */
#include "kv/store/locks/namesakes.h"

#include <sys/stat.h>

#include "kv/store/locks/locks.h"

#define PATHS_MAX 64U /* A delegation that gains more is recalled, which bounds its rows. */

enum { NUMBERS = 4, PREFIX_NUMBERS = 2 };
enum { PATH_INO = 1, PATH_SESSION, PATH_HASH };
enum { FILE_GROUP = 1, FILE_INO, FILE_SESSION };

/* ---- rows ---- */

struct row {
    uint64_t v[NUMBERS];
};

struct row_key {
    uint8_t bytes[1 + (PREFIX_NUMBERS + NUMBERS) * ORDERED_MAX];
};

static struct slice key_of(struct row_key *key, struct row row, unsigned numbers)
{
    size_t n = 1;
    key->bytes[0] = LOCK_ROW_WANTED;
    for (unsigned i = 0; i < PREFIX_NUMBERS; i++) n += store_ordered(key->bytes + n, 0);
    for (unsigned i = 0; i < numbers; i++) n += store_ordered(key->bytes + n, row.v[i]);
    return slice_of(key->bytes, n);
}

/* Moves *row to the next one. Returns false unless its first `fixed` numbers stay the same. */
static bool next(const struct omap *map, struct row *row, unsigned fixed)
{
    struct row_key key;
    struct omap_iter it;
    const struct slice start = key_of(&key, *row, NUMBERS);
    if (omap_seek(&it, map, start) && slice_eq(omap_iter_key(&it), start)) omap_next(&it);
    if (!it.valid) return false;
    const struct slice found = omap_iter_key(&it), prefix = key_of(&key, *row, fixed);
    if (found.n < prefix.n || !slice_eq(slice_of(found.p, prefix.n), prefix)) return false;
    for (size_t i = fixed, at = prefix.n, n; i < NUMBERS; i++, at += n) {
        n = load_ordered(slice_sub(found, at, found.n - at), &row->v[i]);
        if (!n) return false;
    }
    return true;
}

/* Makes next() pass over the rows with the same first `fixed` numbers. */
static void skip_rest(struct row *row, unsigned fixed)
{
    for (unsigned i = fixed; i < NUMBERS; i++) row->v[i] = UINT64_MAX;
}

/* Returns whether that has changed the map. */
static bool set_row(struct omap *map, struct row row, bool present)
{
    struct row_key bytes;
    struct slice value;
    const struct slice key = key_of(&bytes, row, NUMBERS);
    if (!present) return omap_del(map, key);
    if (omap_get(map, key, &value)) return false;
    omap_put(map, key, (struct slice){0});
    return true;
}

static bool append_hash(void *hashes, struct slice path)
{
    put_u64(hashes, hash64(0, path.p, path.n) | 1);
    return true;
}

static struct buf hashes_of(const struct kv__store *st, uint64_t ino)
{
    struct buf hashes = {0};
    if (st->level >= LEVEL_0_11) fs_keys(&st->fs, ino, append_hash, &hashes);
    return hashes;
}

/* Returns a record of the session's delegation, which is a recalled one if there is any, or NULL. */
static const struct kv_lock *delegation_of(const struct lock_table *table, uint64_t session)
{
    const struct kv_lock *found = NULL;
    for (size_t i = 0; i < table->n; i++) {
        const struct kv_lock *record = &table->v[i];
        if (record->session != session || record->state < KV_LOCK_DELEGATED) continue;
        if (!found || record->state == KV_LOCK_RECALLED) found = record;
    }
    return found;
}

void kv__namesakes_update(struct omap *map, uint64_t ino, const struct lock_table *table)
{
    for (struct row path = {{0, ino}}; next(map, &path, PATH_SESSION);) {
        const uint64_t session = path.v[PATH_SESSION], hash = path.v[PATH_HASH];
        const struct kv_lock *record = delegation_of(table, session);
        set_row(map, (struct row){{hash, session, ino, session}}, record && record->state == KV_LOCK_DELEGATED);
        set_row(map, (struct row){{hash, 0, ino, session}}, record && record->state == KV_LOCK_RECALLED);
        set_row(map, path, record != NULL);
    }
}

/* ---- new paths ---- */

bool kv__namesakes_record(struct kv__store *st, uint64_t ino, uint64_t session)
{
    struct buf hashes = hashes_of(st, ino);
    bool is_new = false;
    for (struct reader in = reader_of(buf_slice(&hashes)); reader_left(&in);)
        is_new |= set_row(st->map, (struct row){{0, ino, session, get_u64(&in)}}, true);
    buf_free(&hashes);
    return is_new;
}

static bool has_many_paths(const struct omap *map, uint64_t ino, uint64_t session)
{
    struct row path = {{0, ino, session}};
    for (unsigned count = 0; next(map, &path, PATH_HASH);)
        if (++count > PATHS_MAX) return true;
    return false;
}

static void review_file(struct kv__store *st, uint64_t ino)
{
    struct lock_table table = {0};
    bool changed = false;
    kv__lock_load(st->map, ino, &table);
    for (size_t i = 0; i < table.n; i++) {
        struct kv_lock *record = &table.v[i];
        if (record->state < KV_LOCK_DELEGATED || (i > 0 && record[-1].session == record->session)) continue;
        if (!kv__namesakes_record(st, ino, record->session)) continue;
        if (has_many_paths(st->map, ino, record->session)) record->state = KV_LOCK_RECALLED;
        changed = true;
    }
    if (changed) kv__locks_save(st, ino, &table);
    kv__lock_table_free(&table);
}

/* Any delegated file that has a path may be below a directory. */
static void review_entry(struct kv__store *st, uint64_t parent, struct slice name)
{
    struct fs_attr attr;
    if (fs_lookup(&st->fs, parent, name, &attr) != 0) return;
    if (!S_ISDIR(attr.mode)) return review_file(st, attr.ino);
    for (struct row path = {0}; next(st->map, &path, PATH_INO); skip_rest(&path, PATH_SESSION))
        review_file(st, path.v[PATH_INO]);
}

/* With write-back, a file can be delegated before its creation is committed. A rename can exchange two entries. */
void kv__namesakes_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply)
{
    if (st->level < LEVEL_0_11) return;
    if (op->code == KV_CREATE || op->code == KV_MKNOD || op->code == KV_LINK) review_file(st, reply->attr.ino);
    if (op->code != KV_RENAME) return;
    review_entry(st, op->ino2, op->name2);
    review_entry(st, op->ino, op->name);
}

/* ---- requests ---- */

struct request {
    uint64_t ino;
    bool is_exclusive;
};

static enum kv_lock_type type_taken(const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_lock request;
    return op->code == KV_LOCK && op->mode <= LOCK_WAIT && kv__lock_decode(&in, &request) ? request.type : KV_LOCK_NONE;
}

static bool is_delegated_whole(const struct omap *map, uint64_t ino)
{
    struct lock_table table = {0};
    kv__lock_load(map, ino, &table);
    const bool whole = kv__lock_delegate_of(&table) != 0;
    kv__lock_table_free(&table);
    return whole;
}

/* A session also waits for its own delegations once they are recalled. Otherwise a program that locks and removes one
 * file after another would keep the other mounts out. */
static void find_files(const struct kv__store *st, uint64_t hash, struct request request, struct buf *found)
{
    for (struct row file = {{hash}}; next(st->map, &file, FILE_GROUP);) {
        const uint64_t ino = file.v[FILE_INO];
        if (file.v[FILE_GROUP] == st->cur.id) {
            skip_rest(&file, FILE_INO);
        } else if (ino != request.ino && (request.is_exclusive || is_delegated_whole(st->map, ino))) {
            put_u64(found, ino);
            put_u64(found, file.v[FILE_SESSION]);
        }
    }
}

static void find(const struct kv__store *st, struct request request, struct buf *found)
{
    struct buf hashes = hashes_of(st, request.ino);
    for (struct reader in = reader_of(buf_slice(&hashes)); reader_left(&in);)
        find_files(st, get_u64(&in), request, found);
    buf_free(&hashes);
}

void kv__namesakes_find(const struct kv__store *st, const struct kv_op *op, struct buf *found)
{
    const enum kv_lock_type type = type_taken(op);
    if (type != KV_LOCK_NONE) find(st, (struct request){op->ino, type == KV_LOCK_EXCLUSIVE}, found);
}

bool kv__namesakes_exist(const struct kv__store *st, uint64_t ino)
{
    struct buf found = {0};
    find(st, (struct request){.ino = ino, .is_exclusive = true}, &found);
    const bool exist = found.n > 0;
    buf_free(&found);
    return exist;
}
