/* test_sim_member.c - members come and go, leadership is handed over, disks hang, processes die, all in virtual time,
 * over production nodes and logs. The checks of check_log.h watch every step. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "raft/core/core_priv.h"
#include "raft/node/node_priv.h"
#include "sim/agree.h"
#include "sim/check/check_log.h"

#define SEEDS 60u

static struct sim_cluster *make_with(uint64_t seed, unsigned n, unsigned members, const char *title, bool eager)
{
    struct sim_options o;
    sim_options_default(&o, seed);
    o.integers = true;
    o.n = n;
    o.members = members;
    o.title = title;
    o.node.checkpoint_bytes = (eager ? 4 : 64) * KIB; /* joining nodes get snapshots, too */
    o.node.checkpoint_eager = eager;
    o.node.log.trail_bytes = 4 * KIB;
    snprintf(o.text, sizeof o.text, "%u of %u servers are members", members, n);
    struct sim_cluster *c = sim_cluster_new(&o);
    sim_start_all(c);
    return c;
}

static struct sim_cluster *make(uint64_t seed, unsigned n, unsigned members, const char *title)
{
    return make_with(seed, n, members, title, false);
}

static uint64_t value_of(struct sim_cluster *c) { return prng_u64(&c->rng) >> 1; }

/* ---- who is a member --------------------------------------------------------------------------------------- */

static const struct raft_members *members_at(const struct sim_cluster *c, unsigned i)
{
    return raft_members_now(c->servers[i].node->core);
}

static enum raft_seat seat_at_leader(const struct sim_cluster *c, unsigned i)
{
    int l = sim_leader(c);
    const struct raft_members *ms = l < 0 ? NULL : members_at(c, (unsigned)l);
    int at = ms ? raft_members_find(ms, i + 1) : -1;
    return at < 0 ? RAFT_NO_SEAT : (enum raft_seat)ms->seat[at];
}

struct wish {
    struct sim_cluster *c;
    struct node_change change;
    enum raft_seat goal;
    int64_t index;
    unsigned leader;
};

/* Asks whoever leads, again if need be, as the command line does. */
static bool fulfilled(void *arg)
{
    struct wish *w = arg;
    struct buf why = {0};
    int l = sim_leader(w->c);
    if (l < 0 || !sim_server_up(w->c, (unsigned)l)) return false;
    struct node *n = w->c->servers[l].node;
    const struct raft_members *ms = raft_members_now(n->core);
    bool there = seat_at_leader(w->c, (unsigned)w->change.id - 1) == w->goal;
    if (there && !ms->joint && n->members_applied.index == ms->index) return true;
    if (!there && !ms->joint) node_change(n, &w->change, &why);
    buf_free(&why);
    return false;
}

static struct wish wish_of(struct sim_cluster *c, enum node_change_what what, unsigned i)
{
    static const enum raft_seat goal[] = {[NODE_CHANGE_ADD] = RAFT_LEARNER, [NODE_CHANGE_PROMOTE] = RAFT_VOTING};
    struct wish w = {.c = c, .change = {.what = what, .id = i + 1}};
    w.goal = what == NODE_CHANGE_REMOVE ? RAFT_NO_SEAT : goal[what];
    memcpy(w.change.addr, c->servers[i].addr, sizeof c->servers[i].addr);
    sim_say(c, "change %u of server %u", what, i + 1);
    return w;
}

static void change(struct sim_cluster *c, enum node_change_what what, unsigned i, uint64_t ms)
{
    struct wish w = wish_of(c, what, i);
    if (!sim_wait(c, fulfilled, &w, ms)) sim_fail(c, "change %u of server %u is not done", what, i + 1);
}

static unsigned voters_of(const struct sim_cluster *c)
{
    unsigned n = 0;
    for (unsigned i = 0; i < c->opt.n; i++) n += seat_at_leader(c, i) == RAFT_VOTING;
    return n;
}

static bool members_alike(void *arg)
{
    const struct sim_cluster *c = arg;
    struct node_status a, b;
    int l = sim_leader(c);
    if (l < 0) return false;
    sim_status(c, (unsigned)l, &a);
    for (unsigned i = 0; i < c->opt.n; i++) {
        if (seat_at_leader(c, i) == RAFT_NO_SEAT) continue;
        if (!sim_server_up(c, i)) return false;
        sim_status(c, i, &b);
        if (a.raft.applied != b.raft.applied || a.raft.applied != b.raft.last || a.digest != b.digest) return false;
        if (b.raft.standing != RAFT_VOTER || b.raft.members_index != a.raft.members_index) return false;
    }
    return true;
}

/* ---- a fourth, a fifth, the leader goes, the dead are replaced ----------------------------------------------- */

static void grow_and_shrink(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 6, 3, "grow and shrink");
    for (unsigned i = 0; i < 8; i++) sim_agree(c, value_of(c), 3, 5000);
    for (unsigned i = 3; i < 5; i++) {
        change(c, NODE_CHANGE_ADD, i, 5000);
        change(c, NODE_CHANGE_PROMOTE, i, 10000);
        sim_agree(c, value_of(c), i + 1, 5000);
    }
    unsigned old = sim_leader_within(c, 1000), dead = (old + 1) % 5;
    change(c, NODE_CHANGE_REMOVE, old, 5000);
    sim_agree(c, value_of(c), 4, 5000);
    if (sim_leader(c) == (int)old) sim_fail(c, "the removed leader leads");
    sim_server_end(c, dead, seed % 2 ? SIM_KILLED : SIM_POWER_CUT);
    change(c, NODE_CHANGE_ADD, 5, 5000); /* replace: add, promote, remove */
    change(c, NODE_CHANGE_PROMOTE, 5, 10000);
    change(c, NODE_CHANGE_REMOVE, dead, 5000);
    sim_agree(c, value_of(c), 4, 5000);
    if (voters_of(c) != 4) sim_fail(c, "%u vote", voters_of(c));
    /* The removed and the dead come back and know nothing: nobody is disturbed. */
    sim_server_start(c, dead);
    sim_server_end(c, old, SIM_KILLED);
    sim_server_start(c, old);
    unsigned l = sim_leader_within(c, 3000);
    struct node_status before, after;
    sim_status(c, l, &before);
    sim_sleep(c, 5000);
    if (sim_leader(c) != (int)l) sim_fail(c, "a removed server disturbed the leader");
    sim_status(c, l, &after);
    if (before.raft.term != after.raft.term) sim_fail(c, "a removed server changed the term");
    sim_end_all(c, SIM_POWER_CUT);
    sim_start_all(c);
    sim_agree(c, value_of(c), 4, 8000); /* all know the members from their disks */
    if (voters_of(c) != 4) sim_fail(c, "%u vote after a power cut", voters_of(c));
    sim_cluster_free(c);
}

static void test_grow_and_shrink(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, grow_and_shrink);
}

/* ---- those who formed the cluster lose their disks ---------------------------------------------------------------- */

/* They are started with the list of then, on which all are empty now. The members that were added since find them. */
static void founders_forget(uint64_t seed)
{
    unsigned founders = 1 + (unsigned)(seed % 2), n = 2 * founders + 1;
    struct sim_cluster *c = make(seed, n, founders, "the founders forget");
    for (unsigned i = founders; i < n; i++) {
        change(c, NODE_CHANGE_ADD, i, 5000);
        change(c, NODE_CHANGE_PROMOTE, i, 10000);
    }
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), n, 5000);
    for (unsigned i = 0; i < founders; i++) sim_server_end(c, i, seed % 3 ? SIM_KILLED : SIM_POWER_CUT);
    for (unsigned i = 0; i < founders; i++) sim_server_wipe(c, i);
    sim_sleep(c, prng_below(&c->rng, 3000));
    sim_start_all(c);
    sim_agree(c, value_of(c), n, 20000);
    if (!sim_wait(c, members_alike, c, 20000)) sim_fail(c, "the members do not become alike");
    sim_cluster_free(c);
}

static void test_founders_forget(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, founders_forget);
}

/* The only founder lost its disk and starts while none of those lives that were added since: it waits for them. */
static void founder_first(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 3, 1, "the founder comes back first");
    for (unsigned i = 1; i < 3; i++) {
        change(c, NODE_CHANGE_ADD, i, 5000);
        change(c, NODE_CHANGE_PROMOTE, i, 10000);
    }
    sim_agree(c, value_of(c), 3, 5000);
    for (unsigned i = 0; i < 3; i++) sim_server_end(c, i, SIM_POWER_CUT);
    sim_server_wipe(c, 0);
    sim_server_start(c, 0);
    sim_sleep(c, 20000);
    if (sim_leader(c) >= 0) sim_fail(c, "it has formed another cluster");
    sim_start_all(c);
    sim_agree(c, value_of(c), 3, 20000);
    if (!sim_wait(c, members_alike, c, 20000)) sim_fail(c, "the members do not become alike");
    sim_cluster_free(c);
}

static void test_founder_first(void **state)
{
    (void)state;
    sim_seeds(1, 10, founder_first);
}

/* ---- a learner gets a vote only when it no longer holds the others up ------------------------------------------ */

#define BEHIND      20000u /* values: a snapshot of 160 KB */
#define BYTES_PER_S (48u * KIB)
#define CATCH_UP_MS 2000u /* at least */
#define AGREE_MS    500u

static void agree_soon(struct sim_cluster *c, unsigned k)
{
    uint64_t at = sim_ms(c);
    sim_agree(c, value_of(c), k, AGREE_MS);
    uint64_t ms = sim_ms(c) - at;
    if (ms > AGREE_MS) sim_fail(c, "a value waits for %llu ms", (unsigned long long)ms);
    sim_sleep(c, 50);
}

/* False: nobody leads. */
static bool leader_status(const struct sim_cluster *c, struct node_status *st)
{
    int l = sim_leader(c);
    if (l < 0) return false;
    sim_status(c, (unsigned)l, st);
    return true;
}

/* As far as the leader knows, the last server has everything and may vote. */
static bool has_all(void *arg)
{
    const struct sim_cluster *c = arg;
    struct node_status st;
    if (!leader_status(c, &st)) return false;
    for (uint32_t i = 0; i < st.raft.npeers; i++) {
        const struct raft_peer_status *p = &st.raft.peers[i];
        if (p->id == c->opt.n) return p->match == st.raft.last && !p->fenced;
    }
    return false;
}

/* Little log lies behind the leader's checkpoint. */
static bool checkpoint_is_new(void *arg)
{
    struct node_status st;
    if (!leader_status(arg, &st)) return false;
    return st.checkpoint_index + 200 > st.raft.last;
}

/* One of three voters is dead, and a learner, which had everything once and may vote, is a snapshot behind. With its vote
 * each commit needs it: so it gets none before it has the log, however often one is asked for. */
static void promote_behind(uint64_t seed)
{
    struct sim_cluster *c = make_with(seed, 4, 3, "a learner that is behind", true);
    uint64_t index, term;
    change(c, NODE_CHANGE_ADD, 3, 5000);
    if (!sim_wait(c, has_all, c, 5000)) sim_fail(c, "the learner does not catch up at first");
    unsigned l = sim_leader_within(c, 3000), dead = (l + 1 + (unsigned)prng_below(&c->rng, 2)) % 3;
    sim_server_end(c, 3, seed % 2 ? SIM_KILLED : SIM_POWER_CUT);
    for (unsigned i = 1; i < BEHIND; i++) {
        sim_box_start(c->servers[l].box, value_of(c), &index, &term);
        if (i % 200 == 0) sim_sleep(c, 10);
    }
    sim_agree(c, value_of(c), 3, 5000);
    if (!sim_wait(c, checkpoint_is_new, c, 5000)) sim_fail(c, "no checkpoint of all values");
    sim_server_end(c, dead, seed % 2 ? SIM_POWER_CUT : SIM_KILLED);
    sim_net_config(c->net)->bytes_per_s = BYTES_PER_S;
    sim_server_start(c, 3);
    uint64_t began = sim_ms(c);
    for (struct wish w = wish_of(c, NODE_CHANGE_PROMOTE, 3); !fulfilled(&w);) {
        agree_soon(c, 2);
        if (sim_ms(c) - began > 20000) sim_fail(c, "server 4 is not promoted");
    }
    if (sim_ms(c) - began < CATCH_UP_MS) sim_fail(c, "it was not behind");
    for (unsigned i = 0; i < 5; i++) agree_soon(c, 3);
    sim_cluster_free(c);
}

static void test_promote_behind(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 4, promote_behind);
}

/* ---- the same at random, while servers die ------------------------------------------------------------------- */

static uint64_t churns, changes, promotions, removals, snapshots;

static void random_change(struct sim_cluster *c)
{
    unsigned i = (unsigned)prng_below(&c->rng, c->opt.n);
    struct node_change ch = {.id = i + 1};
    struct buf why = {0};
    int l = sim_leader(c);
    if (l < 0) return;
    enum raft_seat seat = seat_at_leader(c, i);
    ch.what = seat == RAFT_NO_SEAT ? NODE_CHANGE_ADD : seat == RAFT_LEARNER ? NODE_CHANGE_PROMOTE : NODE_CHANGE_REMOVE;
    if (ch.what == NODE_CHANGE_REMOVE && voters_of(c) <= 3) return; /* so that one may be down at any time */
    memcpy(ch.addr, c->servers[i].addr, sizeof c->servers[i].addr);
    if (node_change(c->servers[l].node, &ch, &why) > 0) {
        sim_say(c, "change %u of server %u begins", ch.what, i + 1);
        changes++;
        promotions += ch.what == NODE_CHANGE_PROMOTE;
        removals += ch.what == NODE_CHANGE_REMOVE;
    }
    buf_free(&why);
}

static void random_fault(struct sim_cluster *c)
{
    unsigned i = (unsigned)prng_below(&c->rng, c->opt.n);
    int l = sim_leader(c);
    if (l >= 0 && prng_chance(&c->rng, 40)) i = (unsigned)l;
    switch (prng_below(&c->rng, 5)) {
    case 0:
    case 1:
        sim_server_end(c, i, prng_chance(&c->rng, 50) ? SIM_KILLED : SIM_POWER_CUT);
        sim_sleep(c, prng_below(&c->rng, 1500));
        break;
    case 2:
        sim_isolate(c, i, true);
        sim_sleep(c, prng_below(&c->rng, 2000));
        break;
    case 3: if (l >= 0) node_transfer(c->servers[l].node, prng_chance(&c->rng, 50) ? 0 : i + 1); break;
    default: sim_sleep(c, prng_below(&c->rng, 800)); break;
    }
}

static void churn(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 6, 3, "members change while servers die");
    sim_agree(c, value_of(c), 3, 5000);
    for (unsigned k = 0; k < 30; k++) {
        random_change(c);
        if (prng_chance(&c->rng, 50)) sim_sleep(c, prng_below(&c->rng, 400));
        random_fault(c);
        if (prng_chance(&c->rng, 60)) sim_join(c);
        if (prng_chance(&c->rng, 60)) sim_start_all(c);
        int l = sim_leader(c);
        uint64_t index, term;
        for (unsigned v = 0; l >= 0 && v < 5; v++) sim_box_start(c->servers[l].box, value_of(c), &index, &term);
    }
    sim_join(c);
    sim_start_all(c);
    sim_leader_within(c, 10000);
    sim_agree(c, value_of(c), 3, 20000);
    if (!sim_wait(c, members_alike, c, 20000)) sim_fail(c, "the members do not become alike");
    churns++;
    sim_end_all(c, SIM_KILLED);
    snapshots += c->snapshots;
    sim_cluster_free(c);
}

static void test_churn(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, churn);
    print_message("%llu runs: %llu changes of members (%llu promote, %llu remove), %llu snapshots\n",
                  (unsigned long long)churns, (unsigned long long)changes, (unsigned long long)promotions,
                  (unsigned long long)removals, (unsigned long long)snapshots);
    /* A test that never meets its faults proves nothing. */
    if (churns >= 20) assert_true(changes > 3 * churns && promotions > churns && removals > churns / 2 && snapshots);
}

/* ---- who leads ------------------------------------------------------------------------------------------------- */

struct other {
    struct sim_cluster *c;
    unsigned than;
};

static bool another_leads(void *arg)
{
    const struct other *o = arg;
    int l = sim_leader(o->c);
    return l >= 0 && l != (int)o->than;
}

/* ---- a vote that its giver has forgotten ------------------------------------------------------------------------ */

/* Of five servers: who leads, whom it hands over to, who loses its disk, the one to which that way is long, and one more. */
struct cast {
    struct sim_cluster *c;
    unsigned leader, heir, lost, late, other;
    uint64_t way_ms;
};

static void between(const struct cast *k, unsigned a, unsigned b, bool cut)
{
    sim_cut(k->c->net, a, b, cut);
    sim_cut(k->c->net, b, a, cut);
}

static bool all_have_all(void *arg)
{
    struct node_status st;
    if (!leader_status(arg, &st)) return false;
    for (uint32_t i = 0; i < st.raft.npeers; i++)
        if (st.raft.peers[i].match != st.raft.last || st.raft.peers[i].fenced) return false;
    return st.raft.commit == st.raft.last;
}

static bool has_its_vote(void *arg)
{
    const struct cast *k = arg;
    return raft__peer(k->c->servers[k->heir].node->core, k->lost + 1)->granted;
}

static bool votes_again(void *arg)
{
    const struct cast *k = arg;
    return raft__may_vote(k->c->servers[k->lost].node->core);
}

static bool other_leads(void *arg)
{
    const struct cast *k = arg;
    return sim_leader(k->c) == (int)k->other;
}

/* The transfer that did not happen is over. */
static bool offered(void *arg)
{
    const struct cast *k = arg;
    uint64_t index, term;
    return sim_box_start(k->c->servers[k->leader].box, value_of(k->c), &index, &term);
}

/* `heir` has two votes of the next term, its own and that of `lost`; its request to `late` is on the way. Then it is cut
 * off from all but `late`, and `lost` comes back with an empty disk. The leader has heard of nothing. */
static struct cast forgotten(uint64_t seed, const char *title)
{
    struct cast k = {.c = make(seed, 5, 0, title), .way_ms = seed % 2 ? 1200 : 4000};
    for (unsigned i = 0; i < 3; i++) sim_agree(k.c, value_of(k.c), 5, 5000);
    if (!sim_wait(k.c, all_have_all, k.c, 3000)) sim_fail(k.c, "they do not get still");
    unsigned by = (unsigned)prng_below(&k.c->rng, 4);
    k.leader = (unsigned)sim_leader(k.c);
    k.heir = (k.leader + 1 + by) % 5;
    k.lost = (k.leader + 1 + (by + 1) % 4) % 5;
    k.late = (k.leader + 1 + (by + 2) % 4) % 5;
    k.other = (k.leader + 1 + (by + 3) % 4) % 5;
    sim_cut(k.c->net, k.heir, k.leader, true);
    between(&k, k.heir, k.other, true);
    sim_slow_way(k.c->net, k.heir, k.late, k.way_ms * NS_PER_MS);
    between(&k, k.lost, k.leader, true);
    between(&k, k.lost, k.late, true);
    between(&k, k.lost, k.other, true);
    node_transfer(k.c->servers[k.leader].node, k.heir + 1);
    if (!sim_wait(k.c, has_its_vote, &k, 500)) sim_fail(k.c, "the vote is not given");
    between(&k, k.heir, k.leader, true);
    between(&k, k.heir, k.lost, true);
    sim_server_end(k.c, k.lost, SIM_POWER_CUT);
    sim_server_wipe(k.c, k.lost);
    sim_server_start(k.c, k.lost);
    between(&k, k.lost, k.leader, false);
    between(&k, k.lost, k.late, false);
    between(&k, k.lost, k.other, false);
    return k;
}

static void all_heals(const struct cast *k)
{
    sim_sleep(k->c, 2 * k->way_ms);
    sim_slow_way(k->c->net, k->heir, k->late, 0);
    sim_join(k->c);
    sim_agree(k->c, value_of(k->c), 5, 20000);
    if (!sim_wait(k->c, members_alike, k->c, 20000)) sim_fail(k->c, "the members do not become alike");
    sim_cluster_free(k->c);
}

/* The vote is given again, to another one, without waiting for anybody who is cut off or for time to pass: there must not
 * be two leaders of that term, whenever the request comes. */
static void vote_given_again(uint64_t seed)
{
    struct cast k = forgotten(seed, "a vote that is given again");
    if (!sim_wait(k.c, votes_again, &k, 700)) sim_fail(k.c, "the emptied server does not vote again");
    between(&k, k.other, k.late, true);
    node_transfer(k.c->servers[k.leader].node, k.other + 1);
    if (!sim_wait(k.c, other_leads, &k, 400)) sim_fail(k.c, "its vote elects nobody");
    all_heals(&k);
}

/* The vote still helps to elect whoever has it: so what the empty server is told meanwhile must not be committed with
 * its help, for the one that may be elected has not got it. */
static void vote_still_counts(uint64_t seed)
{
    struct cast k = forgotten(seed, "a vote that still counts");
    between(&k, k.leader, k.late, true);
    between(&k, k.other, k.late, true);
    if (!sim_wait(k.c, offered, &k, 500)) sim_fail(k.c, "the leader takes no value");
    all_heals(&k);
}

static void test_vote_given_again(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 2, vote_given_again);
}

static void test_vote_still_counts(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 2, vote_still_counts);
}

/* ---- a leader that is answered by few who count ---------------------------------------------------------------- */

static bool is_fenced(void *arg)
{
    const struct cast *k = arg;
    struct node_status st;
    sim_status(k->c, k->leader, &st);
    for (uint32_t i = 0; i < st.raft.npeers; i++)
        if (st.raft.peers[i].id == k->lost + 1) return st.raft.peers[i].fenced;
    return false;
}

/* Of five servers the leader reaches two, one of which has lost its disk: it is answered by a majority and commits
 * nothing, and as long as it leads, the other one helps to elect nobody, though with those two that the leader does not
 * reach it is a majority that could go on. */
static void few_count(uint64_t seed)
{
    struct cast k = {.c = make(seed, 5, 0, "few who answer count")};
    for (unsigned i = 0; i < 3; i++) sim_agree(k.c, value_of(k.c), 5, 5000);
    if (!sim_wait(k.c, all_have_all, k.c, 3000)) sim_fail(k.c, "they do not get still");
    k.leader = (unsigned)sim_leader(k.c);
    k.lost = (k.leader + 1 + (unsigned)prng_below(&k.c->rng, 4)) % 5;
    unsigned both = (k.leader + 1) % 5 == k.lost ? (k.leader + 2) % 5 : (k.leader + 1) % 5;
    for (unsigned i = 0; i < 5; i++) {
        if (i == k.leader || i == k.lost || i == both) continue;
        between(&k, i, k.leader, true);
        between(&k, i, k.lost, true);
    }
    sim_server_end(k.c, k.lost, SIM_POWER_CUT);
    sim_server_wipe(k.c, k.lost);
    sim_server_start(k.c, k.lost);
    if (!sim_wait(k.c, is_fenced, &k, 250)) sim_fail(k.c, "the leader does not hear the emptied server");
    struct other o = {k.c, k.leader};
    if (!sim_wait(k.c, another_leads, &o, 3000)) sim_fail(k.c, "a leader that can commit nothing goes on leading");
    sim_agree(k.c, value_of(k.c), 3, 3000);
    sim_join(k.c);
    sim_agree(k.c, value_of(k.c), 5, 20000);
    if (!sim_wait(k.c, members_alike, k.c, 20000)) sim_fail(k.c, "the members do not become alike");
    sim_cluster_free(k.c);
}

/* Four of five reach only the fifth, which does not lead: it has to, so that there is agreement. */
static void hub(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 5, 0, "a hub");
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), 5, 5000);
    unsigned old = sim_leader_within(c, 3000), at = (old + 1 + (unsigned)prng_below(&c->rng, 4)) % 5;
    for (unsigned i = 0; i < 5; i++)
        for (unsigned j = 0; j < 5; j++)
            if (i != j && i != at && j != at) sim_cut(c->net, i, j, true);
    for (unsigned i = 0; i < 10; i++) sim_agree(c, value_of(c), 5, 5000);
    if (sim_leader(c) != (int)at) sim_fail(c, "server %u leads, not the hub", sim_leader(c) + 1);
    sim_cluster_free(c);
}

static void test_hub(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, hub);
}

static void test_few_count(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 2, few_count);
}

/* ---- a disk that hangs ----------------------------------------------------------------------------------------- */

static bool it_leads(void *arg)
{
    const struct other *o = arg;
    return sim_leader(o->c) == (int)o->than;
}

static void hang(uint64_t seed)
{
    struct sim_cluster *c = make(seed, seed % 2 ? 3 : 5, 0, "a disk that hangs");
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), c->opt.n, 5000);
    struct other o = {c, sim_leader_within(c, 3000)};
    uint32_t factor = (uint32_t)(20 * NS_PER_S / c->opt.disk.op_ns_min);
    sim_disk_slow(c->servers[o.than].disk, factor); /* each operation takes 20 s and more */
    uint64_t began = sim_ms(c), index, term;
    sim_box_start(c->servers[o.than].box, value_of(c), &index, &term);
    /* The others commit it within some ms; two election timeouts of 300 ms later the leader hands over. */
    if (!sim_wait(c, another_leads, &o, 900)) sim_fail(c, "a leader whose disk hangs goes on leading");
    if (sim_ms(c) - began < 600) sim_fail(c, "it hands over after %llu ms already", (unsigned long long)(sim_ms(c) - began));
    sim_agree(c, value_of(c), c->opt.n - 1, 2000);
    /* Whatever befalls the new leader, it does not come back while the disk hangs. */
    unsigned next = sim_leader_within(c, 1000);
    if (c->opt.n == 5) sim_server_end(c, next, SIM_KILLED);
    if (sim_wait(c, it_leads, &o, 8000)) sim_fail(c, "a node whose disk hangs is elected");
    sim_agree(c, value_of(c), c->opt.n == 5 ? 3 : 2, 3000);
    sim_start_all(c);
    sim_disk_slow(c->servers[o.than].disk, 1);
    sim_sleep(c, 60000); /* what was begun ends */
    sim_agree(c, value_of(c), c->opt.n, 20000);
    sim_cluster_free(c);
}

static void test_hang(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, hang);
}

/* Of three, the third does not reach the leader whose disk hangs: nobody commits, though those two could. */
static void hang_unseen(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 3, 0, "a disk that hangs, and a link that is cut");
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), 3, 5000);
    struct other o = {c, sim_leader_within(c, 3000)};
    unsigned third = (o.than + 1 + (unsigned)(seed % 2)) % 3;
    uint64_t index, term;
    sim_disk_slow(c->servers[o.than].disk, (uint32_t)(20 * NS_PER_S / c->opt.disk.op_ns_min));
    sim_cut(c->net, o.than, third, true);
    sim_cut(c->net, third, o.than, true);
    sim_box_start(c->servers[o.than].box, value_of(c), &index, &term);
    if (!sim_wait(c, another_leads, &o, 3000)) sim_fail(c, "a leader whose disk hangs goes on leading");
    sim_agree(c, value_of(c), 2, 3000);
    sim_cluster_free(c);
}

#define SLOW 7000u /* x 100 us: each write takes 700 ms, a little more than a leader may be stuck */

/* n servers that agree and have a leader, with disks as fast as each other. */
static struct sim_cluster *with_even_disks(uint64_t seed, unsigned n, const char *title)
{
    struct sim_options o;
    sim_options_default(&o, seed);
    o.integers = true;
    o.n = n;
    o.title = title;
    o.disk.op_ns_min = o.disk.op_ns_max = 100 * NS_PER_US;
    struct sim_cluster *c = sim_cluster_new(&o);
    sim_start_all(c);
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), n, 5000);
    sim_leader_within(c, 3000);
    return c;
}

/* The same; from now on all disks are slow. */
static struct sim_cluster *with_slow_disks(uint64_t seed, unsigned n, const char *title)
{
    struct sim_cluster *c = with_even_disks(seed, n, title);
    for (unsigned i = 0; i < n; i++) sim_disk_slow(c->servers[i].disk, SLOW);
    return c;
}

/* Only the leader's disk is slow: another one leads, for good, and values are committed as fast as ever. */
static void slow_leader(uint64_t seed)
{
    struct sim_cluster *c = with_even_disks(seed, seed % 2 ? 3 : 5, "a leader with a slow disk");
    struct other o = {c, sim_leader_within(c, 0)};
    uint64_t index, term;
    sim_disk_slow(c->servers[o.than].disk, SLOW);
    sim_box_start(c->servers[o.than].box, value_of(c), &index, &term);
    if (!sim_wait(c, another_leads, &o, 900)) sim_fail(c, "a leader with a slow disk goes on leading");
    for (unsigned i = 0; i < 40; i++) {
        uint64_t at = sim_ms(c);
        sim_agree(c, value_of(c), c->opt.n - 1, 30);
        if (sim_ms(c) - at > 30) sim_fail(c, "a value takes %llu ms", (unsigned long long)(sim_ms(c) - at));
        sim_sleep(c, 50);
    }
    if (!another_leads(&o)) sim_fail(c, "the one with the slow disk leads again");
    sim_cluster_free(c);
}

static void test_slow_leader(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, slow_leader);
}

/* All disks are slow: each write takes longer than a leader may be stuck. A follower stands still for a moment, and has heard no
 * leader when it goes on: that ends no leadership, for as long as the disks are slow nobody else may be elected. */
static void slow_disks(uint64_t seed)
{
    struct sim_cluster *c = with_slow_disks(seed, 3, "slow disks");
    uint64_t index, term;
    unsigned l = sim_leader_within(c, 0), other = (l + 1 + (unsigned)(seed % 2)) % 3;
    sim_box_start(c->servers[l].box, value_of(c), &index, &term);
    sim_pause(c->world, other, true);
    sim_sleep(c, 300 + 50 * (seed % 8));
    sim_pause(c->world, other, false);
    for (unsigned i = 0; i < 5; i++) sim_agree(c, value_of(c), 2, 20000);
    if (sim_leader(c) != (int)l) sim_fail(c, "a leader that works is deposed");
    sim_cluster_free(c);
}

static void test_slow_disks(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, slow_disks);
}

/* All disks are slow, and the leader dies: the others elect one of them. */
static void slow_election(uint64_t seed)
{
    unsigned n = seed % 3 ? 3 : 5;
    struct sim_cluster *c = with_slow_disks(seed, n, "slow disks, and a dead leader");
    sim_server_end(c, sim_leader_within(c, 0), seed % 2 ? SIM_KILLED : SIM_POWER_CUT);
    for (unsigned i = 0; i < 3; i++) sim_agree(c, value_of(c), n / 2 + 1, 20000);
    sim_cluster_free(c);
}

static void test_slow_election(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, slow_election);
}

/* ---- a server that nobody reaches, and which reaches everybody --------------------------------------------------- */

/* As behind a firewall: what it dials works, but it cannot be dialled. */
static void hide(struct sim_cluster *c, unsigned i)
{
    for (unsigned k = 0; k < c->opt.n; k++) {
        struct peer *p = k == i ? NULL : node__peer(c->servers[k].node, i + 1);
        if (!p) continue;
        snprintf(p->addrs[0], sizeof p->addrs[0], "nowhere");
        if (p->out) conn_close(p->out);
    }
}

/* It hears no leader, whoever that is, and says so for ever; and disks are slower than a leader may be stuck: it goes on all the
 * same. */
static void hidden_and_slow(uint64_t seed)
{
    struct sim_cluster *c = with_slow_disks(seed, 3, "slow disks, and a server that cannot be dialled");
    hide(c, (sim_leader_within(c, 0) + 1 + (unsigned)(seed % 2)) % 3);
    uint64_t index, term, most = 0;
    struct node_status st = {0};
    for (unsigned i = 0; i < 60; i++) {
        int l = sim_leader(c);
        if (l >= 0) sim_box_start(c->servers[l].box, value_of(c), &index, &term);
        sim_sleep(c, 1000);
        if (leader_status(c, &st)) most = max_u64(most, st.raft.commit);
    }
    if (most < 30) sim_fail(c, "only %llu entries are committed", (unsigned long long)most);
    sim_cluster_free(c);
}

static void test_hidden_and_slow(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 2, hidden_and_slow);
}

/* Answers take longer than it is silent: it asks for votes as long as it lives, and another is elected all the same. */
static void hidden_and_far(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 3, 0, "a leader far away that cannot be dialled any more");
    sim_agree(c, value_of(c), 3, 5000);
    for (unsigned i = 0; i < 9; i++)
        if (i / 3 != i % 3) sim_slow_way(c->net, i / 3, i % 3, (35 + 5 * (seed % 8)) * NS_PER_MS);
    sim_sleep(c, 1000);
    struct other o = {c, sim_leader_within(c, 5000)};
    hide(c, o.than);
    if (!sim_wait(c, another_leads, &o, 10000)) sim_fail(c, "nobody else is elected");
    sim_cluster_free(c);
}

static void test_hidden_and_far(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, hidden_and_far);
}

/* ---- the only voter left does not know that it is ------------------------------------------------------------------ */

static unsigned alone_tried, alone_runs, alone_valid;

struct pair {
    struct sim_cluster *c;
    unsigned leader, other;
    uint64_t index; /* proposed at `other` */
};

/* It has the entry that removes the leader on disk, and the leader has not heard of that. */
static bool alone_unheard(void *arg)
{
    const struct pair *p = arg;
    const struct raft *l = p->c->servers[p->leader].node->core, *o = p->c->servers[p->other].node->core;
    return o->members.n == 1 && !o->members.joint && o->persisted >= o->members.index && l->commit < o->members.index;
}

static bool commits_alone(void *arg)
{
    struct pair *p = arg;
    struct node_status st;
    uint64_t term;
    alone_valid += node_read_valid(p->c->servers[p->leader].node);
    sim_status(p->c, p->other, &st);
    if (!p->index && st.raft.role == RAFT_LEADER)
        sim_box_start(p->c->servers[p->other].box, value_of(p->c), &p->index, &term);
    if (!p->index || st.raft.commit < p->index) return false;
    if (node_read_valid(p->c->servers[p->leader].node)) sim_fail(p->c, "the old leader may read, and there is a newer write");
    return true;
}

/* The leader of two removes itself. The other dies before it acknowledges that, and starts again at once: alone, it need
 * not ask anybody, but the old leader has its word for the length of a lease. */
static void alone_too_soon(uint64_t seed)
{
    struct pair p = {.c = make(seed, 2, 0, "the only voter left")};
    alone_tried++;
    struct buf why = {0};
    for (unsigned i = 0; i < 3; i++) sim_agree(p.c, value_of(p.c), 2, 5000);
    p.leader = sim_leader_within(p.c, 1000);
    p.other = !p.leader;
    struct node_change gone = {.what = NODE_CHANGE_REMOVE, .id = p.leader + 1};
    node_change(p.c->servers[p.leader].node, &gone, &why);
    buf_free(&why);
    if (sim_wait(p.c, alone_unheard, &p, 2000)) {
        sim_server_end(p.c, p.other, SIM_KILLED);
        sim_server_start(p.c, p.other);
        if (!sim_wait(p.c, commits_alone, &p, 5000)) sim_fail(p.c, "the only voter does not lead");
        alone_runs++;
    }
    sim_cluster_free(p.c);
}

static void test_alone_too_soon(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, alone_too_soon);
    print_message("%u runs, %u looks at a lease that held\n", alone_runs, alone_valid);
    assert_true(alone_runs > alone_tried / 4 && alone_valid);
}

static void test_hang_unseen(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS / 2, hang_unseen);
}

/* ---- a new cluster's name ---------------------------------------------------------------------------------- */

static bool has_leader(void *arg) { return sim_leader(arg) >= 0; }

/* The first leader is to hand over before it has named the cluster, to a server that does not take over. It leads on, and
 * names it then: without a name no member can be added. */
static void named_late(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 4, 3, "a transfer before the cluster has its name");
    if (!sim_wait(c, has_leader, c, 5000)) sim_fail(c, "nobody leads");
    unsigned l = (unsigned)sim_leader(c), to = (l + 1) % 3;
    sim_isolate(c, to, true);
    node_transfer(c->servers[l].node, to + 1);
    sim_sleep(c, 1000);
    sim_isolate(c, to, false);
    change(c, NODE_CHANGE_ADD, 3, 5000);
    sim_cluster_free(c);
}

static void test_named_late(void **state) { sim_seeds(1, SEEDS / 3, named_late); }

/* Who joins a cluster that `recover` made gets the log from its beginning: the configurations in it that carry the lost cluster's
 * name change nothing, or it would refuse its own cluster. */
static void name_stays(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 4, 3, "a configuration with the name of a lost cluster");
    change(c, NODE_CHANGE_ADD, 3, 5000);
    sim_agree(c, value_of(c), 4, 5000);
    struct node *n = c->servers[3].node;
    uint64_t name = n->cluster_id;
    const struct raft_members *ms = raft_members_now(n->core);
    struct blob *old = node__members_entry(ms, name + 1);
    node__members_applied(n, ms->index, blob_slice(old));
    blob_unref(old);
    if (!name || n->cluster_id != name)
        sim_fail(c, "server 4 was of %llx, now of %llx", (unsigned long long)name, (unsigned long long)n->cluster_id);
    sim_cluster_free(c);
}

static void test_name_stays(void **state) { sim_seeds(1, 3, name_stays); }

static bool is_named(void *arg)
{
    const struct sim_cluster *c = arg;
    int l = sim_leader(c);
    return l >= 0 && c->servers[l].node->cluster_id;
}

/* The leader that has named the cluster changes its voters at once and dies. Who follows it has both entries and has applied
 * neither, and is to end the change: under the same name. */
static void named_once(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 4, 4, "a change right behind the cluster's name");
    struct node_change remove = {.what = NODE_CHANGE_REMOVE};
    struct buf why = {0};
    if (!sim_wait(c, is_named, c, 5000)) sim_fail(c, "nobody names the cluster");
    unsigned l = (unsigned)sim_leader(c);
    uint64_t name = c->servers[l].node->cluster_id;
    remove.id = (l + 1) % 4 + 1;
    if (node_change(c->servers[l].node, &remove, &why) <= 0) sim_fail(c, "%.*s", (int)why.n, (const char *)why.p);
    buf_free(&why);
    sim_run_until(c->world, sim_now(c->world) + prng_below(&c->rng, 2 * NS_PER_MS));
    sim_server_end(c, l, SIM_POWER_CUT);
    sim_leader_within(c, 5000);
    sim_agree(c, value_of(c), 2, 5000);
    for (unsigned i = 0; i < 4; i++)
        if (i != l && c->servers[i].node->cluster_id && c->servers[i].node->cluster_id != name)
            sim_fail(c, "the cluster has two names");
    sim_cluster_free(c);
}

static void test_named_once(void **state) { sim_seeds(1, 4 * SEEDS, named_once); }

/* ---- a killed leader is noticed by its broken connections ------------------------------------------------------- */

static uint64_t worst_kill, worst_cut, least_cut, sum_kill, runs;

static uint64_t without_leader(struct sim_cluster *c, enum sim_death how)
{
    sim_leader_within(c, 3000);
    sim_agree(c, value_of(c), c->opt.n, 5000);
    sim_sleep(c, 500 + prng_below(&c->rng, 200));
    struct other o = {c, sim_leader_within(c, 100)};
    uint64_t at = sim_ms(c);
    sim_server_end(c, o.than, how);
    if (!sim_wait(c, another_leads, &o, 5000)) sim_fail(c, "nobody takes over");
    uint64_t ms = sim_ms(c) - at;
    sim_server_start(c, o.than);
    return ms;
}

static void kill_leader(uint64_t seed)
{
    struct sim_cluster *c = make(seed, 3, 0, "a killed leader");
    uint64_t killed = without_leader(c, SIM_KILLED), cut = without_leader(c, SIM_POWER_CUT);
    worst_kill = max_u64(worst_kill, killed);
    worst_cut = max_u64(worst_cut, cut);
    least_cut = runs ? min_u64(least_cut, cut) : cut;
    sum_kill += killed;
    runs++;
    /* Its word binds for 150 ms from the last heartbeat; then a random 19 ms, and two rounds with their writes. */
    if (killed > 250) sim_fail(c, "a killed leader is replaced after %llu ms only", (unsigned long long)killed);
    sim_cluster_free(c);
}

static void test_killed_leader(void **state)
{
    (void)state;
    sim_seeds(1, SEEDS, kill_leader);
    print_message("a killed leader is replaced after %llu ms on average, %llu at worst; one that fell silent after %llu "
                  "to %llu ms\n",
                  (unsigned long long)(sum_kill / runs), (unsigned long long)worst_kill, (unsigned long long)least_cut,
                  (unsigned long long)worst_cut);
    assert_true(least_cut >= 200); /* silence takes an election timeout: it is the broken connection that tells */
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_grow_and_shrink),
        cmocka_unit_test(test_promote_behind),
        cmocka_unit_test(test_churn),
        cmocka_unit_test(test_vote_given_again),
        cmocka_unit_test(test_vote_still_counts),
        cmocka_unit_test(test_few_count),
        cmocka_unit_test(test_hub),
        cmocka_unit_test(test_hang),
        cmocka_unit_test(test_hang_unseen),
        cmocka_unit_test(test_slow_leader),
        cmocka_unit_test(test_slow_disks),
        cmocka_unit_test(test_hidden_and_slow),
        cmocka_unit_test(test_hidden_and_far),
        cmocka_unit_test(test_alone_too_soon),
        cmocka_unit_test(test_founders_forget),
        cmocka_unit_test(test_founder_first),
        cmocka_unit_test(test_slow_election),
        cmocka_unit_test(test_named_late),
        cmocka_unit_test(test_name_stays),
        cmocka_unit_test(test_named_once),
        cmocka_unit_test(test_killed_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
