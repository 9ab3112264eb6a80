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

/* The names of a header, sorted so that a long list of columns costs one search for each. */
struct header_index {
    struct slice header;
    struct buf text; /* of the names; it never grows, because a name is no longer than its field */
    struct header_name {
        struct slice name;
        int position;
    } * names;
    size_t count;
};

static int by_name(const void *a, const void *b)
{
    return slice_cmp(((const struct header_name *)a)->name, ((const struct header_name *)b)->name);
}

static struct header_index index_header(struct dialect d, struct slice header)
{
    struct cursor c = {.dialect = d, .rest = header};
    struct header_index index = {.header = header, .names = xcalloc(mr__fields_count(d, header), sizeof *index.names)};
    buf_reserve(&index.text, header.n + 1);
    for (struct slice name; next_name(&c, &name); index.count++) {
        check(index.text.n + name.n <= header.n);
        index.names[index.count] =
            (struct header_name){slice_of(index.text.p + index.text.n, name.n), (int)index.count + 1};
        put_bytes(&index.text, name);
    }
    qsort(index.names, index.count, sizeof *index.names, by_name);
    buf_free(&c.space);
    return index;
}

/* Returns the same as mr__column_named(). */
static int look_up(const struct header_index *index, struct slice name)
{
    struct header_name key = {.name = name};
    const struct header_name *found = name.n ? bsearch(&key, index->names, index->count, sizeof key, by_name) : NULL;
    if (!found) return 0;
    bool repeated = (found > index->names && slice_eq(found[-1].name, name)) ||
                    (found + 1 < index->names + index->count && slice_eq(found[1].name, name));
    return repeated ? -1 : found->position;
}

static int add_column(struct selection *s, struct slice name, const struct header_index *index, const char *path,
                      struct buf *why)
{
    struct slice header = index->header;
    int64_t column = look_up(index, name);
    if (column < 0) {
        buf_printf(why, "the header of %s has several columns '%s'; give --columns a number", path,
                   text_show(name).text);
        return -EINVAL;
    }
    s->by_name &= column != 0;
    if (column) s->width = index->count;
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
    struct header_index index = index_header(d, header);
    for (struct slice name; rc == 0 && next_name(&c, &name);) rc = add_column(s, name, &index, path, why);
    free(index.names);
    buf_free(&index.text);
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
