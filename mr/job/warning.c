/* warning.c - see warning.h. A line is the byte 1, eight hexadecimal digits that identify the kind, and the text.
 * A line of mr__warnings_group() has only the text. */
#include "mr/job/warning.h"

#include <stdarg.h>

#include "mr/util.h"

#define KIND_MARK    1
#define KIND_BYTES   9U
#define PER_KIND_MAX 100U
#define LIST_BYTES   ((size_t)256 * KIB)
#define EXAMPLES     2U /* further warnings of a kind whose subject is shown */

struct entry {
    struct slice line, kind, text;
};

static bool next_entry(struct slice *rest, struct entry *e)
{
    if (rest->n == 0) return false;
    e->line = e->kind = e->text = slice_of(rest->p, mr__find(*rest, '\n'));
    *rest = slice_after(*rest, min_u64(e->line.n + 1, rest->n));
    if (e->line.n > KIND_BYTES && e->line.p[0] == KIND_MARK) {
        e->kind.n = KIND_BYTES;
        e->text = slice_after(e->line, KIND_BYTES);
    }
    return true;
}

bool mr__warnings_next(struct slice *rest, struct slice *warning)
{
    struct entry e;
    if (!next_entry(rest, &e)) return false;
    *warning = e.text;
    return true;
}

/* Returns how many warnings of the same kind the list has, and sets *found if one of them is `wanted`. */
static unsigned count_kind(struct slice list, const struct entry *wanted, bool *found)
{
    unsigned count = 0;
    *found = false;
    for (struct entry e; next_entry(&list, &e);) {
        if (!slice_eq(e.kind, wanted->kind)) continue;
        count++;
        *found = *found || slice_eq(e.text, wanted->text);
    }
    return count;
}

/* Returns true if the entry was added. Half of the space is reserved for the first warning of each kind. */
static bool add(struct buf *list, const struct entry *e)
{
    bool found;
    unsigned count = count_kind(buf_slice(list), e, &found);
    if (found || count >= PER_KIND_MAX || list->n >= (count ? LIST_BYTES / 2 : LIST_BYTES)) return false;
    put_bytes(list, e->line);
    put_u8(list, '\n');
    return true;
}

void mr__warnings_merge(struct buf *list, struct slice other)
{
    for (struct entry e; next_entry(&other, &e);) add(list, &e);
}

static void put_kind(struct buf *b, struct slice kind)
{
    buf_printf(b, "%c%08x", KIND_MARK, crc32c(0, kind.p, kind.n));
}

void mr__warnings_extract(struct buf *list, struct slice kind, struct buf *lines)
{
    SCOPED_BUF wanted = {0};
    struct buf others = {0};
    struct slice rest = buf_slice(list);
    put_kind(&wanted, kind);
    for (struct entry e; next_entry(&rest, &e);) {
        bool matches = slice_eq(e.kind, buf_slice(&wanted));
        put_bytes(matches ? lines : &others, matches ? e.text : e.line);
        put_u8(matches ? lines : &others, '\n');
    }
    buf_free(list);
    *list = others;
}

void mr__warn_as(struct buf *list, struct slice kind, struct slice text)
{
    SCOPED_BUF line = {0};
    put_kind(&line, kind);
    text_escape(&line, text, "");
    mr__warnings_merge(list, buf_slice(&line));
}

void mr__warn(struct buf *list, const char *format, ...)
{
    SCOPED_BUF text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    mr__warn_as(list, slice_str(format), buf_slice(&text));
}

/* Returns the whole words in which `text` differs from `first`, which are usually a file or host name. */
static struct slice subject(struct slice text, struct slice first)
{
    size_t start = 0, tail = 0, shorter = min_u64(text.n, first.n);
    while (start < shorter && text.p[start] == first.p[start]) start++;
    while (start && text.p[start - 1] != ' ') start--;
    while (start + tail < shorter && text.p[text.n - 1 - tail] == first.p[first.n - 1 - tail]) tail++;
    while (tail && text.p[text.n - tail] != ' ') tail--;
    return slice_sub(text, start, text.n - tail - start);
}

/* Describes `first` and the warnings of its kind in `rest` that have not been shown. */
static void put_group(struct buf *lines, const struct entry *first, struct slice rest, struct buf *shown)
{
    unsigned others = 0;
    bool found;
    put_bytes(lines, first->text);
    for (struct entry e; next_entry(&rest, &e);) {
        if (!slice_eq(e.kind, first->kind) || !add(shown, &e) || ++others > EXAMPLES) continue;
        struct slice name = subject(e.text, first->text);
        buf_printf(lines, "%s%.*s", others == 1 ? " (also " : ", ", (int)name.n, name.p);
    }
    bool full = count_kind(buf_slice(shown), first, &found) == PER_KIND_MAX;
    if (others > EXAMPLES) buf_printf(lines, " and %s%u more", full ? "at least " : "", others - EXAMPLES);
    buf_printf(lines, "%s\n", others ? ")" : "");
}

void mr__warnings_group(struct slice list, struct buf *shown, bool repeat, struct buf *lines)
{
    for (struct entry e; next_entry(&list, &e);) {
        bool found;
        if (!repeat && count_kind(buf_slice(shown), &e, &found)) continue;
        if (add(shown, &e)) put_group(lines, &e, list, shown);
    }
}

void mr__warnings_print(struct slice list)
{
    SCOPED_BUF shown = {0}, lines = {0};
    mr__warnings_group(list, &shown, false, &lines);
    struct slice rest = buf_slice(&lines);
    for (struct slice w; mr__warnings_next(&rest, &w);) mr__say("warning: %.*s", (int)w.n, w.p);
}
