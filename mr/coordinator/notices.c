/* notices.c - see notices.h. */
#include "mr/coordinator/notices.h"

#include <ctype.h>

#include "mr/job/warning.h"
#include "mr/util.h"

#define REASON_BYTES   500U
#define FAILURES_BYTES 2048U /* The job's stderr directory has the rest. */
#define HOSTS_BYTES    200U

static void note_host(struct buf *hosts, const char *host)
{
    SCOPED_BUF all = {0}, one = {0};
    buf_printf(&all, ", %.*s,", (int)hosts->n, hosts->n ? (const char *)hosts->p : "");
    buf_printf(&one, ", %s,", host);
    if (hosts->n < HOSTS_BYTES && !memmem(all.p, all.n, one.p, one.n))
        buf_printf(hosts, "%s%s", hosts->n ? ", " : "", host);
}

void mr__notices_failure(struct notices *n, const struct task_result *result, const char *host)
{
    struct slice reason = buf_slice(&result->why);
    SCOPED_BUF kind = {0}, text = {0};
    note_host(&n->hosts, host);
    if (n->failures.n >= FAILURES_BYTES) return;
    reason.n = min_u64(mr__find(reason, '\n'), REASON_BYTES);
    /* Errors that differ only in a number, such as an offset, are of one kind. */
    for (size_t i = 0; i < reason.n; i++)
        if (!isdigit(reason.p[i])) put_u8(&kind, reason.p[i]);
    buf_printf(&text, "a %s task was retried after an attempt on %s failed: %.*s",
               result->phase == SCHED_MAP ? "map" : "reduce", host, (int)reason.n, reason.p);
    mr__warn_as(&n->failures, buf_slice(&kind), buf_slice(&text));
}

void mr__notices_drop_failures(struct notices *n) { buf_clear(&n->failures); }

static size_t total_bytes(const struct notices *n) { return (n->warnings ? n->warnings->n : 0) + n->failures.n; }

static void take(struct notices *n, bool repeat, struct buf *lines)
{
    if (n->warnings) mr__warnings_group(buf_slice(n->warnings), &n->shown, repeat, lines);
    if (repeat || !n->holds_failures) mr__warnings_group(buf_slice(&n->failures), &n->shown, repeat, lines);
    n->seen_bytes = total_bytes(n);
    n->due = 0;
}

void mr__notices_due(struct notices *n, uint64_t now, struct buf *lines)
{
    if (!n->due && total_bytes(n) != n->seen_bytes) n->due = now + MR_NOTICE_DELAY_NS;
    if (n->due && now >= n->due) take(n, false, lines);
}

void mr__notices_new(struct notices *n, struct buf *lines) { take(n, false, lines); }

void mr__notices_rest(struct notices *n, struct buf *lines) { take(n, true, lines); }

void mr__notices_free(struct notices *n)
{
    buf_free(&n->failures);
    buf_free(&n->hosts);
    buf_free(&n->shown);
}
