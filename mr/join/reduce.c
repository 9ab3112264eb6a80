/* reduce.c - the reducer of a join that shuffles (map.c).
 *
 * It keeps the other table's rows of the current key, and streams the input's rows past them. Rows that exceed its
 * memory go to a run file, which is read again for each row of the input. That costs less than the output it gives. */
#include <stdlib.h>
#include <unistd.h>

#include "mr/job/join.h"
#include "mr/join/join_rows.h"
#include "mr/cells/varint.h"
#include "mr/util.h"

#define TOUCH_STEPS 1024U

struct reducer {
    const struct program_context *c;
    const struct mr_join *join;
    const struct merge_options *space;
    struct sink *out;
    struct buf key, line;
    uint64_t steps, bytes; /* of progress */
    int64_t matched;

    /* For the current key: */
    struct buf rows;           /* the first of the other table, each a slice32 */
    struct run_writer *writer; /* for the further ones, until the input's rows begin */
    char *path;
    bool spilled, saw_input;
};

static void step(struct reducer *r)
{
    if (++r->steps % TOUCH_STEPS) return;
    r->c->touch(r->c->arg, r->bytes);
    r->bytes = 0;
}

static void forget_rows(struct reducer *r)
{
    mr__run_abandon(r->writer);
    if (r->spilled) unlink(r->path);
    r->writer = NULL;
    r->spilled = r->saw_input = false;
    buf_clear(&r->rows);
}

static int keep_row(struct reducer *r, struct slice text)
{
    if (r->saw_input) return QE_CORRUPT;
    if (r->join->kind == MR_JOIN_ANTI && r->rows.n) return 0;
    if (r->rows.n < r->space->memory) {
        put_slice32(&r->rows, text);
        return 0;
    }
    int rc = r->writer ? 0 : mr__run_create(r->path, 1, &r->writer);
    r->spilled = true;
    if (rc == 0) mr__run_add(r->writer, 0, (struct slice){0}, text);
    return rc;
}

static void write_line(struct reducer *r)
{
    if (r->out->err == 0) r->out->line(r->out, buf_slice(&r->line));
    buf_clear(&r->line);
    step(r);
}

static void write_match(struct reducer *r, struct slice text, struct slice added)
{
    put_bytes(&r->line, text);
    put_bytes(&r->line, added);
    write_line(r);
}

static int match_spilled(struct reducer *r, struct slice text)
{
    struct merge *merge = NULL;
    size_t failed = 0;
    int rc = r->writer ? mr__run_finish(r->writer, NULL, NULL) : 0;
    r->writer = NULL;
    if (rc == 0) rc = mr__merge_open(&(struct run_source){.path = r->path, .parts = 1}, 1, r->space, &merge, &failed);
    if (rc < 0) return rc;
    struct sorted *rows = mr__merge_sorted(merge);
    for (struct slice key, added; rows->next(rows, &key, &added);) write_match(r, text, added);
    rc = rows->err;
    mr__merge_close(merge);
    return rc;
}

static int match_row(struct reducer *r, struct slice text)
{
    r->saw_input = true;
    if (r->rows.n) r->matched++;
    if (r->rows.n == 0 && r->join->kind != MR_JOIN_INNER) {
        mr__join_put_unmatched(&r->line, r->join, text);
        write_line(r);
    }
    if (r->join->kind == MR_JOIN_ANTI) return 0;
    for (struct reader rows = reader_of(buf_slice(&r->rows)); reader_left(&rows);)
        write_match(r, text, get_slice32(&rows));
    return r->spilled ? match_spilled(r, text) : 0;
}

static bool take_place(struct reducer *r, struct slice *text)
{
    uint64_t task, file, offset;
    if (!mr__take_varint(text, &task) || !mr__take_varint(text, &file) || !mr__take_varint(text, &offset)) return false;
    if (r->rows.n == 0)
        mr__account_note(mr__account_of(r->c->counters, r->c->format), MR_ROWS_UNMATCHED, 1,
                         (struct mr_place){(uint32_t)task, (uint32_t)file, offset}, (struct slice){0});
    return true;
}

static int take_pair(struct reducer *r, struct slice key, struct slice value)
{
    if (value.n == 0) return QE_CORRUPT;
    if (!slice_eq(key, buf_slice(&r->key))) {
        forget_rows(r);
        buf_clear(&r->key);
        put_bytes(&r->key, key);
    }
    r->bytes += key.n + value.n;
    step(r);
    struct slice text = slice_after(value, 1);
    if (value.p[0] != MR_JOIN_OTHER && !take_place(r, &text)) return QE_CORRUPT;
    return (value.p[0] == MR_JOIN_OTHER ? keep_row : match_row)(r, text);
}

int mr__join_reduce(const struct program_context *c, const struct merge_options *space, struct sorted *in,
                    struct sink *out, struct buf *why)
{
    struct reducer r = {.c = c, .join = &c->format->table.join, .space = space, .out = out};
    int rc = 0;
    check(out->line);
    r.path = str_printf("%s/%s", space->dir, space->name);
    for (struct slice key, value; rc == 0 && out->err == 0 && in->next(in, &key, &value);)
        rc = take_pair(&r, key, value);
    if (rc < 0)
        buf_printf(why, "cannot keep the rows of the key '%s' in %s: %s", text_show(buf_slice(&r.key)).text, space->dir,
                   err_text(rc));
    if (r.matched) mr__counters_add(c->counters, slice_str(MR_JOIN_MATCHED), r.matched);
    forget_rows(&r);
    free(r.path);
    buf_free(&r.rows);
    buf_free(&r.key);
    buf_free(&r.line);
    if (rc < 0) return rc;
    return out->err ? out->err : in->err;
}
