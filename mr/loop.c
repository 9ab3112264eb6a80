/* loop.c - see loop.h. */
#include "mr/loop.h"

#include "mr/util.h"

static void print_warning(void *arg, enum trace_level level, const char *text) { mr__say("%s", text); }

struct io_loop *mr__loop_new(void)
{
    static const struct trace warnings = {.level = TRACE_WARN, .line = print_warning};
    struct io_loop *loop = io_loop_new();
    io_loop_trace(loop, &warnings);
    io_tls_writers_only(loop);
    return loop;
}
