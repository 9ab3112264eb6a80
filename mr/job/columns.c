/* columns.c - see columns.h. */
#include "mr/job/columns.h"

#include <ctype.h>
#include <stdlib.h>
#include <utf8proc.h>

#include "mr/cells/decode.h"
#include "mr/job/key_text.h"
#include "mr/job/query.h"
#include "mr/util.h"

/* Reads the fields of a record in turn. */
struct cursor {
    struct dialect dialect;
    struct slice rest;
    bool done;
    struct buf space;
};

static void free_cursor(struct cursor *c) { buf_free(&c->space); }
#define SCOPED_CURSOR __attribute__((cleanup(free_cursor))) struct cursor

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
    *name = text_trim(mr__fields_unquote(c->dialect, mr__drop_padded_quotes(c->dialect, *name), &c->space));
    return true;
}

bool mr__headers_equal(struct dialect d, struct slice a, struct slice b)
{
    SCOPED_CURSOR x = {.dialect = d, .rest = a}, y = {.dialect = d, .rest = b};
    bool equal = true;
    for (struct slice u, v; equal && next_name(&x, &u);) equal = next_name(&y, &v) && slice_eq(u, v);
    return equal && y.done;
}

/* The names of a header, sorted so that a long list of columns costs one search for each. */
struct name_table {
    struct buf text;
    struct header_name {
        struct slice name;
        int position;
    } * names;
    size_t count;
};

struct header_index {
    struct dialect dialect;
    struct slice header;
    struct name_table exact, folded; /* Each is made when it is first needed. */
    struct buf space;
};

static void free_index(struct header_index *index)
{
    free(index->exact.names);
    free(index->folded.names);
    buf_free(&index->exact.text);
    buf_free(&index->folded.text);
    buf_free(&index->space);
}

#define SCOPED_INDEX __attribute__((cleanup(free_index))) struct header_index

static int by_name(const void *a, const void *b)
{
    return slice_cmp(((const struct header_name *)a)->name, ((const struct header_name *)b)->name);
}

/* Appends a form of the name in which neither the letter case nor the composition of accents matters. */
static void put_folded(struct buf *out, struct slice name)
{
    utf8proc_option_t options = UTF8PROC_CASEFOLD | UTF8PROC_COMPOSE;
    uint8_t *folded = NULL;
    utf8proc_ssize_t n = -1;
    if (text_ascii_prefix(name) < name.n) n = utf8proc_map(name.p, (utf8proc_ssize_t)name.n, &folded, options);
    if (n >= 0) buf_append(out, folded, (size_t)n);
    for (size_t i = 0; n < 0 && i < name.n; i++) put_u8(out, (uint8_t)tolower(name.p[i]));
    free(folded);
}

static const struct name_table *table_of(struct header_index *index, bool folded)
{
    struct name_table *t = folded ? &index->folded : &index->exact;
    SCOPED_CURSOR c = {.dialect = index->dialect, .rest = index->header};
    if (t->names) return t;
    t->names = xcalloc(mr__fields_count(c.dialect, c.rest), sizeof *t->names);
    buf_reserve(&t->text, c.rest.n + 1);
    for (struct slice name; next_name(&c, &name); t->count++) {
        size_t start = t->text.n;
        if (folded)
            put_folded(&t->text, name);
        else
            put_bytes(&t->text, name);
        t->names[t->count] = (struct header_name){.name.n = t->text.n - start, .position = (int)t->count + 1};
    }
    for (size_t i = 0, at = 0; i < t->count; at += t->names[i++].name.n) t->names[i].name.p = t->text.p + at;
    qsort(t->names, t->count, sizeof *t->names, by_name);
    return t;
}

static int search(const struct name_table *t, struct slice name)
{
    struct header_name key = {.name = name};
    const struct header_name *found = name.n ? bsearch(&key, t->names, t->count, sizeof key, by_name) : NULL;
    if (!found) return 0;
    bool repeated = (found > t->names && slice_eq(found[-1].name, name)) ||
                    (found + 1 < t->names + t->count && slice_eq(found[1].name, name));
    return repeated ? -1 : found->position;
}

/* Returns the position from 1 of the column with this name, 0 if there is none, or -1 if there are several. */
static int look_up(struct header_index *index, struct slice name, bool any_case)
{
    int position = search(table_of(index, false), name);
    if (position || !any_case) return position;
    buf_clear(&index->space);
    put_folded(&index->space, name);
    return search(table_of(index, true), buf_slice(&index->space));
}

bool mr__headers_alike(struct dialect da, struct slice a, struct dialect db, struct slice b)
{
    SCOPED_INDEX index = {.dialect = da, .header = a};
    SCOPED_CURSOR x = {.dialect = da, .rest = a}, y = {.dialect = db, .rest = b};
    bool alike = true;
    int position = 1;
    for (struct slice u, v; alike && next_name(&x, &u); position++)
        alike = next_name(&y, &v) && (slice_eq(u, v) || look_up(&index, v, true) == position);
    return alike && y.done;
}

bool mr__headers_share_names(struct dialect d, struct slice a, struct slice b)
{
    SCOPED_INDEX first = {.dialect = d, .header = a}, second = {.dialect = d, .header = b};
    const struct name_table *x = table_of(&first, true), *y = table_of(&second, true);
    bool shares = x->count == y->count;
    for (size_t i = 0; shares && i < x->count; i++) shares = slice_eq(x->names[i].name, y->names[i].name);
    return shares;
}

/* ---- sort keys ---- */

/* Matches NAME or NAME,NAME. */
static bool match_names(struct header_index *index, struct slice text, bool any_case, struct named_key *k)
{
    k->from = k->to = look_up(index, text, any_case);
    for (size_t at = 0; !(k->from && k->to) && (at += mr__find(slice_after(text, at), ',')) < text.n; at++) {
        k->from = look_up(index, slice_of(text.p, at), any_case);
        k->to = look_up(index, slice_after(text, at + 1), any_case);
    }
    return k->from && k->to;
}

/* Options follow a colon, or else "userid" would be the column "user" with two options. Only the form of sort(1), with
 * the same name twice, needs none. */
static bool match_key(struct header_index *index, struct slice text, bool any_case, struct named_key *k)
{
    for (size_t end = text.n; end > 0 && (end == text.n || strchr(SORT_OPTIONS, text.p[end])); end--) {
        k->options = slice_after(text, end);
        struct slice names = slice_of(text.p, end);
        bool twice = end % 2 && text.p[end / 2] == ',' && memcmp(text.p, text.p + end / 2 + 1, end / 2) == 0;
        if ((end == text.n || twice) && match_names(index, names, any_case, k)) return true;
        if (text.p[end - 1] == ':') return match_names(index, slice_of(text.p, end - 1), any_case, k);
    }
    return false;
}

bool mr__key_named(struct dialect d, struct slice header, const char *text, bool any_case, struct named_key *out)
{
    SCOPED_INDEX index = {.dialect = d, .header = header};
    return match_key(&index, slice_str(text), false, out) ||
           (any_case && match_key(&index, slice_str(text), true, out));
}

/* ---- lists of columns ---- */

static struct cursor list_cursor(const char *list)
{
    return (struct cursor){.dialect = MR_COMMAS, .rest = slice_str(list)};
}

char mr__take_name(const char **text, const char *stops, struct slice *name)
{
    size_t n = 0;
    for (bool quoted = false; (*text)[n] && (quoted || !strchr(stops, (*text)[n])); n++) quoted ^= (*text)[n] == '"';
    char after = (*text)[n];
    *name = text_trim(slice_of(*text, n));
    *text += n + (after != 0);
    return after;
}

/* Leaves the name of the first column. A range whose end is unknown stays whole, and is then refused as a name. */
static struct period_key take_period(struct header_index *index, struct slice *name)
{
    if (mr__find(*name, ':') == name->n || look_up(index, *name, true)) return (struct period_key){0};
    struct period_key key = {0};
    key.period = mr__period_take(name, &key.zone);
    const uint8_t *dots = key.period && !look_up(index, *name, true) ? memmem(name->p, name->n, "..", 2) : NULL;
    if (!dots) return key;
    struct slice first = slice_of(name->p, (size_t)(dots - name->p)), last = slice_after(*name, first.n + 2);
    int64_t from = look_up(index, first, true), to = look_up(index, last, true);
    if ((!from && !mr__number(first, &from)) || (!to && !mr__number(last, &to))) return key;
    if (from <= 0 || to <= from || to > INT32_MAX) return key;
    *name = first;
    key.more_columns = (uint32_t)(to - from);
    return key;
}

void mr__columns_count(struct dialect d, const char *list, struct slice header, struct name_count *count)
{
    SCOPED_INDEX index = {.dialect = d, .header = header};
    SCOPED_CURSOR c = list_cursor(list);
    int64_t number;
    for (struct slice name; next_name(&c, &name);) {
        take_period(&index, &name);
        if (mr__number(name, &number)) continue;
        count->wanted++;
        count->exact += look_up(&index, name, false) != 0;
        count->found += look_up(&index, name, true) != 0;
    }
}

static int add_column(struct selection *s, struct slice name, struct header_index *index, const char *path,
                      struct buf *why)
{
    struct slice header = index->header;
    int64_t column = look_up(index, name, true);
    if (column < 0)
        return mr__refuse(why, "the header of %s has several columns '%s'; give %s a number", path,
                          text_show(name).text, s->option);
    s->by_name &= column != 0;
    if (column || (mr__number(name, &column) && column > 0 && column <= INT32_MAX)) {
        s->columns[s->count++] = (uint32_t)column;
        s->highest = (uint32_t)max_u64(s->highest, (uint64_t)column);
        return 0;
    }
    if (s->periods && s->periods[s->count].period && mr__find(name, '@') < name.n)
        return mr__refuse(
            why, "%s names '%s', which is no column, and has no time zone of " MR_ZONES " such as Europe/Paris",
            s->option, text_show(name).text);
    if (header.n && path)
        buf_printf(why, "%s names '%s', but the header of %s is '%s'; check the name and --field-separator", s->option,
                   text_show(name).text, path, text_show(header).text);
    else
        buf_printf(why, "%s needs numbers from 1, or names and --header, not '%s'", s->option, text_show(name).text);
    if (text_valid_prefix(header) < header.n) buf_printf(why, "; the header is not UTF-8, so " MR_ENCODING_ADVICE);
    if (header.n && header.p[0] != '{') return -EINVAL;
    if (strcmp(s->option, "--on") == 0)
        buf_printf(why, "; for JSON Lines, convert that table in a job of its own, with --input-format jsonl --columns "
                        "LIST --output-format csv, and give the join its output and --input-format csv --header");
    else
        buf_printf(why, "; for JSON Lines, use --input-format jsonl instead");
    return -EINVAL;
}

/* The first `keys` names may have a period. */
static int add_columns(struct selection *s, const char *list, size_t keys, struct slice header, const char *path,
                       struct buf *why)
{
    SCOPED_CURSOR c = list_cursor(list);
    SCOPED_INDEX index = {.dialect = s->dialect, .header = header};
    size_t count = mr__fields_count(c.dialect, c.rest);
    int rc = 0;
    s->columns = xcalloc(count, sizeof *s->columns);
    if (keys) s->periods = xcalloc(count, sizeof *s->periods);
    for (struct slice name; rc == 0 && next_name(&c, &name);) {
        if (s->count < keys) s->periods[s->count] = take_period(&index, &name);
        rc = add_column(s, name, &index, path, why);
    }
    return rc;
}

int mr__selection_open(const char *option, struct selection *s, struct dialect d, const char *list, struct slice header,
                       const char *path, struct buf *why)
{
    *s = (struct selection){.option = option, .dialect = d, .by_name = true};
    return add_columns(s, list, 0, header, path, why);
}

uint32_t mr__find_column(struct slice name, struct dialect d, struct slice header)
{
    SCOPED_SELECTION selection = {0};
    SCOPED_BUF unused = {0};
    if (name.n == 0) return 0;
    SCOPED_TEXT list = mr__str(name);
    int rc = mr__selection_open("", &selection, d, list, header, "", &unused);
    return rc == 0 && selection.count == 1 ? selection.columns[0] : 0;
}

void mr__put_column_word(struct dialect d, struct slice header, uint32_t column, const char *rest, struct buf *out)
{
    SCOPED_BUF item = {0}, space = {0};
    struct slice name = text_trim(mr__drop_padded_quotes(d, mr__fields_at(d, header, column, &space)));
    bool has_operator = false;
    for (const char *sign = ",=<>!~"; *sign; sign++) has_operator |= mr__find(name, (uint8_t)*sign) < name.n;
    if (has_operator)
        mr__put_quoted(MR_COMMAS, "", name, &item);
    else
        put_bytes(&item, name);
    if (mr__find_column(buf_slice(&item), d, header) != column) {
        buf_clear(&item);
        buf_printf(&item, "%u", column);
    }
    buf_printf(&item, "%s", rest);
    text_shell_quote(out, (const char *)item.p);
    buf_printf(out, "%s", ""); /* A message may end here, and needs its NUL. */
}

const char *mr__selection_option(const struct format *f)
{
    if (mr__sorts_groups(f)) return "--by, --sort-key or --columns";
    return mr__summarizes(f) ? "--by or --compute" : "--columns";
}

int mr__selection_of_job(const struct format *f, struct selection *s, struct dialect d, struct slice header,
                         const char *path, struct buf *why)
{
    const struct mr_query *q = f->table.query;
    *s = (struct selection){
        .option = mr__selection_option(f), .dialect = d, .by_name = true, .pads = mr__divides_at_blanks(f)};
    return add_columns(s, f->table.columns, q && q->has_periods ? q->keys_n : 0, header, path, why);
}

bool mr__selection_apply(struct selection *s, struct slice *record)
{
    struct cursor c = {.dialect = s->dialect, .rest = *record};
    struct slice field = {0};
    buf_clear(&s->fields);
    for (uint32_t i = 0; i < s->highest; i++) {
        if (!next_field(&c, &field)) {
            if (!s->pads) return false;
            field.n = 0;
        }
        buf_append(&s->fields, &field, sizeof field);
    }
    s->rest = c.rest;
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

uint32_t mr__selection_skip(const struct selection *s, uint32_t position)
{
    uint32_t column = 0;
    for (size_t i; position; position -= i == s->count)
        for (i = 0, column++; i < s->count && s->columns[i] != column;) i++;
    return column;
}

struct slice mr__selection_after(const struct selection *s, size_t index)
{
    if (s->columns[index] == s->highest) return s->rest;
    const struct slice *fields = (const struct slice *)s->fields.p, *own = &fields[s->columns[index] - 1];
    if (own[1].p == own->p) return slice_str(""); /* The record lacks that field. */
    return slice_of(own[1].p, (size_t)(s->rest.p + s->rest.n - own[1].p));
}

void mr__selection_free(struct selection *s)
{
    free(s->periods);
    free(s->columns);
    buf_free(&s->fields);
    buf_free(&s->out);
    buf_free(&s->space);
}
