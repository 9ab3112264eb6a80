/* columns.c - see columns.h. */
#include "mr/input/columns.h"

#include <stdlib.h>

#include "mr/util.h"

/* Reads the fields of a record in turn. */
struct cursor {
    struct dialect dialect;
    struct slice rest;
    bool done;
    struct buf space;
};

static bool next_field(struct cursor *c, struct slice *field)
{
    if (c->done) return false;
    *field = slice_of(c->rest.p, mr__fields_length(c->dialect, c->rest, 1));
    c->done = field->n == c->rest.n;
    c->rest = slice_after(c->rest, field->n + !c->done);
    return true;
}

static bool next_name(struct cursor *c, struct slice *name)
{
    if (!next_field(c, name)) return false;
    *name = text_trim(mr__fields_unquote(c->dialect, *name, &c->space));
    return true;
}

int mr__column_named(struct dialect d, struct slice header, struct slice name)
{
    struct cursor c = {.dialect = d, .rest = header, .done = name.n == 0};
    struct slice field;
    int found = 0;
    for (int position = 1; next_name(&c, &field); position++)
        if (slice_eq(field, name)) found = found ? -1 : position;
    buf_free(&c.space);
    return found;
}

bool mr__headers_equal(struct dialect d, struct slice a, struct slice b)
{
    struct cursor x = {.dialect = d, .rest = a}, y = {.dialect = d, .rest = b};
    bool equal = true;
    for (struct slice u, v; equal && next_name(&x, &u);) equal = next_name(&y, &v) && slice_eq(u, v);
    buf_free(&x.space);
    buf_free(&y.space);
    return equal && y.done;
}

static int add_column(struct selection *s, struct slice name, struct slice header, const char *path, struct buf *why)
{
    int64_t column = mr__column_named(s->dialect, header, name);
    if (column < 0) {
        buf_printf(why, "the header of %s has several columns '%s'; give --columns a number", path,
                   text_show(name).text);
        return -EINVAL;
    }
    s->by_name &= column != 0;
    if (column) s->width = mr__fields_count(s->dialect, header);
    if (column || (mr__number(name, &column) && column > 0 && column <= INT32_MAX)) {
        s->columns[s->count++] = (uint32_t)column;
        s->highest = (uint32_t)max_u64(s->highest, (uint64_t)column);
        return 0;
    }
    if (header.n)
        buf_printf(why, "--columns names '%s', but the header of %s is '%s'; check the name and --field-separator",
                   text_show(name).text, path, text_show(header).text);
    else
        buf_printf(why, "--columns needs numbers from 1, or names and --header, not '%s'", text_show(name).text);
    return -EINVAL;
}

int mr__selection_open(struct selection *s, struct dialect d, const char *list, struct slice header, const char *path,
                       struct buf *why)
{
    struct cursor c = {.dialect = {.separator = ',', .csv = true}, .rest = slice_str(list)};
    int rc = 0;
    *s = (struct selection){.dialect = d, .by_name = true};
    s->columns = xcalloc(mr__fields_count(c.dialect, c.rest), sizeof *s->columns);
    for (struct slice name; rc == 0 && next_name(&c, &name);) rc = add_column(s, name, header, path, why);
    buf_free(&c.space);
    return rc;
}

bool mr__selection_apply(struct selection *s, struct slice *record)
{
    struct cursor c = {.dialect = s->dialect, .rest = *record};
    struct slice field;
    buf_clear(&s->fields);
    for (uint32_t i = 0; i < s->highest; i++) {
        if (!next_field(&c, &field)) return false;
        buf_append(&s->fields, &field, sizeof field);
    }
    buf_clear(&s->out);
    buf_reserve(&s->out, 1);
    for (size_t i = 0; i < s->count; i++) {
        field = ((const struct slice *)s->fields.p)[s->columns[i] - 1];
        if (i) put_u8(&s->out, s->dialect.separator);
        put_bytes(&s->out, s->unquote ? mr__fields_unquote(s->dialect, field, &s->space) : field);
    }
    *record = buf_slice(&s->out);
    return true;
}

void mr__selection_free(struct selection *s)
{
    free(s->columns);
    buf_free(&s->fields);
    buf_free(&s->out);
    buf_free(&s->space);
}
