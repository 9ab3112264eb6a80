/* full_member.c - see full_member.h. */
#include "tests/sim/laws/full_member.h"

#include <stdlib.h>

#include "admin/recover/recover_point.h"
#include "sim/check_log.h"
#include "sim/remains.h"

struct trial {
    const struct sim_server *server;
    struct sim_remains remains;
    struct kv_offline *state;
    int err;
    struct laws_recovery result;
};

static void fetched(struct log_fetch *fetch, int err)
{
    struct trial *t = fetch->arg;
    t->err = err ? err : kv_offline_apply_cached(t->state, t->remains.log, fetch->first);
}

static int apply(void *arg, struct kv_offline *state, uint64_t index)
{
    struct trial *t = arg;
    struct log_fetch fetch = {.first = index, .last = index, .done = fetched, .arg = t};
    t->state = state;
    t->err = -EAGAIN;
    log_fetch(t->remains.log, &fetch);
    while (t->err == -EAGAIN) check(sim_step(t->remains.world));
    return t->err;
}

static uint32_t absent(void *arg, struct node_range range)
{
    const struct trial *t = arg;
    return log_has(t->remains.log, range.index, range.off, range.n) ? 0 : range.n;
}

/* An entry that no server has applied yet is only checked for being readable. */
static void compare(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct trial *t = ctx;
    struct sim_checks *checks = t->server->cluster->checks;
    struct band band;
    uint8_t *bytes = xmalloc(len);
    bool intact = sim_remains_read(&t->remains, (struct node_range){index, off, len}, bytes) == 0;
    if (intact && index <= min_u64(log_sure(t->remains.log), sim_applied_last(checks)))
        intact = memcmp(bytes, sim_applied_at(checks, index)->data->p + off, len) == 0;
    free(bytes);
    t->result.intact_bytes += intact ? len : 0;
    t->result.unreadable_bytes += intact ? 0 : len;
    if (kv_offline_band(t->state, index, &band) && !band_owed_by(&band, t->server->at + 1))
        t->result.assigned_all = false;
}

struct laws_recovery laws_try_recovery(const struct sim_server *s)
{
    struct trial t = {.server = s, .result.assigned_all = true};
    sim_remains_open(&t.remains, s);
    const struct recover_log log = {t.remains.log, s->at + 1, &t, apply, absent};
    if (recover_point(&log, &t.result.index) || recover_replay(&log, t.result.index, &t.state))
        sim_fail(s->cluster, "the log of server %u cannot be replayed", s->at + 1);
    t.result.omitted_entries = log_last(log.log) - t.result.index;
    kv_offline_ranges(t.state, compare, &t);
    kv_offline_free(t.state);
    sim_remains_close(&t.remains);
    return t.result;
}
