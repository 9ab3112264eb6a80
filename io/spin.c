/* spin.c - adaptive spinning, see spin.h. */
#include "io/spin.h"

static void begin(struct io__spin *s, uint64_t now)
{
    s->on = true;
    s->until = now + IO_SPIN_NS;
}

void io__spin_end(struct io__spin *s)
{
    s->on = false;
    s->skipped = 0;
    s->skip = s->skip == 0 ? 1 : s->skip * 2 < IO_SPIN_SKIP_MAX ? s->skip * 2 : IO_SPIN_SKIP_MAX;
}

bool io__spin(struct io__spin *s, uint64_t events, uint64_t now, uint64_t since)
{
    bool came = s->events != events;
    s->events = events;
    if (came) s->work = (7 * s->work + now - since) / 8;
    if (s->work >= IO_SPIN_WORK_NS) {
        s->on = false;
        return false;
    }
    if (!s->on) {
        if (s->skipped++ < s->skip) return false;
        begin(s, now);
    } else if (came) {
        s->skip = 0;
        begin(s, now);
    } else if (now >= s->until) {
        io__spin_end(s);
    }
    return s->on;
}
