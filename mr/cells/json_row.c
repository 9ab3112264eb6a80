/* json_row.c - see json_row.h. The paths are sorted, so those that lead into one object are adjacent. */
#include "mr/cells/json_row.h"

#include <stdlib.h>

#include "base/json_reader.h"
#include "mr/util.h"

#define MODEL_BYTES_MAX (64U * KIB)
#define LEARN_EACH      16U /* of the lines that differ from the model */

/* A value of the model. An array is one value, and so is an object that is a cell. */
struct mr_json_step {
    size_t start, end;
    struct mr_json_cell *cell; /* may be NULL */
    unsigned depth;
    bool leads_on; /* An object here would have cells. */
};

/* The names lie in `text`. */
static struct mr_json_cell *cells_of(struct dialect d, struct slice names, struct buf *text, size_t *count)
{
    SCOPED_BUF space = {0};
    *count = names.n ? mr__fields_count(d, names) : 0;
    struct mr_json_cell *cells = xcalloc(*count + 1, sizeof *cells);
    buf_reserve(text, names.n + 1);
    for (size_t i = 0; i < *count; i++) {
        struct slice name = text_trim(mr__fields_take(d, &names, &(bool){false}, &space));
        cells[i].path = slice_of(text->p + text->n, name.n);
        put_bytes(text, name);
    }
    return cells;
}

static int by_path(const void *a, const void *b)
{
    return slice_cmp(((const struct mr_json_cell *)a)->path, ((const struct mr_json_cell *)b)->path);
}

int mr__json_header(struct slice list, struct buf *header)
{
    struct mr_json_row row = {0};
    row.cells = cells_of(MR_COMMAS, list, &row.paths, &row.count);
    qsort(row.cells, row.count, sizeof *row.cells, by_path);
    int distinct = row.count && row.cells[0].path.n == 0 ? -EINVAL : 0;
    for (size_t i = 0; distinct >= 0 && i < row.count; i++) {
        if (i && slice_eq(row.cells[i - 1].path, row.cells[i].path)) continue;
        if (distinct++) put_u8(header, '\t');
        mr__put_between_tabs(header, row.cells[i].path, true);
    }
    mr__json_row_free(&row);
    return distinct;
}

void mr__json_row_open(struct mr_json_row *row, struct slice header)
{
    *row = (struct mr_json_row){0};
    row->cells = cells_of(MR_QUOTED_TABS, header, &row->paths, &row->count);
    for (size_t i = 1; i < row->count; i++) check(by_path(&row->cells[i - 1], &row->cells[i]) < 0);
}

void mr__json_row_free(struct mr_json_row *row)
{
    free(row->cells);
    buf_free(&row->paths);
    buf_free(&row->decoded);
    buf_free(&row->model);
    free(row->steps);
}

/* The cells whose paths lead into one object. Their first `prefix` bytes name that object. */
struct scope {
    struct mr_json_cell *first, *end;
    size_t prefix;
};

/* Returns the cell of a member, or NULL, and sets the scope of its own members. */
static inline struct mr_json_cell *match(const struct scope *outer, struct slice name, struct scope *inner)
{
    struct mr_json_cell *own = NULL;
    size_t end = outer->prefix + name.n;
    *inner = (struct scope){.prefix = end + 1};
    for (struct mr_json_cell *cell = outer->first; cell < outer->end; cell++) {
        bool continues = cell->path.n > end && cell->path.p[end] == '.';
        if (!continues && cell->path.n != end) continue;
        if (!slice_eq(slice_sub(cell->path, outer->prefix, name.n), name)) continue;
        if (!continues) {
            own = cell;
            continue;
        }
        if (!inner->first) inner->first = cell;
        inner->end = cell + 1;
    }
    return own;
}

static inline void fill(struct mr_json_row *row, struct mr_json_cell *cell, struct slice text)
{
    if (cell->is_present) row->repeated = cell;
    cell->is_present = true;
    cell->text = text;
}

static inline void read_value(struct mr_json_row *row, struct json_reader *in, struct mr_json_cell *cell)
{
    int token = cell ? json_read_peek(in) : 0;
    const uint8_t *start = in->p;
    if (token == '"' || token == 'n') {
        fill(row, cell, json_read_string(in));
        return;
    }
    json_read_skip(in);
    if (cell) fill(row, cell, slice_of(start, (size_t)(in->p - start)));
}

/* The reader's limit bounds the recursion. */
static void read_object(struct mr_json_row *row, struct json_reader *in, const struct scope *scope)
{
    struct scope inner;
    if (!json_read_object(in)) return;
    for (struct slice name; json_read_next_member(in, &name);) {
        struct mr_json_cell *cell = match(scope, name, &inner);
        bool enters = (inner.first || (row->learns && !cell)) && json_read_peek(in) == '{';
        const uint8_t *start = in->p;
        if (enters) {
            read_object(row, in, &inner);
            if (cell) fill(row, cell, slice_of(start, (size_t)(in->p - start)));
            if (cell) row->learns = false;
            continue;
        }
        read_value(row, in, cell);
        if (!row->learns) continue;
        array_reserve(row->steps, row->steps_n, row->steps_cap, 16);
        row->steps[row->steps_n++] = (struct mr_json_step){(size_t)(start - in->start), (size_t)(in->p - in->start),
                                                           cell, in->depth, inner.first != NULL};
    }
}

static struct json_reader start_line(struct mr_json_row *row, struct slice line)
{
    buf_reserve(&row->decoded, line.n);
    struct json_reader in = json_reader_of(line, row->decoded.p);
    in.accepts_nan = true;
    row->repeated = NULL;
    for (size_t i = 0; i < row->count; i++) row->cells[i] = (struct mr_json_cell){.path = row->cells[i].path};
    return in;
}

static enum mr_json_fault parse(struct mr_json_row *row, struct slice line)
{
    struct json_reader in = start_line(row, line);
    row->learns = row->misses++ % LEARN_EACH == 0 && line.n <= MODEL_BYTES_MAX;
    if (row->learns) row->model.n = row->steps_n = 0;
    if (json_read_peek(&in) != '{') return MR_JSON_INVALID;
    read_object(row, &in, &(struct scope){row->cells, row->cells + row->count, 0});
    if (!json_read_done(&in)) return in.depth > JSON_READ_DEPTH_MAX ? MR_JSON_TOO_DEEP : MR_JSON_INVALID;
    if (row->repeated) return MR_JSON_REPEATED;
    if (row->learns) put_bytes(&row->model, line);
    return MR_JSON_VALID;
}

static inline bool take_text(struct json_reader *in, const uint8_t *text, size_t length)
{
    if ((size_t)(in->end - in->p) < length || memcmp(in->p, text, length) != 0) return false;
    in->p += length;
    return true;
}

/* Returns true if the line is the model with other valid values. */
static bool follow_model(struct mr_json_row *row, struct slice line)
{
    if (row->model.n == 0) return false;
    struct json_reader in = start_line(row, line);
    size_t at = 0;
    for (size_t i = 0; i < row->steps_n; i++) {
        const struct mr_json_step *step = &row->steps[i];
        if (!take_text(&in, row->model.p + at, step->start - at)) return false;
        if (step->leads_on && json_read_peek(&in) == '{') return false;
        in.depth = step->depth;
        read_value(row, &in, step->cell);
        at = step->end;
    }
    return take_text(&in, row->model.p + at, row->model.n - at) && json_read_done(&in);
}

enum mr_json_fault mr__json_row_read(struct mr_json_row *row, struct slice line, struct buf *out)
{
    enum mr_json_fault fault = follow_model(row, line) ? MR_JSON_VALID : parse(row, line);
    if (fault) return fault;
    for (size_t i = 0; i < row->count; i++) {
        if (i) put_u8(out, '\t');
        mr__put_between_tabs(out, row->cells[i].text, true);
    }
    return MR_JSON_VALID;
}
