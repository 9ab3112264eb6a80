/* shares.c - see shares.h. */
#include "mr/sched/shares.h"

#define TIMED_NS (500 * NS_PER_MS) /* A shorter time says more about starting processes than about the mapper. */

/* With a time D for decompressing and M for mapping, k readers cost kD + M, which is at most 2(D + M) up to
 * k = 2 + M/D. The margin allows for tasks that have waited for a processor. */
#define MARGIN 1.5

static double share_ns(const struct sched_stream *s, uint64_t now)
{
    uint64_t total = s->timed_ns + (s->is_timing ? now - s->timed_since : 0);
    if (total < TIMED_NS) return 0;
    double finished = s->timed_n ? (double)s->timed_ns / s->timed_n : 0, all = (double)total / (s->timed_n + 1);
    return finished > all ? finished : all;
}

bool mr__readers_may_grow(const struct sched_stream *s, uint64_t now)
{
    double whole_ns = share_ns(s, now) * (s->end - s->first);
    return s->readers == 0 || MARGIN * (double)s->unpack_ns * (s->readers + 1) <= whole_ns;
}

void mr__reader_start(struct sched_reader *r, struct sched_stream *s, uint32_t task, uint64_t now)
{
    bool continues = r->stream == s && r->position == task;
    check(!r->is_timed && (!r->stream || r->stream->readers));
    if (r->stream) r->stream->readers--;
    *r = (struct sched_reader){.stream = s, .position = task + 1};
    if (!s) return;
    r->is_timed = !s->is_timing && (continues || s->readers == 0);
    s->readers++;
    if (!r->is_timed) return;
    s->is_timing = true;
    s->timed_since = now;
}

void mr__reader_end(struct sched_reader *r, uint64_t now)
{
    if (!r->is_timed) return;
    r->is_timed = r->stream->is_timing = false;
    r->stream->timed_ns += now - r->stream->timed_since;
    r->stream->timed_n++;
}
