/* owners.c - see owners.h. */
#include "fs/accounts/owners.h"

#include <stdlib.h>

#include "fs/snapshots/history.h"
#include "fs/inode.h"
#include "fs/accounts/quota.h"

enum {
    SLOT_BYTES = 8,
    TABLE_ROWS_MAX = 1 << 18, /* The survey runs when memory is short, so it ignores what its tables cannot hold. */
};

struct fs_owner_survey {
    struct buf cursor;     /* the next key */
    struct omap *bytes;    /* by uid */
    struct omap *retained; /* likewise, for saved rows */
    struct omap *accounts; /* the saved rows by account */
    struct omap *contents; /* The inode for each number of contents that is not its own. Inodes precede extents. */
    uint64_t snapshot_bytes;
};

struct fs_owner_survey *fs_owner_survey_new(void)
{
    struct fs_owner_survey *survey = xmalloc(sizeof *survey);
    *survey = (struct fs_owner_survey){
        .bytes = omap_new(), .retained = omap_new(), .accounts = omap_new(), .contents = omap_new()};
    put_u8(&survey->cursor, 0);
    return survey;
}

void fs_owner_survey_free(struct fs_owner_survey *survey)
{
    if (!survey) return;
    buf_free(&survey->cursor);
    omap_free(survey->bytes);
    omap_free(survey->retained);
    omap_free(survey->accounts);
    omap_free(survey->contents);
    free(survey);
}

static uint64_t table_get(const struct omap *table, uint64_t key, uint64_t fallback)
{
    struct key k;
    struct slice value;
    return omap_get(table, fs__key_id(&k, ROW_ACCOUNT, key), &value) ? load_u64(value.p) : fallback;
}

static void table_put(struct omap *table, uint64_t key, uint64_t value)
{
    struct key k;
    uint8_t encoded[sizeof value];
    if (omap_count(table) >= TABLE_ROWS_MAX && !table_get(table, key, 0)) return;
    store_u64(encoded, value);
    omap_put(table, fs__key_id(&k, ROW_ACCOUNT, key), slice_of(encoded, sizeof encoded));
}

static void charge(struct omap *accounts, struct fs_payers payers, uint64_t bytes)
{
    for (const uint64_t *id = payers.ids; id < payers.ids + FS_PAYERS; id++)
        if (*id) table_put(accounts, *id, table_get(accounts, *id, 0) + bytes);
}

/* A name also has a directory entry, and an extent in the log a payload row, each of about the same size. */
static unsigned weight_of(uint8_t kind, struct slice value)
{
    enum { LOG_EXTENT_BYTES_MAX = 16 };
    if (kind == ROW_NAME || (kind == ROW_EXTENT && value.n <= LOG_EXTENT_BYTES_MAX)) return 2;
    return kind == ROW_INODE || kind == ROW_XATTR || kind == ROW_TARGET || kind == ROW_EXTENT;
}

static void count_row(struct fs_owner_survey *survey, const struct fs *fs, const struct omap_iter *it)
{
    struct inode inode;
    struct saved_row saved;
    struct slice key = omap_iter_key(it), value = omap_iter_value(it);
    uint64_t bytes = SLOT_BYTES + key.n + value.n;
    bool is_saved = fs__saved_row(it, &saved);
    if (is_saved) {
        survey->snapshot_bytes += bytes;
        key = saved.key;
        value = saved.value;
    }
    uint8_t kind = key.p[0];
    uint64_t weight = weight_of(kind, value);
    if (!weight || !fs__key_has_id(key)) return;
    uint64_t id = fs__key_get_id(key), ino = kind == ROW_EXTENT ? table_get(survey->contents, id, id) : id;
    if (is_saved ? !fs__saved_inode(fs->map, ino, saved.id, &inode) : fs__inode_get(fs->map, ino, &inode) != 0) return;
    if (kind == ROW_INODE && fs__is_regular(&inode) && inode.contents != ino)
        table_put(survey->contents, inode.contents, ino);
    struct omap *sums = is_saved ? survey->retained : survey->bytes;
    table_put(sums, inode.a.uid, table_get(sums, inode.a.uid, 0) + weight * bytes);
    if (is_saved) charge(survey->accounts, fs__payers_of_inode(fs->map, &inode), weight * bytes);
}

static void rank(const struct omap *sums, struct fs_owner *largest, unsigned count)
{
    struct omap_iter it;
    for (omap_seek(&it, sums, slice_of("", 1)); it.valid; omap_next(&it)) {
        struct fs_owner owner = {(uint32_t)fs__key_get_id(omap_iter_key(&it)), load_u64(omap_iter_value(&it).p)};
        for (unsigned i = 0; i < count; i++) {
            const struct fs_owner other = largest[i];
            if (other.bytes >= owner.bytes) continue;
            largest[i] = owner;
            owner = other;
        }
    }
}

bool fs_owner_survey_step(struct fs_owner_survey *survey, const struct fs *fs, unsigned rows, struct fs_owners *out)
{
    struct omap_iter it;
    check(rows > 0);
    for (omap_seek(&it, fs->map, buf_slice(&survey->cursor)); it.valid && rows; omap_next(&it), rows--)
        count_row(survey, fs, &it);
    if (it.valid) {
        buf_clear(&survey->cursor);
        put_bytes(&survey->cursor, omap_iter_key(&it));
        return false;
    }
    fs_owners_clear(out);
    out->snapshot_bytes = survey->snapshot_bytes;
    out->retained = omap_snapshot(survey->accounts);
    rank(survey->bytes, out->largest, FS_OWNERS_MAX);
    rank(survey->retained, &out->retainer, 1);
    return true;
}

void fs_owners_clear(struct fs_owners *owners)
{
    omap_free(owners->retained);
    *owners = (struct fs_owners){0};
}

uint64_t fs_owners_retained(const struct fs_owners *owners, uint64_t account)
{
    return owners->retained ? table_get(owners->retained, account, 0) : 0;
}

uint64_t fs_owners_next_account(const struct fs_owners *owners, uint64_t after)
{
    struct key k;
    struct omap_iter it;
    if (!owners->retained || after == UINT64_MAX) return 0;
    omap_seek(&it, owners->retained, fs__key_id(&k, ROW_ACCOUNT, after + 1));
    return it.valid ? fs__key_get_id(omap_iter_key(&it)) : 0;
}
