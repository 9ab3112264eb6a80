/* warning.c - see warning.h. */
#include "mr/job/warning.h"

#include <stdarg.h>

#include "mr/util.h"

#define LIST_BYTES 4096U

bool mr__warnings_next(struct slice *rest, struct slice *warning)
{
    if (rest->n == 0) return false;
    *warning = slice_of(rest->p, mr__find(*rest, '\n'));
    *rest = mr__after(*rest, min_u64(warning->n + 1, rest->n));
    return true;
}

static bool contains(struct slice list, struct slice warning)
{
    for (struct slice known; mr__warnings_next(&list, &known);)
        if (slice_eq(known, warning)) return true;
    return false;
}

void mr__warnings_merge(struct buf *list, struct slice other)
{
    for (struct slice warning; list->n < LIST_BYTES && mr__warnings_next(&other, &warning);) {
        if (contains(buf_slice(list), warning)) continue;
        put_bytes(list, warning);
        put_u8(list, '\n');
        if (list->n >= LIST_BYTES) mr__fmt(list, "further warnings are not shown\n");
    }
}

void mr__warn(struct buf *list, const char *format, ...)
{
    struct buf line = {0};
    struct buf text = {0};
    va_list args;
    va_start(args, format);
    mr__vfmt(&text, format, args);
    va_end(args);
    text_escape(&line, buf_slice(&text), "");
    mr__warnings_merge(list, buf_slice(&line));
    buf_free(&line);
    buf_free(&text);
}

void mr__warnings_print(struct slice list)
{
    for (struct slice w; mr__warnings_next(&list, &w);) mr__say("warning: %.*s", (int)w.n, w.p);
}
