/* world.c - the machines of a run, the passing of time, and the operator's view. */
#include "tests/sim/laws/laws.h"

#include "raft/log/stores/store_change.h"
#include "raft/node/node_priv.h"

#define SURVEY_TICKS (1000 / LAWS_TICK_MS)

/* ---- machines ---- */

static void provision(struct laws *w, struct laws_machine *m, bool witness, uint64_t stores)
{
    struct sim_server *s = m->server;
    uint64_t system = prng_between(&w->rng, 24, 40) * LAWS_SEGMENT;
    uint64_t storage = prng_between(&w->rng, 3, 6) * LAWS_WRITTEN_MAX;
    uint64_t own = witness || stores ? system : storage;
    uint64_t others = prng_chance(&w->rng, 30) ? own : 0;
    sim_disk_capacity(s->disk, own + others);
    sim_disk_occupy(s->disk, others);
    for (uint64_t i = 0; i < stores; i++) sim_server_add_store(s, storage / stores);
    s->witness = witness;
    m->used = true;
    sim_say(w->cluster, "laws: %s %u has %" PRIu64 " of %" PRIu64 " KiB free, and %" PRIu64 " stores",
            witness ? "witness" : "server", laws_id(m), own / KIB, (own + others) / KIB, stores);
    sim_server_start(w->cluster, s->at);
}

void laws_provision(struct laws *w, struct laws_machine *m, bool witness)
{
    provision(w, m, witness, witness ? 0 : prng_below(&w->rng, 3));
}

void laws_switch_off(struct laws *w, struct laws_machine *m)
{
    laws_census(w);
    m->off++;
    m->was_hindered = true;
    m->scrub_pass = 0;
    w->disturbed_at = laws_now(w);
    sim_server_end(w->cluster, m->server->at, prng_chance(&w->rng, 50) ? SIM_POWER_CUT : SIM_KILLED);
}

void laws_switch_on(struct laws *w, struct laws_machine *m)
{
    if (--m->off) return;
    w->disturbed_at = laws_now(w);
    sim_server_start(w->cluster, m->server->at);
    laws_census_after_fault(w, m);
}

void laws_restart_together(struct laws *w)
{
    laws_each_machine(m, w) if (m->member) laws_switch_off(w, m);
    laws_each_machine(m, w) if (m->member) laws_switch_on(w, m);
}

void laws_restart_in_turn(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!m->member || m->off) continue;
        laws_switch_off(w, m);
        laws_switch_on(w, m);
        laws_sleep(w, 3000);
    }
}

struct laws_machine *laws_any_member(struct laws *w)
{
    for (;;) {
        struct laws_machine *m = &w->machines[prng_below(&w->rng, SIM_SERVERS_MAX)];
        if (m->member) return m;
    }
}

struct laws_machine *laws_unused_machine(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!m->used) return m;
    }
    return NULL;
}

bool laws_store_retires(const struct laws_machine *m, unsigned store)
{
    uint8_t block[DISK_BLOCK];
    return disk_load(sim_disk_door(m->server->stores->disks[store]), LOG_STORE_RETIRE, 0, block, sizeof block) >= 0;
}

/* A store that was unmounted when its removal began has no file `retire`, so only the node knows of that. */
bool laws_store_stays(const struct laws_machine *m, unsigned store)
{
    const struct log_disk *disks;
    if (m->server->stores->unlisted[store] || laws_store_retires(m, store)) return false;
    if (!m->server->node) return true;
    for (uint32_t i = log_disks(node_log(m->server->node), &disks); i-- > 1;)
        if (strcmp(disks[i].path, sim_store_path(store)) == 0)
            return disks[i].state != LOG_DISK_RETIRING && disks[i].state != LOG_DISK_RETIRED;
    return false;
}

unsigned laws_working_stores(const struct laws_machine *m)
{
    const struct sim_stores *stores = m->server->stores;
    unsigned count = 0;
    for (unsigned i = 0; stores && i < stores->n; i++) count += laws_store_stays(m, i);
    return count;
}

static struct sim_options draw_options(struct prng *rng, uint64_t seed)
{
    struct sim_options o;
    sim_options_default(&o, seed);
    o.title = "the laws";
    o.n = SIM_SERVERS_MAX;
    o.members = prng_chance(rng, 50) ? 3 : (unsigned)prng_between(rng, 4, 6);
    o.net.bytes_per_s = prng_chance(rng, 50) ? 400 * KIB : 0;
    o.node.checkpoint_bytes = 4 * LAWS_SEGMENT;
    o.node.inflight_bytes = o.node.log.cache_bytes = o.node.log.trail_bytes = 2 * LAWS_SEGMENT;
    o.node.log.segment_bytes = LAWS_SEGMENT;
    o.node.log.spare_segments = 2;
    o.node.log.tight_bytes = LAWS_SEGMENT * 3 / 4;
    return o;
}

static struct laws *create(uint64_t seed, const char *layout, bool codes)
{
    struct laws *w = xcalloc(1, sizeof *w);
    prng_seed(&w->rng, hash_mix(seed));
    struct sim_options o = draw_options(&w->rng, seed);
    if (layout) o.members = (unsigned)strlen(layout);
    uint64_t witnesses = prng_chance(&w->rng, 60) ? prng_between(&w->rng, 1, max_u64((o.members - 1) / 2, 1)) : 0;
    w->is_random = !layout;
    if (!layout && codes) o.members = (unsigned)max_u64(o.members, 3 + witnesses);
    o.loses_bands = o.trusts_claims = !w->is_random; /* The power-cut checks would double the time of the stories. */
    o.defrag = w->is_random && seed % 3 == 0 ? KV_DEFRAG_EAGER : KV_DEFRAG_ON;
    w->cluster = sim_cluster_new(&o);
    sim_losses_of(w->cluster)->is_complete = w->is_random;
    w->model = laws_model_new(w->cluster);
    for (unsigned i = 0; i < o.n; i++) w->machines[i].server = &w->cluster->servers[i];
    for (unsigned i = 0; i < o.members; i++) {
        w->machines[i].member = w->machines[i].voter = true;
        if (layout)
            provision(w, &w->machines[i], layout[i] == 'w', layout[i] == 'w' ? 0 : (uint64_t)(layout[i] - '0'));
        else
            laws_provision(w, &w->machines[i], i >= o.members - witnesses);
    }
    laws_connect(w);
    return w;
}

struct laws *laws_new(uint64_t seed, const char *layout) { return create(seed, layout, sim_codes(seed)); }

struct laws *laws_new_mixed(uint64_t seed, bool protects_late)
{
    struct laws *w = create(seed, NULL, true);
    w->protects_late = protects_late;
    laws_sleep(w, 3000);
    check(laws_create_volume(w, (unsigned)prng_between(&w->rng, 50, 90)) == 0);
    laws_begin_volumes(w);
    return w;
}

void laws_free(struct laws *w)
{
    if (w->standby) laws_free(w->standby);
    w->in_trial = true;
    laws_kill_command(w);
    laws_disconnect(w);
    facts_free(&w->facts);
    free(w->documents.v);
    laws_model_free(w->model);
    sim_cluster_free(w->cluster);
    free(w);
}

static void note_seats(struct laws *w)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    int leader = sim_leader(w->cluster);
    uint32_t count = leader < 0 ? 0 : node_seats(w->cluster->servers[leader].node, seats);
    for (uint32_t i = 0; i < count; i++) {
        struct laws_machine *m = &w->machines[seats[i].id - 1];
        if (seats[i].leaving) continue;
        m->seated_at = laws_now(w);
        m->was_rebuilding = m->server->lost;
    }
}

static const struct raft_members *newly_committed_members(struct laws *w)
{
    laws_each_machine(m, w)
    {
        const struct node *n = m->server->node;
        if (n && n->role == RAFT_LEADER && n->members_applied.index > w->committed.index) return &n->members_applied;
    }
    return NULL;
}

/* A leader may be switched off before the next tick, and nobody may lead after it. The others may also find before that
 * tick that the removal of a silent member has lost data. */
static void note_committed_members(struct laws *w)
{
    for (const struct raft_members *members; (members = newly_committed_members(w));) {
        w->committed = *members;
        laws_each_machine(m, w)
        {
            if (members->joint || !m->member || laws_serves(m) || raft_members_find(members, laws_id(m)) >= 0) continue;
            sim_losses_of(w->cluster)->removed[m->server->at] = true;
            sim_review_losses(w->cluster);
        }
    }
}

/* Follows the committed configuration. A removed machine is switched off for good. */
static void follow_members(struct laws *w)
{
    const struct raft_members members = w->committed;
    if (members.joint || members.index <= w->members_index) return;
    w->members_index = members.index;
    w->disturbed_at = laws_now(w);
    laws_each_machine(m, w)
    {
        int at = raft_members_find(&members, laws_id(m));
        bool removed = m->member && at < 0, served = laws_serves(m);
        m->member = at >= 0;
        m->voter = m->member && members.seat[at] == RAFT_VOTING;
        if (removed && served) laws_check_removal(w, m);
        if (!removed) continue;
        laws_switch_off(w, m);
        sim_losses_of(w->cluster)->removed[m->server->at] = true;
        sim_review_losses(w->cluster);
    }
}

/* ---- the operator's view ---- */

int laws_status_of(void *laws, const char *addr, struct buf *text)
{
    struct laws *w = laws;
    laws_each_machine(m, w)
    {
        if (!m->server->kv || m->unreachable || strcmp(m->server->addr, addr) != 0) continue;
        kv_server_status(m->server->kv, text);
        return 0;
    }
    return -ETIMEDOUT;
}

const struct kv_copies_status *laws_copies(const struct laws *w)
{
    return safety_has_quorum(&w->view) ? w->view.leader->copies : NULL;
}

/* A member that is draining counts until it has been removed. */
static unsigned target_of(struct laws *w, const struct kv_copies_status *shown)
{
    unsigned voters = 0, storage = 0;
    laws_each_machine(m, w)
    {
        bool stays = m->member && kv_copies_member(shown, laws_id(m));
        voters += stays && m->voter;
        storage += stays && !m->server->witness;
    }
    return (unsigned)max_u64(shown->effective, kv_copies_effective(&shown->settings, voters, storage));
}

void laws_survey(struct laws *w)
{
    struct cluster named = {0};
    const struct status *replies[2 * RAFT_PEERS_MAX];
    unsigned count = 0;
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        named.members[named.n].id = laws_id(m);
        memcpy(named.members[named.n++].addr, m->server->addr, sizeof m->server->addr);
    }
    facts_free(&w->facts);
    facts_collect(&(struct facts_source){.status = laws_status_of, .arg = w}, &named, &w->facts);
    for (const struct node_facts *n = w->facts.nodes; n < w->facts.nodes + w->facts.n; n++)
        if (n->answered) replies[count++] = &n->status;
    w->view = safety_view_of(replies, count);
    const struct kv_copies_status *shown = w->view.leader ? w->view.leader->copies : NULL;
    if (!shown) return;
    /* The previous target may have applied until now, however long ago the status last showed it. */
    if (w->last_target)
        w->target_seen_until[w->last_target] =
            max_u64(w->target_seen_until[w->last_target], laws_now(w) + LAWS_NOTICE_MS / 4);
    if (shown->settings.min == 1) w->min_one_until = laws_now(w) + LAWS_NOTICE_MS / 4;
    for (uint32_t i = 0; i < shown->nmembers; i++)
        w->machines[shown->members[i].id - 1].draining = shown->members[i].state == KV_MEMBER_DRAINING;
    w->last_target = target_of(w, shown);
    w->target_seen_until[w->last_target] = laws_now(w) + LAWS_NOTICE_MS;
}

/* ---- time ---- */

static void note_repairs(struct laws *w, const struct laws_machine *m)
{
    bool has_damage = false;
    laws_each_file(f, w) has_damage |= laws_copy_on(f, m)->state == COPY_DAMAGED;
    if (!has_damage) sim_record_repairs(m->server);
}

static void tick(struct laws *w)
{
    w->next_tick_at = laws_now(w) + LAWS_TICK_MS;
    laws_census(w);
    laws_each_machine(m, w) m->was_hindered |= m->used && (!w->is_random || m->small || laws_has_link_fault(w, m));
    note_seats(w);
    follow_members(w);
    if (sim_losses_of(w->cluster)->needs_review) sim_review_losses(w->cluster);
    if (++w->ticks % SURVEY_TICKS == 0) laws_check_status(w);
    if (w->ticks % SURVEY_TICKS == 0) laws_check_full_members(w);
    if (w->ticks % LAWS_REVIEW_TICKS == 0) laws_each_machine(m, w) note_repairs(w, m);
    laws_continue_faults(w);
    if (!w->in_trial) laws_end_faults(w, laws_now(w));
    if (!w->in_trial || w->command.is_awaited) laws_continue_command(w);
}

struct awaited {
    struct laws *w;
    const bool *done;
};

static bool has_news(void *arg)
{
    const struct awaited *awaited = arg;
    return *awaited->done || newly_committed_members(awaited->w);
}

void laws_await_until(struct laws *w, const bool *done, uint64_t end)
{
    while (!*done && laws_now(w) < end) {
        if (laws_now(w) >= w->next_tick_at) tick(w);
        uint64_t until = min_u64(end, w->next_tick_at) * NS_PER_MS;
        if (!sim_run_while_not(w->cluster->world, has_news, &(struct awaited){w, done}, until))
            sim_run_until(w->cluster->world, until);
        note_committed_members(w);
    }
}

void laws_sleep(struct laws *w, uint64_t ms) { laws_await_until(w, &(bool){false}, laws_now(w) + ms); }

void laws_await(struct laws *w, bool *done) { laws_await_until(w, done, UINT64_MAX); }
