/* recover_point.c - see recover_point.h. */
#include "admin/recover/recover_point.h"

#include "kv/offline.h"

/* What one state lacks. */
struct shortfall {
    const struct recover_log *r;
    struct kv_offline *state;
    uint64_t first, last; /* the entries whose data is counted */
    uint64_t bytes;
    bool assigned_elsewhere;
};

static uint64_t checkpoint_of(const struct log *log)
{
    uint64_t index, term;
    uint32_t blocks;
    return log_ckpt_newest(log, &index, &term, &blocks) ? index : 0;
}

int recover_replay(const struct recover_log *r, uint64_t last, struct kv_offline **out)
{
    int err = kv_offline_open(r->log, out);
    for (uint64_t index = checkpoint_of(r->log) + 1; index <= last && !err; index++)
        err = r->apply(r->arg, *out, index);
    return err;
}

/* A member is not meant to have all columns of a parity volume. Their absence must neither make a state incomplete, nor
 * keep the other files from a complete one. */
static bool is_dispensable(const struct shortfall *s, uint64_t index, uint32_t off)
{
    struct band band;
    return !s->r->others_return && kv_offline_band_at(s->state, index, off, &band) && band.kept_code.mixed;
}

static void count_in_entry(void *ctx, uint32_t off, uint32_t len)
{
    struct shortfall *s = ctx;
    if (is_dispensable(s, s->first, off)) return;
    s->bytes += s->r->absent(s->r->arg, s->state, (struct node_range){s->first, off, len});
}

static bool lacks_data_of(const struct recover_log *r, struct kv_offline *state, uint64_t index)
{
    struct shortfall s = {.r = r, .state = state, .first = index};
    kv_offline_entry_ranges(state, index, count_in_entry, &s);
    return s.bytes > 0;
}

static void count_in_state(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct shortfall *s = ctx;
    struct band band;
    if (index > s->last || log_has(s->r->log, index, off, len) || is_dispensable(s, index, off)) return;
    const uint32_t absent = s->r->absent(s->r->arg, s->state, (struct node_range){index, off, len});
    s->bytes += absent;
    if (!kv_offline_band_at(s->state, index, off, &band)) return;
    /* The members with the other columns could not rejoin an earlier state. */
    s->assigned_elsewhere |= !band_wanted_by(&band, s->r->node_id) || (band.kept_code.k && absent);
}

static struct shortfall shortfall_of(const struct recover_log *r, struct kv_offline *state, uint64_t last)
{
    struct shortfall s = {.r = r, .state = state, .last = last};
    kv_offline_ranges(state, count_in_state, &s);
    return s;
}

static bool begins_recovery(const struct log *log, uint64_t index)
{
    return log_term_of(log, index) >= log_term_of(log, index - 1) + RECOVER_TERM_GAP;
}

/* Replays the whole log, and finds the last state that lacks no data of its thin entries. Dead data never becomes live
 * again, so an entry that lacks nothing is not examined twice. An earlier recovery is never undone. */
static int find_candidate(const struct recover_log *r, struct kv_offline *state, uint64_t *out)
{
    *out = checkpoint_of(r->log);
    for (uint64_t index = *out + 1, lacking = index; index <= log_last(r->log); index++) {
        int err = r->apply(r->arg, state, index);
        if (err) return err;
        if (begins_recovery(r->log, index)) lacking = index;
        while (lacking <= index && !(log_is_thin(r->log, lacking) && lacks_data_of(r, state, lacking))) lacking++;
        if (lacking > index) *out = index;
    }
    return 0;
}

bool recover_may_go_back(const struct log *log)
{
    for (uint64_t index = checkpoint_of(log) + 1; index <= log_last(log); index++)
        if (log_is_thin(log, index)) return true;
    return false;
}

/* The node may have freed data of the earlier state, have given it to other members since, or never have held it. Only
 * one state is in memory at a time. */
int recover_point(const struct recover_log *r, uint64_t *out)
{
    struct kv_offline *state = NULL;
    uint64_t candidate = *out = log_last(r->log);
    int err = kv_offline_open(r->log, &state);
    if (!err) err = find_candidate(r, state, &candidate);
    bool may_help = !err && candidate < *out && !kv_offline_is_witness(state, r->node_id);
    const struct shortfall now = may_help ? shortfall_of(r, state, candidate) : (struct shortfall){0};
    kv_offline_free(state);
    if (!may_help || now.assigned_elsewhere) return err;
    err = recover_replay(r, candidate, &state);
    const struct shortfall then = err ? now : shortfall_of(r, state, candidate);
    if (!err && !then.assigned_elsewhere && then.bytes <= now.bytes) *out = candidate;
    kv_offline_free(state);
    return err;
}
