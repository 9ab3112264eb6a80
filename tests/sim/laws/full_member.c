/* full_member.c - see full_member.h. */
#include "tests/sim/laws/full_member.h"

#include <stdlib.h>

#include "sim/check_log.h"
#include "sim/losses.h"
#include "sim/remains.h"
#include "tests/sim/laws/survivors.h"

struct trial {
    const struct sim_server *server;
    struct sim_remains remains;
    const struct kv_offline *state;
    uint64_t committed;
    struct laws_recovery result;
};

static void note_assignment(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct trial *t = ctx;
    struct band band;
    if (kv_offline_band(t->state, index, &band) && !band_owed_by(&band, t->server->at + 1))
        t->result.assigned_all = false;
}

/* An entry that no server has applied yet is only checked for being readable. */
static void compare(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct trial *t = ctx;
    struct sim_checks *checks = t->server->cluster->checks;
    uint8_t *bytes = xmalloc(len);
    bool intact = sim_remains_read(&t->remains, (struct node_range){index, off, len}, bytes) == 0;
    if (intact && index <= min_u64(t->committed, sim_applied_last(checks)))
        intact = memcmp(bytes, sim_applied_at(checks, index)->data->p + off, len) == 0;
    free(bytes);
    t->result.intact_bytes += intact ? len : 0;
    t->result.unreadable_bytes +=
        intact || sim_is_lost(t->server->cluster, (struct node_range){index, off, len}) ? 0 : len;
}

static struct survivor *open_copy(struct trial *t, struct laws_survivors *run)
{
    return laws_survivors_add(run, (struct laws_directory){.owner = t->server, t->remains.disk, t->remains.stores});
}

static void recover_copy(struct trial *t, struct laws_survivors *run)
{
    struct survivor *s = open_copy(t, run);
    uint64_t last = s->last;
    t->committed = s->sure;
    run->command.address = t->server->addr;
    run->command.cluster = hash_mix(s->rec.cluster_id) | 1;
    if (recover_continue(&run->command)) sim_fail(t->server->cluster, "law 7: `recover` fails on %s", s->dir);
    t->result.index = s->fork.last;
    t->result.omitted_entries = last - s->fork.last;
    t->state = s->state;
    kv_offline_ranges(s->state, note_assignment, t);
    survivors_close(&run->command.all);
}

/* It judges what the command has left on the disks, as the next start would find it. */
static void read_back(struct trial *t, struct laws_survivors *run)
{
    struct survivor *s = open_copy(t, run);
    check(s->rec.cluster_id == run->command.cluster && s->members.n == 1 && !s->rec.damaged);
    check(survivor_replay(s, s->last) == EXIT_OK);
    t->remains.log = s->log;
    kv_offline_ranges(s->state, compare, t);
    t->remains.log = NULL;
}

struct laws_recovery laws_try_recovery(const struct sim_server *s)
{
    struct trial t = {.server = s, .result.assigned_all = true};
    sim_remains_copy(&t.remains, s);
    struct laws_survivors *run = laws_survivors_begin(t.remains.world);
    recover_copy(&t, run);
    read_back(&t, run);
    laws_survivors_end(run, false);
    sim_remains_close(&t.remains);
    return t.result;
}
