/* taskmsg.c - tasks and results as bytes (task.h). A decoder takes all of its input or answers -EBADMSG. */
#include <stdlib.h>

#include "mr/task/task.h"
#include "mr/util.h"

#define LACKS_SPACE 0x80U /* in the byte of the outcome */

void mr__task_free(struct task *t)
{
    free(t->path);
    free(t->name);
    for (uint32_t i = 0; i < t->more_n; i++) {
        free(t->more[i].path);
        free(t->more[i].name);
    }
    free(t->more);
    for (size_t i = 0; i < t->sources_n; i++) free(t->sources[i].path);
    free(t->sources);
    free(t->pieces);
    *t = (struct task){0};
}

static void put_more(struct buf *b, const struct task *t)
{
    put_u32(b, t->more_n);
    for (uint32_t i = 0; i < t->more_n; i++) {
        mr__put_text(b, t->more[i].path);
        put_u64(b, t->more[i].size);
        put_i64(b, t->more[i].mtime_ns);
        put_u64(b, t->more[i].mark);
        put_u32(b, t->more[i].name_depth);
        mr__put_text(b, t->more[i].name);
    }
}

void mr__task_put_pieces(struct buf *b, const struct task *t)
{
    if (!t->uses_pieces) return;
    put_u32(b, (uint32_t)t->pieces_n);
    for (size_t i = 0; i < t->pieces_n; i++) mr__piece_put(b, &t->pieces[i]);
}

void mr__task_get_pieces(struct reader *r, struct task *t)
{
    if (r->bad || !reader_left(r)) return;
    size_t n = get_u32(r);
    if (n > reader_left(r) / sizeof *t->pieces) r->bad = true;
    t->uses_pieces = true;
    t->pieces = r->bad ? NULL : xcalloc(n + 1, sizeof *t->pieces);
    while (!r->bad && t->pieces_n < n) t->pieces[t->pieces_n++] = mr__piece_get(r);
}

void mr__task_encode(struct buf *b, const struct task *t)
{
    put_u8(b, (uint8_t)t->phase);
    put_u32(b, t->no);
    put_u32(b, t->attempt);
    if (t->phase == SCHED_MAP) {
        put_slice32(b, slice_str(t->path));
        put_u64(b, t->size);
        put_u64(b, t->off);
        put_u64(b, t->len);
        put_i64(b, t->mtime_ns);
        put_u64(b, t->stream_bytes);
        put_u64(b, t->mark);
        put_u32(b, t->name_depth);
        mr__put_text(b, t->name);
        put_u8(b, t->once);
        put_more(b, t);
        mr__task_put_pieces(b, t);
        return;
    }
    put_u32(b, (uint32_t)t->sources_n);
    for (size_t i = 0; i < t->sources_n; i++) {
        const struct run_source *s = &t->sources[i];
        put_slice32(b, slice_str(s->path));
        put_u32(b, s->parts);
        put_u32(b, s->part);
        put_u64(b, s->tag);
        put_u64(b, s->at.off);
        put_u64(b, s->at.bytes);
    }
    mr__task_put_pieces(b, t);
}

static char *get_path(struct reader *r)
{
    char *path = mr__get_text(r);
    if (!path) r->bad = true;
    return path;
}

static void get_more(struct reader *r, struct task *t)
{
    uint32_t n = get_u32(r);
    if (n >= MR_TASK_FILES_MAX) r->bad = true;
    t->more = r->bad ? NULL : xcalloc(n + 1, sizeof *t->more);
    while (!r->bad && t->more_n < n) {
        struct input_file *f = &t->more[t->more_n++];
        f->path = get_path(r);
        f->size = get_u64(r);
        f->mtime_ns = get_i64(r);
        f->mark = get_u64(r);
        f->name_depth = get_u32(r);
        f->name = mr__get_text(r);
    }
}

static void get_sources(struct reader *r, struct task *t)
{
    size_t n = get_u32(r);
    if (n > reader_left(r) / 36) r->bad = true;
    t->sources = r->bad ? NULL : xcalloc(n + 1, sizeof *t->sources);
    while (!r->bad && t->sources_n < n) {
        struct run_source *s = &t->sources[t->sources_n];
        s->path = get_path(r);
        s->parts = get_u32(r);
        s->part = get_u32(r);
        s->tag = get_u64(r);
        s->at.off = get_u64(r);
        s->at.bytes = get_u64(r);
        if (s->part >= s->parts || s->at.bytes > UINT64_MAX - s->at.off) r->bad = true;
        t->sources_n++;
    }
}

int mr__task_decode(struct slice in, struct task *out)
{
    struct reader r = reader_of(in);

    *out = (struct task){0};
    uint8_t phase = get_u8(&r);
    out->phase = phase == SCHED_MAP ? SCHED_MAP : SCHED_REDUCE;
    out->no = get_u32(&r);
    out->attempt = get_u32(&r);
    if (phase > SCHED_REDUCE) {
        r.bad = true;
    } else if (phase == SCHED_MAP) {
        out->path = get_path(&r);
        out->size = get_u64(&r);
        out->off = get_u64(&r);
        out->len = get_u64(&r);
        out->mtime_ns = get_i64(&r);
        out->stream_bytes = get_u64(&r);
        out->mark = get_u64(&r);
        out->name_depth = get_u32(&r);
        out->name = mr__get_text(&r);
        out->once = get_u8(&r) != 0;
        get_more(&r, out);
        if (out->off > out->size || out->len > out->size - out->off) r.bad = true;
    } else {
        get_sources(&r, out);
    }
    mr__task_get_pieces(&r, out);
    if (reader_done(&r)) return 0;
    mr__task_free(out);
    return -EBADMSG;
}

void mr__result_lose(struct task_result *r, uint64_t tag)
{
    r->lost = xrealloc(r->lost, (r->lost_n + 1) * sizeof *r->lost);
    r->lost[r->lost_n++] = tag;
}

void mr__result_free(struct task_result *r)
{
    free(r->lost);
    buf_free(&r->why);
    buf_free(&r->err);
    mr__counters_free(&r->counters);
    *r = (struct task_result){0};
}

void mr__result_encode(struct buf *b, const struct task_result *r)
{
    struct buf counters = {0};
    mr__counters_encode(&counters, &r->counters);
    put_u8(b, (uint8_t)r->phase);
    put_u32(b, r->no);
    put_u32(b, r->attempt);
    put_u8(b, (uint8_t)(r->outcome | (r->lacks_space ? LACKS_SPACE : 0)));
    put_u64(b, r->digest);
    put_u32(b, (uint32_t)r->lost_n);
    for (size_t i = 0; i < r->lost_n; i++) put_u64(b, r->lost[i]);
    put_slice32(b, buf_slice(&r->why));
    put_slice32(b, buf_slice(&r->err));
    put_slice32(b, buf_slice(&counters));
    if (r->piece.bytes) mr__piece_put(b, &r->piece);
    buf_free(&counters);
}

int mr__result_decode(struct slice in, struct task_result *out)
{
    struct reader r = reader_of(in);

    *out = (struct task_result){0};
    uint8_t phase = get_u8(&r);
    out->no = get_u32(&r);
    out->attempt = get_u32(&r);
    uint8_t outcome = get_u8(&r);
    out->lacks_space = outcome & LACKS_SPACE;
    outcome &= (uint8_t)~LACKS_SPACE;
    out->digest = get_u64(&r);
    uint32_t lost_n = get_u32(&r);
    for (uint32_t i = 0; i < lost_n && !r.bad; i++) {
        uint64_t tag = get_u64(&r);
        if (!r.bad) mr__result_lose(out, tag);
    }
    put_bytes(&out->why, get_slice32(&r));
    put_bytes(&out->err, get_slice32(&r));
    struct slice counters = get_slice32(&r);
    if (reader_left(&r)) out->piece = mr__piece_get(&r);
    if (out->piece.bytes && (out->piece.map != out->no || out->piece.attempt != out->attempt)) r.bad = true;
    out->phase = phase == SCHED_MAP ? SCHED_MAP : SCHED_REDUCE;
    out->outcome = (enum task_outcome)outcome;
    if (reader_done(&r) && phase <= SCHED_REDUCE && outcome <= TASK_UNREACHED && out->err.n <= MR_STDERR_MAX &&
        mr__counters_decode(counters, &out->counters))
        return 0;
    mr__result_free(out);
    return -EBADMSG;
}
