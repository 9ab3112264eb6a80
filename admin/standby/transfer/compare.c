/* compare.c - see compare.h. */
#include "admin/standby/transfer/compare.h"

/* One side of a merge. */
struct listing {
    struct standby_pages pages;
    struct fs_record record;
    struct fs_position position; /* of the record, or FS_POSITION_END */
};

struct merge {
    struct standby_comparison *c;
    struct listing wanted, present;
    uint64_t removed;  /* the last inode that only the standby has */
    struct buf ranges; /* struct kv_file_range: the data that both sides have */
};

/* ---- data ---- */

static void start_hashing(struct kv_request *call, struct standby_site *site, uint64_t tree,
                          const struct kv_file_range *ranges, size_t count)
{
    struct buf encoded = {0};
    struct kv_op op = {.code = KV_DELTA_HASH, .off2 = tree};
    for (size_t i = 0; i < count; i++) {
        kv_file_range_encode(&ranges[i], &encoded);
        op.len += ranges[i].len;
    }
    op.data = buf_slice(&encoded);
    kv_request_start(call, standby_waiter(site), &op);
    buf_free(&encoded);
}

/* Unreadable data is a result here, which stays in call->reply.status. */
static int finish_hashing(struct standby_link *link, struct kv_request *call, size_t count)
{
    int err = kv_request_finish(call);
    if (!err && call->data.n != count * KV_HASH_BYTES) err = QE_FRAME;
    return err == -EIO ? 0 : standby__site_failed(link, call->waiter.arg, err);
}

/* Returns 1 without a result if one of several ranges is unreadable. */
static int compare_hashes(const struct standby_comparison *c, const struct kv_file_range *ranges, size_t count)
{
    struct kv_request wanted = {0}, present = {0};
    start_hashing(&wanted, c->link->source, c->of_source, ranges, count);
    start_hashing(&present, c->link->standby, c->of_standby, ranges, count);
    int result = finish_hashing(c->link, &wanted, count);
    if (!result) result = finish_hashing(c->link, &present, count);
    bool readable = !wanted.reply.status && !present.reply.status;
    if (!result && !readable && count > 1) result = 1;
    for (size_t i = 0; !result && i < count; i++) {
        size_t at = i * KV_HASH_BYTES;
        if (readable && memcmp(wanted.data.p + at, present.data.p + at, KV_HASH_BYTES) == 0) continue;
        const struct fs_record data = {
            .kind = FS_RECORD_DATA, .ino = ranges[i].ino, .off = ranges[i].off, .len = ranges[i].len};
        result = c->differs(c->ctx, &data, wanted.reply.status == -EIO);
    }
    kv_request_free(&wanted);
    kv_request_free(&present);
    return result;
}

static int compare_data(struct merge *m)
{
    const struct kv_file_range *ranges = (const void *)m->ranges.p;
    size_t count = m->ranges.n / sizeof *ranges;
    int result = count ? compare_hashes(m->c, ranges, count) : 0;
    if (result > 0)
        for (size_t i = 0; result >= 0 && i < count; i++) result = compare_hashes(m->c, &ranges[i], 1);
    buf_clear(&m->ranges);
    return result;
}

/* ---- listings ---- */

static int advance(struct merge *m, struct listing *side)
{
    int got = standby__next_record(&side->pages, &side->record);
    side->position = got > 0 ? fs_record_position(&side->record) : FS_POSITION_END;
    return got < 0 ? standby__site_failed(m->c->link, side->pages.site, got) : 0;
}

/* A surplus range needs no record, because the source's ranges cover all offsets. */
static int remove_surplus(struct merge *m)
{
    struct fs_record record = m->present.record;
    if (record.ino == m->removed) return 0;
    switch (record.kind) {
    case FS_RECORD_INODE:
        record.kind = FS_RECORD_NO_INODE;
        m->removed = record.ino;
        break;
    case FS_RECORD_XATTR:
        record.kind = FS_RECORD_NO_XATTR;
        break;
    case FS_RECORD_ENTRY:
        record.kind = FS_RECORD_NO_ENTRY;
        break;
    default:
        return 0;
    }
    return m->c->differs(m->c->ctx, &record, false);
}

static int compare_records(struct merge *m)
{
    const struct fs_record *wanted = &m->wanted.record, *present = &m->present.record;
    if (wanted->kind != present->kind || wanted->len != present->len || !slice_eq(wanted->value, present->value))
        return m->c->differs(m->c->ctx, wanted, false);
    if (wanted->kind != FS_RECORD_DATA) return 0;
    const struct kv_file_range range = {wanted->ino, wanted->off, wanted->len};
    buf_append(&m->ranges, &range, sizeof range);
    return m->ranges.n / sizeof range == KV_SNAPSHOT_RANGES_MAX ? compare_data(m) : 0;
}

static int merge_step(struct merge *m)
{
    bool surplus = fs_position_before(&m->present.position, &m->wanted.position);
    bool missing = fs_position_before(&m->wanted.position, &m->present.position);
    int err = surplus   ? remove_surplus(m)
              : missing ? m->c->differs(m->c->ctx, &m->wanted.record, false)
                        : compare_records(m);
    if (!err && !surplus) err = advance(m, &m->wanted);
    if (!err && !missing) err = advance(m, &m->present);
    return err;
}

static struct standby_pages source_pages(const struct standby_comparison *c, enum kv_delta_mode mode)
{
    return (struct standby_pages){
        .site = c->link->source, .to = c->of_source, .mode = mode, .at = c->at, .until = FS_POSITION_VOLUMES};
}

/* Covers the same positions as a page of the source. */
static struct standby_pages standby_pages(const struct standby_comparison *c, const struct standby_pages *source)
{
    return (struct standby_pages){
        .site = c->link->standby, .to = c->of_standby, .mode = source->mode, .at = c->at, .until = source->at};
}

static int merge_page(struct standby_comparison *c)
{
    struct merge m = {.c = c, .wanted.pages = source_pages(c, KV_DELTA_LISTING)};
    int err = standby__site_failed(c->link, c->link->source, standby__one_page(&m.wanted.pages));
    m.present.pages = standby_pages(c, &m.wanted.pages);
    c->at = m.wanted.pages.until = m.wanted.pages.at;
    if (!err) err = standby__pace(c->link, m.wanted.pages.page.n);
    if (!err) err = advance(&m, &m.wanted);
    if (!err) err = advance(&m, &m.present);
    while (!err && min_u64(m.wanted.position.ino, m.present.position.ino) < FS_POSITION_END.ino) err = merge_step(&m);
    if (!err) err = compare_data(&m);
    standby__pages_free(&m.wanted.pages);
    standby__pages_free(&m.present.pages);
    buf_free(&m.ranges);
    return err;
}

int standby__compare_page(struct standby_comparison *c)
{
    struct standby_pages wanted = source_pages(c, KV_DELTA_LISTING_HASH);
    int err = standby__one_page(&wanted);
    struct standby_pages present = standby_pages(c, &wanted);
    const struct standby_site *asked = err ? wanted.site : present.site;
    if (!err) err = standby__one_page(&present);
    bool equal = !err && !fs_position_before(&present.at, &wanted.at) &&
                 slice_eq(get_bytes(&wanted.contents, KV_HASH_BYTES), get_bytes(&present.contents, KV_HASH_BYTES));
    standby__pages_free(&wanted);
    standby__pages_free(&present);
    if (err && err != -EIO) return standby__site_failed(c->link, asked, err);
    if (!equal) return merge_page(c);
    c->at = wanted.at;
    return 0;
}
