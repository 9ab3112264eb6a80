/* reporter.c - reporter.h. */
#include "mr/task/reporter.h"

#include "base/affix.h"
#include "mr/job/warning.h"
#include "mr/util.h"
#include "util/supervisor.h"

#define COUNTER "reporter:counter:"
#define STATUS  "reporter:status:"

/* Different names stay different: invalid bytes, and the characters in `special`, are escaped. */
static void put_name(struct buf *b, struct slice s, const char *special)
{
    s = text_trim(s);
    bool valid = text_valid_prefix(s) == s.n;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == 0 || (!valid && s.p[i] >= 0x80)) {
            buf_printf(b, "\\x%02x", s.p[i]);
            continue;
        }
        if (strchr(special, s.p[i])) put_u8(b, '\\');
        put_u8(b, s.p[i]);
    }
}

/* "GROUP,COUNTER,N"; the group may hold no comma, the counter may. */
static bool take_counter(struct reporter *r, struct slice s)
{
    const uint8_t *first = memchr(s.p, ',', s.n), *last = memrchr(s.p, ',', s.n);
    SCOPED_BUF name = {0};
    int64_t n;

    if (!first || last == first || !mr__number(text_trim(slice_after(s, (size_t)(last - s.p) + 1)), &n)) return false;
    put_name(&name, slice_of(s.p, (size_t)(first - s.p)), ":\\");
    put_u8(&name, ':');
    put_name(&name, slice_of(first + 1, (size_t)(last - first) - 1), "");
    if (!mr__counters_add(r->c->counters, buf_slice(&name), n) && r->why.n == 0)
        buf_printf(&r->why, "the counter '%.*s' cannot be kept: a name has at most %u bytes, and a job at most %u counters",
                   (int)min_u64(name.n, 100), name.p, MR_COUNTER_NAME_MAX, MR_COUNTERS_MAX);
    return true;
}

static bool contains(struct slice line, const char *text) { return line.n && memmem(line.p, line.n, text, strlen(text)); }

static void look_for_input(struct reporter *r, struct slice line)
{
    if (!r->c->opens_input || !contains(line, r->c->path)) return;
    r->names_input = true;
    r->lacks_input |= contains(line, "No such file") || contains(line, "Permission denied");
}

bool mr__reporter_line(void *reporter, struct slice line)
{
    struct reporter *r = reporter;

    if (line.n && line.p[line.n - 1] == '\r') line.n--;
    if (slice_take_prefix(&line, COUNTER)) {
        if (!take_counter(r, line)) {
            if (r->c->counters->warnings.n == 0)
                mr__warn(&r->c->counters->warnings, "the counter '%s' was ignored; write GROUP,NAME,N with an integer N",
                         text_show(line).text);
            return false;
        }
    } else if (slice_take_prefix(&line, STATUS)) {
        buf_clear(&r->status);
        put_bytes(&r->status, slice_sub(line, 0, min_u64(line.n, 200)));
    } else {
        look_for_input(r, line);
        return false;
    }
    r->c->touch(r->c->arg, 0);
    return true;
}

int mr__reporter_end(struct reporter *r, int rc, struct buf *why)
{
    if (r->lacks_input || (r->names_input && rc == -ECHILD)) *r->c->opens_input = true;
    if (rc == 0 && r->why.n) {
        put_bytes(why, buf_slice(&r->why));
        rc = -ENOBUFS;
    } else if (rc < 0 && r->status.n) {
        buf_printf(why, "; its last status: %.*s", (int)r->status.n, r->status.p);
    }
    buf_free(&r->status);
    buf_free(&r->why);
    return rc;
}

struct stream_options mr__command_options(const struct program_context *c, const char *command,
                                          const struct environment *env, struct reporter *reporter)
{
    return (struct stream_options){.command = command,
                                   .pipefail = c->format->pipefail,
                                   .grace_ms = c->format->grace_ms ? c->format->grace_ms : SUPERVISOR_GRACE_MS,
                                   .overdue_warnings = &c->counters->warnings,
                                   .cwd = c->cwd,
                                   .env = env->v,
                                   .err_line = mr__reporter_line,
                                   .err_arg = reporter,
                                   .touch = c->touch,
                                   .touch_arg = c->arg,
                                   .limit_ns = c->limit_ns,
                                   .idle = c->idle,
                                   .idle_arg = c->arg};
}
