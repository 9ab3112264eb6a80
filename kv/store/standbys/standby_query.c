/* standby_query.c - the queries of a transfer between two clusters. See standby_exec.h. */
#include "fs/snapshots/unsent.h"
#include "kv/store/snapshots/pins.h"
#include "kv/store/standbys/standby_exec.h"

_Static_assert(FS_DELTA_LISTED_MAX <= (uint64_t)KV_DATA_MAX, "the data of a listing is read like that of one reply");

static int site_status(const struct kv__store *st, const struct kv_op *op, struct buf *out)
{
    struct fs_attr root;
    struct fs_usage usage;
    if (fs_getattr(&st->fs, FS_ROOT_INO, &root)) return -EUCLEAN;
    fs_usage(&st->fs, &usage);
    const uint64_t unsent = min_u64(fs_unsent_bytes(st->map, st->fs.newest.id), st->fs.newest.bytes);
    const struct kv_site_status status = {.state = kv__site_state(st),
                                          .newest = kv__snapshot_ref(&st->fs.newest),
                                          .newest_bytes = st->fs.newest.bytes - unsent,
                                          .next_ino = st->fs.newest.next_ino,
                                          .lineage = root.btime,
                                          .empty = usage.files + usage.dirs == 1 && !root.size && !root.has_xattr};
    kv_site_status_encode(&status, out);
    bool extended = op->code == KV_STANDBY_STATE;
    if (extended) {
        kv_site_extension_encode(&status.state, out);
        put_i64(out, kv__standby_current_at(st));
    }
    for (struct kv_standby standby = {0}; op->flags & KV_STANDBY_WITH_LIST && kv__standby_next_shown(st, &standby);) {
        kv_standby_encode(&standby, out);
        if (extended) kv_standby_extension_encode(&standby, out);
    }
    return 0;
}

static void list_origins(const struct kv__store *st, const struct kv_op *op, struct buf *out)
{
    struct fs_snapshot s = {.id = (uint32_t)min_u64(op->off, UINT32_MAX)};
    for (uint64_t count = 0; count < op->len && fs_snapshot_next(&st->fs, s.id, &s); count++) {
        const struct kv_origin origin = kv__origin_of(st, kv__snapshot_ref(&s));
        kv_origin_encode(&origin, out);
    }
}

enum { GAIN_MIN = 512 }; /* pays for an extent of its own, and bounds the number of segments */
#define NO_SEGMENT SIZE_MAX

struct writer {
    struct kv__result *res;
    bool all_blocks;
    size_t open; /* the offset of the last segment if that is plain, or NO_SEGMENT */
};

static bool stays_packed(const struct writer *w, const struct fs_piece *piece)
{
    if (!piece->pack.sizes) return false;
    return piece->pack.stored.bytes + GAIN_MIN <= piece->len ||
           (w->all_blocks && w->res->data.n < 2 * FS_DELTA_DATA_MAX);
}

static void add_piece(void *writer, const struct fs_piece *piece)
{
    struct writer *w = writer;
    struct buf *out = &w->res->data;
    if (stays_packed(w, piece)) {
        w->open = NO_SEGMENT;
        put_u32(out, piece->len);
        kv_optional_pack_encode(&piece->pack, out);
        kv__result_piece(w->res, piece, out->n)->stays_packed = true;
        buf_extend(out, piece->pack.stored.bytes);
        return;
    }
    if (w->open == NO_SEGMENT) {
        w->open = out->n;
        put_u32(out, 0);
        kv_optional_pack_encode(&(struct fs_pack){0}, out);
    }
    store_u32(out->p + w->open, load_u32(out->p + w->open) + piece->len);
    kv__result_append(w->res, piece);
}

/* Answers DELTA_READ, which passes packed blocks on as they are. See struct kv_segment. */
static int read_segments(const struct fs *tree, const struct kv_op *op, struct kv__result *res)
{
    struct reader in = reader_of(op->data);
    struct kv_file_range range;
    uint64_t left = op->len;
    if (left > FS_DELTA_DATA_MAX || op->flags > KV_DELTA_ALL_BLOCKS) return -EINVAL;
    for (unsigned n = 0; n < KV_SNAPSHOT_RANGES_MAX && kv_file_range_next(&in, &range); n++) {
        struct writer writer = {res, op->flags & KV_DELTA_ALL_BLOCKS, NO_SEGMENT};
        if (range.len > left) return -EINVAL;
        const int64_t got = fs_read(tree, range.ino, range.off, (uint32_t)range.len, add_piece, &writer);
        if (got != (int64_t)range.len) return got < 0 ? (int)got : -EINVAL;
        left -= range.len;
    }
    return reader_done(&in) && left == 0 ? 0 : -EINVAL;
}

static int read_records(const struct fs *tree, struct slice records, struct kv__result *res)
{
    struct fs_record record;
    int err = 0;
    for (struct reader in = reader_of(records); !err && fs_record_next(&in, &record);)
        if (record.kind == FS_RECORD_DATA)
            err = kv__query_range(tree, record.ino, record.off, (uint32_t)record.len, res);
    return err;
}

/* Appends the data of the ranges of a DELTA_HASH or DELTA_READ, or else that of the records. */
static int read_data(const struct kv__store *st, const struct kv_op *op, struct slice records, struct kv__result *res)
{
    struct fs_view view;
    if (!fs_delta_view_open(&view, &st->fs, op->off2, true)) return -ESTALE;
    const struct fs tree = {.map = view.map, .extended = true, .view = true};
    int err;
    if (op->code == KV_DELTA_HASH)
        err = kv__tree_query(st, &tree, op, res);
    else if (op->code == KV_DELTA_READ)
        err = read_segments(&tree, op, res);
    else
        err = read_records(&tree, records, res);
    fs_view_close(&view);
    return view.exhausted ? -EAGAIN : err;
}

static int delta_page(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct reader in = reader_of(op->data);
    struct buf records = {0};
    struct fs_delta delta = {
        .from = op->off, .to = op->off2, .donors = st->local.donors, .at = fs_position_decode(&in)};
    delta.until = fs_position_decode(&in);
    delta.others = get_bytes(&in, min_u64(reader_left(&in) / sizeof(uint32_t), FS_DELTA_OTHERS_MAX) * sizeof(uint32_t));
    delta.with_options = op->mode == KV_DELTA_WITH_OPTIONS;
    delta.style = op->mode >= KV_DELTA_LISTING && !delta.with_options ? FS_DELTA_LISTING : FS_DELTA_CHANGES;
    if (op->mode == KV_DELTA_LAST_RIGHTS) delta.style = FS_DELTA_LAST_RIGHTS;
    if (!reader_done(&in) || op->mode > KV_DELTA_LAST_RIGHTS) return -EINVAL;
    int err = fs_delta_page(&st->fs, &delta, &records);
    fs_position_encode(&delta.at, &res->data);
    if (op->mode != KV_DELTA_SIZE) put_bytes(&res->data, buf_slice(&records));
    if (!err && op->mode == KV_DELTA_LISTING_HASH) err = read_data(st, op, buf_slice(&records), res);
    res->reply.off = delta.data_bytes;
    buf_free(&records);
    return err;
}

int kv__standby_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct kv__gap gap;
    int err = 0;
    switch (op->code) {
    case KV_STANDBY_ORIGINS:
        list_origins(st, op, &res->data);
        break;
    case KV_STANDBY_GAP:
        if (kv__gap_next(st, op->ino, &gap)) kv_gap_encode(&gap.range, &res->data);
        break;
    case KV_STANDBY_GET:
        put_slice16(&res->data, kv__site_get(st, KV__SITE_KEY, 0));
        put_bytes(&res->data, kv__site_get(st, KV__SITE_SETTINGS, 0));
        break;
    case KV_DELTA:
        err = delta_page(st, op, res);
        break;
    case KV_DELTA_HASH:
    case KV_DELTA_READ:
        err = read_data(st, op, (struct slice){0}, res);
        break;
    case KV_INODE_PATH:
        err = op->ino == FS_ROOT_INO ? 0 : fs_volume_key(&st->fs, op->ino, &res->data);
        break;
    default:
        err = site_status(st, op, &res->data);
        break;
    }
    if (err) kv__query_blank(st, res);
    res->reply.data = buf_slice(&res->data);
    res->more = err == -EAGAIN;
    return res->more ? QE_BUSY : err;
}

void kv__standby_hash(const struct kv_op *op, kv_hash_fn *hash, struct kv__result *res)
{
    bool of_listing = op->code == KV_DELTA && op->mode == KV_DELTA_LISTING_HASH;
    if (res->reply.status < 0 || (!of_listing && op->code != KV_DELTA_HASH)) return;
    if (!hash) {
        res->reply.status = -EOPNOTSUPP;
        return;
    }
    struct buf hashes = {0};
    struct reader data = reader_of(buf_slice(&res->data));
    struct kv_file_range range;
    if (of_listing) {
        const struct fs_position next = fs_position_decode(&data);
        fs_position_encode(&next, &hashes);
        hash(get_bytes(&data, reader_left(&data)), buf_extend(&hashes, KV_HASH_BYTES));
    }
    for (struct reader in = reader_of(op->data); !of_listing && kv_file_range_next(&in, &range);)
        hash(get_bytes(&data, range.len), buf_extend(&hashes, KV_HASH_BYTES));
    buf_free(&res->data);
    res->data = hashes;
    res->reply.data = buf_slice(&res->data);
}
