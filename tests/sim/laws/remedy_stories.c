/* remedy_stories.c - each story produces problems, does what their remedies say, and ends without any problem or
 * warning. tests/real/monitor/remedies-*.sh do the same for those that need processes or commands. */
#include "tests/sim/laws/story.h"

#include "admin/monitor/health.h"

#define WAIT_MS 300000u
#define POLL_MS 250u

/* The operator's machine has the time of the first simulated one. */
static struct problems look(struct laws *w)
{
    laws_survey(w);
    for (struct node_facts *n = w->facts.nodes; n < w->facts.nodes + w->facts.n; n++)
        n->asked_at = clock_wall(sim_clock(w->cluster->world, 0)) / (int64_t)NS_PER_S;
    return health_check(&w->facts);
}

/* Without `words`, it is true if there is no problem at all. */
static bool shows(struct laws *w, enum problem_code code, const char *words)
{
    struct problems list = look(w);
    bool found = !words && list.n == 0;
    problems_each(p, &list) found |= words && p->code == code && strstr(p->remedy, words);
    problems_free(&list);
    return found;
}

/* Waits for a problem whose remedy has these words. */
static void advises(struct laws *w, enum problem_code code, const char *words)
{
    for (uint64_t end = laws_now(w) + WAIT_MS; laws_now(w) < end; laws_sleep(w, POLL_MS))
        if (shows(w, code, words)) return;
    struct problems list = look(w);
    problems_each(p, &list) sim_say(w->cluster, "health: %s: %s", p->text, p->remedy);
    sim_fail(w->cluster, "health never reports %s", words ? problem_code_name(code) : "ok");
}

static void ends_ok(struct laws *w)
{
    advises(w, PROBLEM_CODES, NULL);
    story_write(w, FILE_BYTES);
    laws_try_reads(w);
    laws_free(w);
}

static struct laws *three_members(uint64_t seed, uint32_t copies)
{
    struct laws *w = story_begin(seed, "000", copies, 2 * MIB);
    story_elect(w, 1);
    advises(w, PROBLEM_CODES, NULL);
    return w;
}

static struct sim_disk *disk_of(struct laws *w, unsigned id) { return story_machine(w, id)->server->disk; }

static void remedy_for_stopped_members(uint64_t seed)
{
    struct laws *w = three_members(seed, 2);
    laws_switch_off(w, story_machine(w, 3));
    advises(w, PROBLEM_COPIES_MISSING, "Start the members");
    laws_switch_off(w, story_machine(w, 2));
    advises(w, PROBLEM_NO_QUORUM, "Start the members");
    advises(w, PROBLEM_NODE_CUT_OFF, "needs no repair");
    laws_switch_on(w, story_machine(w, 2));
    laws_switch_on(w, story_machine(w, 3));
    ends_ok(w);
}

static void remedy_for_an_absent_last_copy(uint64_t seed)
{
    struct laws *w = three_members(seed, 1);
    laws_switch_off(w, story_machine(w, 3));
    advises(w, PROBLEM_DATA_UNREACHABLE, "Start the members");
    advises(w, PROBLEM_MOVE_STUCK, "Start the members");
    laws_switch_on(w, story_machine(w, 3));
    ends_ok(w);
}

static void remedy_for_a_stuck_repair(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, MIB);
    laws_switch_off(w, story_machine(w, 2));
    advises(w, PROBLEM_REPAIR_STUCK, "Start the members");
    laws_switch_on(w, story_machine(w, 2));
    ends_ok(w);
}

static void remedy_for_a_partition(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    story_cut_link(w, 1, 3);
    story_cut_link(w, 2, 3);
    advises(w, PROBLEM_NODE_CUT_OFF, "Check the network");
    advises(w, PROBLEM_LINK_DOWN, "Repair the network");
    story_cut_link(w, 1, 2);
    advises(w, PROBLEM_NO_QUORUM, "check the network");
    sim_heal(w->cluster->net);
    ends_ok(w);
}

static void remedy_for_a_lossy_link(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    story_strike(w, 1, FAULT_PACKET_LOSS);
    advises(w, PROBLEM_LINK_LOSSY, "replace the cable");
    laws_end_faults(w, UINT64_MAX);
    ends_ok(w);
}

static void remedy_for_an_empty_member(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    sim_limit_machine(w->cluster->net, 2, 256 * KIB, 256 * KIB);
    sim_slow_way(w->cluster->net, 2, 0, 100 * NS_PER_MS);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 3), FAULT_EMPTY_DISK));
    advises(w, PROBLEM_NODE_UNFORMED, "Wait");
    advises(w, PROBLEM_NODE_REBUILDING, "Wait");
    advises(w, PROBLEM_NODE_CATCHING_UP, "Wait");
    sim_heal(w->cluster->net);
    ends_ok(w);
}

/* The member needs 30 seconds to apply a burst of changes, and catches up once they stop. */
static void remedy_for_a_lagging_member(uint64_t seed)
{
    enum { CHANGES = 1000, APPLY_MS = 30 };
    struct laws *w = three_members(seed, 3);
    story_machine(w, 3)->server->apply_ns = APPLY_MS * NS_PER_MS;
    for (unsigned i = 0; i < CHANGES; i++)
        REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_PUT, .name = slice_str("empty")}) == 0);
    advises(w, PROBLEM_NODE_LAGGING, "Wait");
    ends_ok(w);
}

static void remedy_for_a_stalled_disk(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    sim_disk_hang(disk_of(w, 3), true);
    story_write(w, FILE_BYTES);
    advises(w, PROBLEM_DISK_STALLED, "Stop other heavy use");
    sim_disk_hang(disk_of(w, 3), false);
    ends_ok(w);
}

static void remedy_for_full_logs(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    for (unsigned id = 2; id <= 3; id++) {
        story_leave_free(w, id, 0);
        sim_disk_exhaust(disk_of(w, id), true);
    }
    laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str("none")});
    advises(w, PROBLEM_LOG_FULL, "Free space");
    advises(w, PROBLEM_DISK_FULL, "Free space");
    advises(w, PROBLEM_COMMITS_STALLED, "Free space");
    for (unsigned id = 2; id <= 3; id++) {
        sim_disk_exhaust(disk_of(w, id), false);
        sim_disk_occupy(disk_of(w, id), 0);
    }
    ends_ok(w);
}

/* Only member 2 can take the data of member 3, but it cannot reach it. */
static void remedy_for_a_stalled_fetch(uint64_t seed)
{
    struct laws *w = three_members(seed, 1);
    story_cut_link(w, 2, 3);
    REQUIRE(w, laws_call(w, kv_op_member_drain(1, true)) == 0);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, true)) == 0);
    advises(w, PROBLEM_FETCH_STALLED, "its links");
    sim_heal(w->cluster->net);
    laws_sleep(w, 60000);
    REQUIRE(w, !shows(w, PROBLEM_FETCH_STALLED, ""));
    advises(w, PROBLEM_REMOVAL_UNFINISHED, "member remove 3 --cancel");
    REQUIRE(w, laws_call(w, kv_op_member_drain(1, false)) == 0);
    REQUIRE(w, laws_call(w, kv_op_member_drain(3, false)) == 0);
    ends_ok(w);
}

/* The data directory has space, so enlarging it is not the remedy. */
static void remedy_for_a_store_that_is_too_small(uint64_t seed)
{
    struct laws *w = story_begin(seed, "111", KV_COPIES_ALL, MIB / 2);
    struct laws_machine *m = story_machine(w, 2);
    struct sim_disk *store = m->server->stores->disks[0];
    story_elect(w, 1);
    laws_switch_off(w, m);
    sim_server_wipe(w->cluster, m->server->at);
    sim_disk_capacity(store, MIB);
    story_write(w, LAWS_WRITTEN_MAX);
    laws_switch_on(w, m);
    advises(w, PROBLEM_LOG_FULL, "");
    REQUIRE(w, !shows(w, PROBLEM_LOG_FULL, "its data directory"));
    sim_disk_capacity(store, 3 * LAWS_WRITTEN_MAX);
    ends_ok(w);
}

static void remedy_for_a_wrong_clock(uint64_t seed)
{
    struct laws *w = three_members(seed, 3);
    sim_wall_offset(w->cluster->world, 2, 300 * (int64_t)NS_PER_S);
    advises(w, PROBLEM_CLOCK_WRONG, "Correct the clock of node 3");
    sim_wall_offset(w->cluster->world, 2, 0);
    ends_ok(w);
}

const struct story remedy_stories[] = {
    {STORY(remedy_for_stopped_members)},
    {STORY(remedy_for_an_absent_last_copy)},
    {STORY(remedy_for_a_stuck_repair)},
    {STORY(remedy_for_a_partition)},
    {STORY(remedy_for_a_lossy_link)},
    {STORY(remedy_for_an_empty_member)},
    {STORY(remedy_for_a_lagging_member)},
    {STORY(remedy_for_a_stalled_disk)},
    {STORY(remedy_for_full_logs)},
    {STORY(remedy_for_a_stalled_fetch)},
    {STORY(remedy_for_a_wrong_clock)},
    {STORY(remedy_for_a_store_that_is_too_small)},
    {0},
};
