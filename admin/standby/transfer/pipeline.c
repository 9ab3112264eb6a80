/* pipeline.c - see pipeline.h. */
#include "admin/standby/transfer/pipeline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BATCHES = 32,
    WINDOW_BYTES = 4 * MIB, /* of the reads, and also of the imports */
    RECORDS_MAX = KV_SNAPSHOT_RANGES_MAX,
    RECORD_BYTES_MAX = 128 * KIB,
    PACED_BATCHES_PER_S = 4,
    PACED_BYTES_MIN = 16 * KIB,
};
#define REPORT_NS (10 * NS_PER_S)

struct batch {
    struct buf records, ranges;
    uint64_t count, data_bytes, shared_bytes, skipped;
    struct fs_position cursor;
    struct kv_request read, import;
};

struct standby_pipeline {
    struct standby_link *link;
    struct kv_site_state *state;
    int (*review)(void *ctx);
    void *ctx;
    uint64_t batch_bytes;
    /* Batches are numbered. Those from `importing` on are with the standby, and those from `reading` on with the
     * source. */
    uint64_t importing, reading, filling;
    struct batch batches[BATCHES];
};

static struct batch *batch_at(struct standby_pipeline *p, uint64_t number) { return &p->batches[number % BATCHES]; }

static void clear(struct batch *batch)
{
    buf_free(&batch->records);
    buf_free(&batch->ranges);
    kv_request_free(&batch->read);
    kv_request_free(&batch->import);
    *batch = (struct batch){0};
}

struct standby_pipeline *standby__pipeline_new(struct standby_link *link, int (*review)(void *ctx), void *ctx)
{
    struct standby_pipeline *p = xcalloc(1, sizeof *p);
    p->link = link;
    p->review = review;
    p->ctx = ctx;
    p->state = &link->of_standby.state;
    p->batch_bytes = FS_DELTA_DATA_MAX;
    while (link->settings.rate && p->batch_bytes > max_u64(link->settings.rate / PACED_BATCHES_PER_S, PACED_BYTES_MIN))
        p->batch_bytes /= 2;
    return p;
}

void standby__pipeline_free(struct standby_pipeline *p)
{
    for (unsigned i = 0; i < BATCHES; i++) clear(&p->batches[i]);
    free(p);
}

/* ---- reading ---- */

static struct kv_op read_op(uint32_t snapshot, const struct buf *ranges, uint64_t bytes, enum standby_form form)
{
    if (form != STANDBY_PLAIN)
        return (struct kv_op){.code = KV_DELTA_READ,
                              .off2 = snapshot,
                              .len = bytes,
                              .flags = form == STANDBY_ALL_BLOCKS ? KV_DELTA_ALL_BLOCKS : 0,
                              .data = buf_slice(ranges)};
    return (struct kv_op){
        .code = KV_SNAPSHOT_READ, .off = KV_SNAPSHOT_NAMED | snapshot, .len = bytes, .data = buf_slice(ranges)};
}

int standby__read_range(struct standby_link *link, uint32_t snapshot, const struct kv_file_range *range,
                        enum standby_form form, struct buf *out)
{
    struct buf ranges = {0};
    kv_file_range_encode(range, &ranges);
    const struct kv_op op = read_op(snapshot, &ranges, range->len, form);
    int err = standby_ask(link->source, &op, NULL, out);
    buf_free(&ranges);
    return err;
}

struct short_path {
    char text[KV_STANDBY_ERROR_MAX / 2];
};

/* The start of a long path could name another file, so it is left out. */
static struct short_path short_path(struct standby_link *link, uint64_t ino)
{
    struct short_path result = {""};
    struct buf path = {0};
    standby__path(link, ino, &path);
    size_t at = 0, from = 0;
    if (path.n >= sizeof result.text) {
        at = (size_t)snprintf(result.text, sizeof result.text, "inode %" PRIu64 ", whose path ends with ", ino);
        from = path.n - (sizeof result.text - 1 - at);
    }
    for (; from < path.n; from++) result.text[at++] = (char)(path.p[from] < ' ' ? '?' : path.p[from]);
    buf_free(&path);
    return result;
}

int standby__unreadable(struct standby_link *link, uint64_t ino)
{
    return standby__fail(
        link, -EIO,
        "the source cannot read a file; replace or delete %s there, or run `quorumfs standby set --skip-damaged`",
        short_path(link, ino).text);
}

static void leave_out(struct standby_link *link, const struct kv_file_range *range)
{
    bool skips = link->settings.skip_damaged, is_logged = link->unreadable.ino == range->ino;
    link->unreadable = *range;
    if (skips || !is_logged)
        trace_warn(link->trace, "standby: the source cannot read a part of %s; %s", short_path(link, range->ino).text,
                   skips ? "the copy has a hole there" : "the copy has its earlier version, if there is one");
}

/* Finds the unreadable ranges of a batch. */
static int read_one_by_one(struct standby_pipeline *p, struct batch *batch)
{
    struct buf records = {0};
    struct fs_record record;
    int err = 0;
    for (struct reader in = reader_of(buf_slice(&batch->records)); !err && fs_record_next(&in, &record);) {
        const struct kv_file_range range = {record.ino, record.off, record.len};
        if (record.kind == FS_RECORD_DATA)
            err =
                standby__read_range(p->link, p->state->progress.target.id, &range, STANDBY_SEGMENTS, &batch->read.data);
        if (err == -EIO) {
            err = 0;
            leave_out(p->link, &range);
            record.kind = p->link->settings.skip_damaged ? FS_RECORD_HOLE : FS_RECORD_MISSING;
            batch->data_bytes -= range.len;
            batch->skipped += p->link->settings.skip_damaged;
        }
        fs_record_encode(&record, &records);
    }
    buf_free(&batch->records);
    batch->records = records;
    return err;
}

/* Appends a record and the stored bytes for each segment of a FS_RECORD_DATA. */
static bool split_record(struct fs_record record, struct reader *segments, struct buf *records, struct buf *data)
{
    uint8_t table[FS_PACK_ENCODED_MAX];
    struct kv_segment segment;
    for (const uint64_t end = record.off + record.len; record.off < end; record.off += record.len) {
        if (!kv_segment_next(segments, end - record.off, &segment)) return false;
        record.kind = segment.pack.sizes ? FS_RECORD_PACKED : FS_RECORD_DATA;
        record.len = segment.len;
        if (segment.pack.sizes) record.value = slice_of(table, (size_t)(fs_pack_put(table, &segment.pack) - table));
        fs_record_encode(&record, records);
        put_bytes(data, segment.stored);
    }
    return true;
}

/* Turns the records and the segments that were read into those of an import. */
static int take_segments(struct standby_link *link, struct batch *batch)
{
    struct buf records = {0}, data = {0};
    struct reader segments = reader_of(buf_slice(&batch->read.data));
    struct fs_record record;
    bool valid = true;
    buf_reserve(&data, batch->read.data.n);
    for (struct reader in = reader_of(buf_slice(&batch->records)); valid && fs_record_next(&in, &record);) {
        if (record.kind == FS_RECORD_DATA)
            valid = split_record(record, &segments, &records, &data);
        else
            fs_record_encode(&record, &records);
    }
    valid = valid && reader_done(&segments) && data.n <= batch->data_bytes;
    buf_free(&batch->records);
    buf_free(&batch->read.data);
    batch->records = records;
    batch->read.data = data;
    if (!valid) return QE_FRAME;
    link->fetched_bytes -= batch->data_bytes - data.n;
    standby__pace_refund(link, batch->data_bytes - data.n);
    return 0;
}

/* ---- importing ---- */

static int start_import(struct standby_pipeline *p)
{
    struct batch *batch = batch_at(p, p->reading);
    struct buf cursor = {0};
    int err = batch->data_bytes ? kv_request_finish(&batch->read) : 0;
    if (err == -EIO) err = read_one_by_one(p, batch);
    if (!err && batch->data_bytes) err = take_segments(p->link, batch);
    if (err) return standby__site_failed(p->link, p->link->source, err);
    fs_position_encode(&batch->cursor, &cursor);
    const struct kv_op op = {.code = KV_STANDBY_IMPORT,
                             .off = p->state->step,
                             .len = batch->skipped,
                             .name = buf_slice(&cursor),
                             .name2 = buf_slice(&batch->records),
                             .data = buf_slice(&batch->read.data)};
    p->state->step = kv_standby_next_step(&op);
    kv_request_start(&batch->import, standby_waiter(p->link->standby), &op);
    kv_request_free(&batch->read);
    buf_free(&cursor);
    p->reading++;
    return 0;
}

static int finish_import(struct standby_pipeline *p)
{
    struct batch *batch = batch_at(p, p->importing);
    struct kv_standby_progress *progress = &p->state->progress;
    check(p->importing < p->reading);
    int err = kv_request_finish(&batch->import);
    if (err == -ENOTEMPTY)
        return standby__fail(
            p->link, err,
            "the standby has files of its own in a volume that the source would replace or delete; "
            "`quorumfs volume list` shows it there. If the source has not deleted that volume, give it "
            "--no-standby there too. Otherwise, on the standby, run `quorumfs standby promote --force`, "
            "save the files with `quorumfs backup --path PATH FILE`, run `quorumfs volume delete PATH "
            "--recursive --force`, and pair the clusters again");
    if (err) return standby__site_failed(p->link, p->link->standby, err);
    progress->left -= min_u64(progress->left, batch->data_bytes);
    progress->error[0] = '\0';
    clear(batch);
    p->importing++;
    return 0;
}

/* ---- flow ---- */

/* After a failure, one batch at a time is enough to find out whether it persists. */
static bool exceeds_window(struct standby_pipeline *p, uint64_t first, uint64_t end)
{
    uint64_t bytes = 0;
    for (uint64_t number = first; number < end; number++) bytes += batch_at(p, number)->data_bytes;
    return bytes >= WINDOW_BYTES || end - first >= (p->state->progress.error[0] ? 1 : BATCHES / 2);
}

static bool is_read(const struct batch *batch) { return !batch->data_bytes || batch->read.done; }

/* Passes on the batches that are ready, and waits for those that exceed a window. */
static int advance(struct standby_pipeline *p)
{
    int err = 0;
    while (!err) {
        if (batch_at(p, p->importing)->import.done || exceeds_window(p, p->importing, p->reading))
            err = finish_import(p);
        else if (p->reading < p->filling &&
                 (is_read(batch_at(p, p->reading)) || exceeds_window(p, p->reading, p->filling)))
            err = start_import(p);
        else
            break;
    }
    return err;
}

/* No import may be in flight when another transfer begins. */
static int run_review(struct standby_pipeline *p)
{
    int verdict = p->review(p->ctx), err = 0;
    while (verdict && !err && p->importing < p->reading) err = finish_import(p);
    return err ? err : verdict;
}

static int send_batch(struct standby_pipeline *p)
{
    struct standby_link *link = p->link;
    struct batch *batch = batch_at(p, p->filling);
    int err = standby__pace(link, batch->data_bytes + batch->records.n);
    if (!err && clock_now(link->source->clock) - link->reported_at >= REPORT_NS) {
        err = standby__report(link, NULL);
        if (!err) err = run_review(p);
    }
    if (err) return err;
    const struct kv_op op = read_op(p->state->progress.target.id, &batch->ranges, batch->data_bytes, STANDBY_SEGMENTS);
    if (batch->data_bytes) kv_request_start(&batch->read, standby_waiter(link->source), &op);
    link->fetched_bytes += batch->data_bytes;
    batch->cursor = p->state->cursor;
    p->filling++;
    check(p->filling - p->importing < BATCHES);
    return advance(p);
}

int standby__pipeline_drain(struct standby_pipeline *p)
{
    int err = send_batch(p);
    while (!err && p->reading < p->filling) err = start_import(p);
    while (!err && p->importing < p->reading) err = finish_import(p);
    return err;
}

static int add_to_batch(struct standby_pipeline *p, const struct fs_record *record)
{
    struct batch *batch = batch_at(p, p->filling);
    uint64_t data_bytes = record->kind == FS_RECORD_DATA ? record->len : 0;
    bool full = batch->count == RECORDS_MAX || batch->records.n >= RECORD_BYTES_MAX ||
                batch->shared_bytes >= FS_DELTA_SHARE_MAX || batch->data_bytes + data_bytes > p->batch_bytes;
    int err = full ? send_batch(p) : 0;
    if (err) return err;
    batch = batch_at(p, p->filling);
    fs_record_encode(record, &batch->records);
    if (data_bytes)
        kv_file_range_encode(&(struct kv_file_range){record->ino, record->off, record->len}, &batch->ranges);
    batch->count++;
    batch->data_bytes += data_bytes;
    if (record->donor) batch->shared_bytes += record->len;
    return 0;
}

int standby__pipeline_add(struct standby_pipeline *p, const struct fs_record *record)
{
    if (record->kind != FS_RECORD_DATA) return add_to_batch(p, record);
    uint64_t end = record->off + record->len;
    int err = 0;
    for (struct fs_record part = *record; !err && part.off < end; part.off += part.len) {
        part.len = min_u64(end - part.off, p->batch_bytes);
        err = add_to_batch(p, &part);
    }
    return err;
}

void standby__pipeline_mark(struct standby_pipeline *p, const struct fs_position *cursor)
{
    p->state->cursor = *cursor;
}

void standby__pipeline_skip(struct standby_pipeline *p) { batch_at(p, p->filling)->skipped++; }
