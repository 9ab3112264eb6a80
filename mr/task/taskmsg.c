/* taskmsg.c - tasks and results as bytes (task.h). A decoder takes all of its input or answers -EBADMSG.
 *
 * - A *map task* is u8 0; u32 task, attempt; bytes32 path; u64 size, offset, length; i64 mtime; u64 stream length,
 *   mark; u32 name depth; and bytes32 name (empty: the path). A u32 count of further whole files follows, each with
 *   the same fields from the path on, except offset, length and stream length.
 * - RESULT is u8 phase; u32 task, attempt; u8 outcome (0 done, 1 failed, 2 map outputs unreadable, 3 unreachable;
 *   plus 128 for lack of space or 64 for a fault of the data); u64 digest of a map output
 *   (CRC of its blocks' headers << 32 | CRC of its header
 *   and index); u32 n, n x u64 lost; bytes32 reason, stderr, counters; and the piece of a map task that has written
 *   one. Outcome 2 with nothing lost means that all pieces are gone.
 *
 * A worker's first BEAT follows all its HELD messages and requests tasks.
 *
 * docs/dev/FORMATS.md has the pieces and the counters. */
#include <stdlib.h>

#include "mr/task/task.h"
#include "mr/util.h"

#define LACKS_SPACE 0x80U /* in the byte of the outcome */
#define IS_CERTAIN  0x40U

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

static void code_more(struct codec c, struct task *t)
{
    code_count(c, t->more, t->more_n, 36);
    codec_expect(c, t->more_n < MR_TASK_FILES_MAX);
    for (uint32_t i = 0; i < t->more_n; i++) {
        struct input_file *f = &t->more[i];
        mr__code_path(c, &f->path);
        code_u64(c, f->size);
        code_i64(c, f->mtime_ns);
        code_u64(c, f->mark);
        code_u32(c, f->name_depth);
        mr__code_text(c, &f->name);
    }
}

static void code_split(struct codec c, struct task *t)
{
    mr__code_path(c, &t->path);
    code_u64(c, t->size);
    code_u64(c, t->off);
    code_u64(c, t->len);
    codec_expect(c, t->off <= t->size && t->len <= t->size - t->off);
    code_i64(c, t->mtime_ns);
    code_u64(c, t->stream_bytes);
    code_u64(c, t->mark);
    code_u32(c, t->name_depth);
    mr__code_text(c, &t->name);
    code_u8(c, t->once);
    code_more(c, t);
}

static void code_sources(struct codec c, struct task *t)
{
    code_count(c, t->sources, t->sources_n, 36);
    for (size_t i = 0; i < t->sources_n; i++) {
        struct run_source *s = &t->sources[i];
        mr__code_path(c, &s->path);
        code_u32(c, s->parts);
        code_u32(c, s->part);
        code_u64(c, s->tag);
        code_u64(c, s->at.off);
        code_u64(c, s->at.bytes);
        codec_expect(c, s->part < s->parts && s->at.bytes <= UINT64_MAX - s->at.off);
    }
}

void mr__task_code_pieces(struct codec c, struct task *t)
{
    if (!codec_has(c, t->uses_pieces)) return;
    if (c.reads) t->uses_pieces = true;
    code_count(c, t->pieces, t->pieces_n, sizeof *t->pieces);
    for (size_t i = 0; i < t->pieces_n; i++) mr__piece_code(c, &t->pieces[i]);
}

static void code_task(struct codec c, struct task *t)
{
    code_at_most(c, t->phase, SCHED_REDUCE);
    code_u32(c, t->no);
    code_u32(c, t->attempt);
    (t->phase == SCHED_MAP ? code_split : code_sources)(c, t);
    mr__task_code_pieces(c, t);
}

void mr__task_encode(struct buf *b, const struct task *t) { ENCODE(code_task, t, b); }

int mr__task_decode(struct slice in, struct task *out)
{
    if (DECODE_ALL(code_task, out, in)) return 0;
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

static void code_counters(struct codec c, struct counters *counters)
{
    SCOPED_BUF encoded = {0};
    if (!c.reads) mr__counters_encode(&encoded, counters);
    code_buf32(c, encoded);
    codec_expect(c, mr__counters_decode(buf_slice(&encoded), counters));
}

static void code_result(struct codec c, struct task_result *r)
{
    unsigned outcome = r->outcome | (r->lacks_space ? LACKS_SPACE : 0) | (r->is_certain ? IS_CERTAIN : 0);
    code_at_most(c, r->phase, SCHED_REDUCE);
    code_u32(c, r->no);
    code_u32(c, r->attempt);
    code_u8(c, outcome);
    if (c.reads) r->outcome = (enum task_outcome)(outcome & ~(LACKS_SPACE | IS_CERTAIN));
    if (c.reads) r->is_certain = outcome & IS_CERTAIN;
    if (c.reads) r->lacks_space = outcome & LACKS_SPACE;
    code_u64(c, r->digest);
    code_count(c, r->lost, r->lost_n, sizeof *r->lost);
    for (size_t i = 0; i < r->lost_n; i++) code_u64(c, r->lost[i]);
    code_buf32(c, r->why);
    code_buf32(c, r->err);
    codec_expect(c, r->outcome <= TASK_UNREACHED && r->err.n <= MR_STDERR_MAX);
    code_counters(c, &r->counters);
    if (codec_has(c, r->piece.bytes)) mr__piece_code(c, &r->piece);
    codec_expect(c, !r->piece.bytes || (r->piece.map == r->no && r->piece.attempt == r->attempt));
}

void mr__result_encode(struct buf *b, const struct task_result *r) { ENCODE(code_result, r, b); }

int mr__result_decode(struct slice in, struct task_result *out)
{
    if (DECODE_ALL(code_result, out, in)) return 0;
    mr__result_free(out);
    return -EBADMSG;
}
