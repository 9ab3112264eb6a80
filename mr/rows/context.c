/* context.c - what an application calls through the pointers of struct mr_ctx. */
#include "mr/rows/context.h"

#include <stdarg.h>
#include <stdio.h>

#include "mr/rows/rows.h"
#include "mr/util.h"
#include "util/now.h"

#define SEEN_NS    (50 * NS_PER_MS)
#define STRIDE_MAX 16u

void mr__context_look(struct context *x)
{
    uint64_t now = now_ns(CLOCK_MONOTONIC_COARSE);
    bool slow = now >= x->seen_ns + SEEN_NS;

    x->unseen = 0;
    x->stride = slow ? 1 : (uint32_t)min_u64(2 * x->stride + 1, STRIDE_MAX);
    if (!slow) return;
    x->seen_ns = now;
    x->c->touch(x->c->arg, 0);
}

static struct context *of(struct mr_ctx *c) { return container_of(c, struct context, pub); }

static void emit(struct mr_ctx *c, struct mr_bytes key, struct mr_bytes value)
{
    struct context *x = of(c);
    x->pair(x->arg, slice_of(key.p, key.n), slice_of(value.p, value.n));
    mr__context_moved(x);
}

static void emit_number(struct mr_ctx *c, struct mr_bytes key, int64_t n)
{
    struct context *x = of(c);
    char text[MR_DECIMAL_MAX];
    x->pair(x->arg, slice_of(key.p, key.n), mr__decimal(text, n));
    mr__context_moved(x);
}

static void fail(struct mr_ctx *c, const char *format, ...)
{
    struct context *x = of(c);
    char text[1000];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!x->failed) buf_printf(x->why, "%s", text);
    x->failed = true;
}

static void count(struct mr_ctx *c, const char *name, int64_t n)
{
    mr__context_moved(of(c));
    if (mr__counters_add(of(c)->c->counters, text_trim(slice_str(name)), n)) return;
    fail(c, "the counter '%.100s' cannot be kept: a name has 1 to %u bytes of UTF-8, and a job has at most %u counters",
         name, MR_COUNTER_NAME_MAX, MR_COUNTERS_MAX);
}

static void emit_line(struct mr_ctx *c, struct mr_bytes line)
{
    struct context *x = of(c);
    if (x->line)
        x->line(x->arg, slice_of(line.p, line.n));
    else
        fail(c, "emit_line() is for reduce functions only");
    mr__context_moved(x);
}

static const char *param(struct mr_ctx *c, const char *name) { return mr__format_param(of(c)->c->format, name); }

void mr__context_init(struct context *x, const struct program_context *c, struct buf *why)
{
    *x = (struct context){.c = c, .why = why};
    x->pub = (struct mr_ctx){.emit = emit,
                             .emit_number = emit_number,
                             .count = count,
                             .fail = fail,
                             .job = c->job,
                             .task = c->task,
                             .attempt = c->attempt,
                             .emit_line = emit_line,
                             .param = param};
}

int mr__context_refuse_row(struct context *x)
{
    if (x->failed) return 1;
    mr__rows_explain(x->rows, x->why);
    x->is_ambiguous = x->rows->is_ambiguous;
    x->failed = true;
    return 1;
}

int mr__context_result(struct context *x, int result, const char *function)
{
    if (x->failed) return x->is_ambiguous ? -EINVAL : -ECANCELED;
    if (result == 0) return 0;
    buf_printf(x->why, "%s() returned %d", function, result);
    return -ECANCELED;
}
