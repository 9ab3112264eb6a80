/* check.c - see check.h. Unique values reveal which write each read saw, so no search over orders is needed. */
#include "admin/verify/check.h"

#include <stdio.h>
#include <stdlib.h>

static int compare(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

static int by_start(const void *a, const void *b)
{
    const struct verify_event *x = a, *y = b;
    return x->start != y->start ? compare(x->start, y->start) : compare(x->end, y->end);
}

/* Within one value, the write comes first. */
static int by_value(const void *a, const void *b)
{
    const struct verify_event *x = a, *y = b;
    return x->value != y->value ? compare(x->value, y->value) : compare(x->kind, y->kind);
}

static void sort(struct history history, int (*order)(const void *, const void *))
{
    if (history.n) qsort(history.v, history.n, sizeof *history.v, order);
}

static void add_event(struct verify_failure *failure, const struct verify_event *event)
{
    if (!event) return;
    for (unsigned i = 0; i < failure->n; i++)
        if (failure->events[i].process == event->process && failure->events[i].start == event->start) return;
    check(failure->n < VERIFY_EXAMPLE_MAX);
    failure->events[failure->n++] = *event;
}

bool verify__violation(struct verify_failure *failure, const char *reason, const struct verify_event *a,
                       const struct verify_event *b)
{
    snprintf(failure->reason, sizeof failure->reason, "%s", reason);
    add_event(failure, a);
    add_event(failure, b);
    sort((struct history){failure->events, failure->n}, by_start);
    return false;
}

/* ---- registers ---- */

/* A write and the reads of its value, which are consecutive in any valid order. One group must precede another if any
 * of its operations ended before any of the other's started. Every cycle of that relation contains a cycle of two. */
struct group {
    const struct verify_event *write, *first_to_end, *last_to_start;
    const struct group *latest; /* after sorting: of this and the earlier groups, the one with the latest start */
};

static int by_first_end(const void *a, const void *b)
{
    return compare(((const struct group *)a)->first_to_end->end, ((const struct group *)b)->first_to_end->end);
}

static bool precedes(const struct group *a, const struct group *b)
{
    return a->first_to_end->end < b->last_to_start->start;
}

static bool form_groups(struct history history, struct group *groups, size_t *n, struct verify_failure *failure)
{
    struct group *group = NULL;
    sort(history, by_value);
    for (size_t i = 0; i < history.n; i++) {
        const struct verify_event *event = &history.v[i];
        if (event->kind == VERIFY_WRITE) {
            group = &groups[(*n)++];
            *group = (struct group){.write = event, .first_to_end = event, .last_to_start = event};
        }
        if (!group || group->write->value != event->value)
            return verify__violation(failure, "a read returned a value that was never written", event, NULL);
        if (event->end < group->write->start)
            return verify__violation(failure, "a value was read before it was written", event, group->write);
        if (event->end < group->first_to_end->end) group->first_to_end = event;
        if (event->start > group->last_to_start->start) group->last_to_start = event;
    }
    return true;
}

/* Returns an earlier group that must both precede and follow groups[i], or NULL. */
static const struct group *find_cycle(const struct group *groups, size_t i)
{
    size_t low = 0, high = i;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (precedes(&groups[middle], &groups[i]))
            low = middle + 1;
        else
            high = middle;
    }
    return low && precedes(&groups[i], groups[low - 1].latest) ? groups[low - 1].latest : NULL;
}

static bool order_groups(struct group *groups, size_t n, struct verify_failure *failure)
{
    const struct group *latest = groups;
    qsort(groups, n, sizeof *groups, by_first_end);
    for (size_t i = 0; i < n; i++) {
        if (groups[i].last_to_start->start > latest->last_to_start->start) latest = &groups[i];
        groups[i].latest = latest;
        const struct group *other = find_cycle(groups, i);
        if (!other) continue;
        add_event(failure, other->first_to_end);
        add_event(failure, other->last_to_start);
        add_event(failure, groups[i].first_to_end);
        add_event(failure, groups[i].last_to_start);
        return verify__violation(failure, "a read returned a value that had already been replaced", other->write,
                                 groups[i].write);
    }
    return true;
}

bool verify__check_register(struct history history, struct verify_failure *failure)
{
    struct group *groups = xcalloc(history.n + 1, sizeof *groups);
    size_t n = 0;
    bool ok = form_groups(history, groups, &n, failure) && order_groups(groups, n, failure);
    free(groups);
    return ok;
}

bool verify__check_torn(struct history *history, bool atomic, uint64_t *count, struct verify_failure *failure)
{
    struct verify_event write = {0}; /* of the writes so far, the last to end */
    size_t kept = 0, next = 0;       /* next: the first write that starts after the current event */
    sort(*history, by_start);
    for (size_t i = 0; i < history->n; i++) {
        const struct verify_event event = history->v[i];
        if (event.kind == VERIFY_WRITE && event.end > write.end) write = event;
        if (event.kind != VERIFY_READ_TORN) {
            history->v[kept++] = event;
            continue;
        }
        while (next < history->n && (next <= i || history->v[next].kind != VERIFY_WRITE)) next++;
        const struct verify_event *overlap = write.end >= event.start ? &write : NULL;
        if (!overlap && next < history->n && history->v[next].start <= event.end) overlap = &history->v[next];
        if (!overlap) return verify__violation(failure, "a record was torn while no write was running", &event, NULL);
        if (atomic) return verify__violation(failure, "a read saw part of a write", &event, overlap);
        ++*count;
    }
    history->n = kept;
    return true;
}

/* ---- counters ---- */

/* The order of increments is known. Increment k has position 2k and reads of k have position 2k + 1. */
static uint64_t earliest_position(const struct verify_event *event)
{
    return event->kind == VERIFY_READ_BELOW ? 0 : 2 * event->value + (event->kind != VERIFY_WRITE);
}

static uint64_t latest_position(const struct verify_event *event)
{
    if (event->kind == VERIFY_READ_AT_LEAST) return UINT64_MAX;
    return event->kind == VERIFY_READ_BELOW ? 2 * event->value - 1 : earliest_position(event);
}

static int by_end(const void *a, const void *b)
{
    return compare(((const struct verify_event *)a)->end, ((const struct verify_event *)b)->end);
}

static bool increments_are_consecutive(struct history history, struct verify_failure *failure)
{
    const struct verify_event *last = NULL;
    uint64_t count = 0;
    sort(history, by_value);
    for (size_t i = 0; i < history.n; i++) {
        const struct verify_event *event = &history.v[i];
        if (event->kind == VERIFY_WRITE) {
            if (event->value <= count)
                return verify__violation(failure, "two updates succeeded from the same state", last, event);
            last = event;
            count++;
        }
        if (event->kind != VERIFY_READ_BELOW && event->value > count)
            return verify__violation(failure, "an operation saw an update that was never made", event, NULL);
    }
    return true;
}

static bool respects_real_time(struct history started, struct history ended, struct verify_failure *failure)
{
    const struct verify_event *furthest = NULL;
    sort(started, by_start);
    sort(ended, by_end);
    for (size_t i = 0, k = 0; i < started.n; i++) {
        const struct verify_event *event = &started.v[i];
        for (; k < ended.n && ended.v[k].end < event->start; k++)
            if (!furthest || earliest_position(&ended.v[k]) > earliest_position(furthest)) furthest = &ended.v[k];
        if (furthest && earliest_position(furthest) > latest_position(event))
            return verify__violation(failure, "an operation saw an older state than one that had already returned",
                                     furthest, event);
    }
    return true;
}

bool verify__check_counter(struct history history, struct verify_failure *failure)
{
    struct history copy = {.v = xcalloc(history.n + 1, sizeof *copy.v), .n = history.n};
    memcpy(copy.v, history.v, history.n * sizeof *copy.v);
    bool ok = increments_are_consecutive(history, failure) && respects_real_time(history, copy, failure);
    free(copy.v);
    return ok;
}

/* ---- locks ---- */

bool verify__check_exclusion(struct history history, struct verify_failure *failure)
{
    const struct verify_event *last = NULL, *last_write = NULL; /* to end */
    sort(history, by_start);
    for (size_t i = 0; i < history.n; i++) {
        const struct verify_event *event = &history.v[i];
        const struct verify_event *rival = event->kind == VERIFY_WRITE ? last : last_write;
        if (rival && rival->end > event->start)
            return verify__violation(failure, "two processes held conflicting locks at the same time", rival, event);
        if (!last || event->end > last->end) last = event;
        if (event->kind == VERIFY_WRITE) last_write = event;
    }
    return true;
}
