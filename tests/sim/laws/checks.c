/* checks.c - compares the census with the cluster's claims, and with the number of copies that it aims at. */
#include "tests/sim/laws/laws.h"

#include <stdarg.h>
#include <stdlib.h>

#include "admin/monitor/health.h"
#include "kv/store/bands.h"
#include "raft/log/store_change.h"

#define FALSE_SURVEYS 3u /* The members' replies are up to a second old. */
#define REPAIR_MS     150000u

static void say_health(struct laws *w)
{
    json_t *problems = health_problems(&w->facts);
    for (size_t i = 0; i < json_array_size(problems); i++)
        sim_say(w->cluster, "laws: health: %s", json_string_value(json_array_get(problems, i)));
    json_decref(problems);
}

void laws_say_budget(struct laws *w)
{
    struct forecast_input in;
    const struct budget *b = &in.census.budget;
    safety_input(&w->view, &in);
    for (unsigned i = 0; i < b->nmembers; i++) {
        const struct plan_member *m = &b->members[i];
        sim_say(w->cluster,
                "laws: budget of %" PRIu64 ": %" PRIu64 " KiB assigned, %" PRIu64 " usable of %" PRIu64 ", %" PRIu64
                " free%s%s%s%s",
                m->id, b->assigned[i] / KIB, budget_usable(b, i) / KIB, m->capacity / KIB, m->free_bytes / KIB,
                m->reachable ? "" : ", unreachable", m->complete ? "" : ", incomplete", m->degraded ? ", degraded" : "",
                m->stalled ? ", stalled" : "");
    }
}

/* QFS_LAWS=24 checks only laws 2 and 4. */
void laws_broken(struct laws *w, enum law law, const char *format, ...)
{
    const char *only = getenv("QFS_LAWS");
    char text[512];
    va_list args;
    if (only && !strchr(only, (int)('0' + law))) return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    say_health(w);
    laws_say_budget(w);
    sim_fail(w->cluster, "law %d: %s", law, text);
}

/* Returns the leader's row, or an empty one. */
static struct band band_of(const struct laws *w, const struct laws_file *f)
{
    struct band b = {0};
    struct kv_server *leader = w->view.leader ? w->cluster->servers[w->view.leader->id.value - 1].kv : NULL;
    if (leader) kv__band_from(kv_server_map(leader), f->range.index, &b);
    return b;
}

/* For each member, it shows the copy and the roles in the band: holder, confirmed, excused, keeper and lacking. */
struct laws_text laws_describe(struct laws *w, struct laws_file *f)
{
    static const char *const states[] = {"absent", "damaged", "hidden", "intact"};
    struct laws_text out;
    struct buf text = {0};
    const struct band b = band_of(w, f);
    const struct band_members *roles[] = {&b.holders, &b.confirmed, &b.excused, &b.keepers, &b.lacking};
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        buf_printf(&text, "; %u %s%s ", laws_id(m), laws_serves(m) ? "" : "down ", states[laws_copy_on(f, m)->state]);
        for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
            if (band_has(roles[i], laws_id(m))) put_u8(&text, (uint8_t) "HCEKL"[i]);
    }
    snprintf(out.text, sizeof out.text, "file %u (entry %" PRIu64 "%.*s)", f->number, f->range.index, (int)text.n,
             text.p);
    buf_free(&text);
    return out;
}

static bool was_damaged_before(struct laws *w, struct laws_file *f, uint64_t time)
{
    laws_each_machine(m, w)
    {
        if (m->member && laws_copy_on(f, m)->state == COPY_DAMAGED && laws_copy_on(f, m)->damaged_at < time)
            return true;
    }
    return false;
}

/* ---- law 1 ---- */

/* A copy can begin on one store and end on another, and compaction and moves leave out a damaged block. */
static bool has_partial_copy(struct laws *w, struct laws_file *f)
{
    struct laws_block b;
    bool was_damaged = false;
    laws_each_machine(m, w) was_damaged |= laws_copy_on(f, m)->damaged_at != 0;
    laws_each_machine(m, w)
    {
        if (!laws_serves(m)) continue;
        unsigned ends = laws_locate(m, f, 0, &b) + laws_locate(m, f, f->range.n - 1, &b);
        if (ends == 1 || (ends == 2 && laws_copy_on(f, m)->state == COPY_ABSENT && was_damaged)) return true;
    }
    return false;
}

/* Returns a file with at most that many copies, if such files have more than `admitted` bytes. Of a file whose last
 * copy is damaged, only a part is lost. */
static struct laws_file *find_unadmitted(struct laws *w, unsigned copies, uint64_t admitted)
{
    uint64_t bytes = 0;
    laws_each_file(f, w)
    {
        if (laws_now(w) < f->written_at + LAWS_NOTICE_MS || laws_excused_copies(w, f) > copies) continue;
        bytes += laws_intact_copies(w, f) || !(was_damaged_before(w, f, UINT64_MAX) || has_partial_copy(w, f))
                     ? f->range.n
                     : 1;
        if (bytes > admitted) return f;
    }
    return NULL;
}

static void check_claimed_copies(struct laws *w, const struct kv_copies_status *status)
{
    unsigned survives = (unsigned)max_u64(health_survives(&w->facts), status->survives);
    uint64_t admitted = 0;
    for (unsigned copies = 0; copies < status->effective; copies++) {
        admitted += status->bytes_by_copies[copies];
        struct laws_file *f = find_unadmitted(w, copies, survives && copies <= survives ? 0 : admitted);
        if (!f) continue;
        if (++w->false_claims < FALSE_SURVEYS) return;
        laws_broken(w, LAW_CLAIMS,
                    "status says \"survives %u\" and that %" PRIu64
                    " bytes have at most %u copies, but more do, such as %s",
                    survives, admitted, copies, laws_describe(w, f).text);
    }
    w->false_claims = 0;
}

void laws_check_status(struct laws *w)
{
    laws_survey(w);
    if (!laws_copies(w)) return;
    check_claimed_copies(w, laws_copies(w));
    if (status_nonzero(w->view.leader->snapshots_expired) && !w->may_be_full)
        laws_broken(w, LAW_NO_HARM, "a snapshot was deleted, although the disks can hold everything that was written");
}

bool laws_is_counted(struct laws *w, const struct laws_file *f, const struct laws_machine *m)
{
    const struct band b = band_of(w, f);
    const struct band_members copies = band_copies(&b);
    return band_has(&copies, laws_id(m));
}

void laws_check_clean_scrub(struct laws *w, const struct laws_machine *m)
{
    laws_each_file(f, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        if (copy->state == COPY_DAMAGED && copy->damaged_at < m->scrubbed_at && copy->counted &&
            laws_is_counted(w, f, m))
            laws_broken(w, LAW_CLAIMS, "the scrub of server %u reports success, but has skipped %s", laws_id(m),
                        laws_describe(w, f).text);
    }
}

/* ---- law 2 ---- */

/* Returns the lowest number of copies that the operator has recently been shown as the target. */
static unsigned recent_target(const struct laws *w)
{
    unsigned last = 1;
    for (unsigned copies = 1; copies <= RAFT_PEERS_MAX; copies++) {
        if (laws_now(w) < w->target_seen_until[copies]) return copies;
        if (w->target_seen_until[copies] > w->target_seen_until[last]) last = copies;
    }
    return last;
}

void laws_check_drop(struct laws *w, struct laws_file *f, const struct laws_machine *m)
{
    unsigned left = laws_excused_copies(w, f);
    if (left >= recent_target(w)) return;
    laws_survey(w);
    unsigned needed = recent_target(w);
    if (laws_now(w) < m->full_until)
        needed = (unsigned)min_u64(
            needed, laws_copies(w) && laws_now(w) >= w->min_one_until ? laws_copies(w)->settings.min : 1);
    if (left < needed)
        laws_broken(w, LAW_NO_HARM, "%s %u deletes its intact copy and leaves %u of %u: %s",
                    m->server->witness ? "witness" : "server", laws_id(m), left, needed, laws_describe(w, f).text);
}

/* Returns the copies on members that have been down for a while, unless a scrub has met their damage. */
static unsigned resting_copies(struct laws *w, struct laws_file *f)
{
    unsigned count = 0;
    laws_each_machine(m, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        bool seems_intact =
            copy->state >= COPY_HIDDEN || (copy->state == COPY_DAMAGED && copy->damaged_at >= m->scrubbed_at);
        count += m->member && seems_intact && laws_now(w) >= copy->excused_until;
    }
    return count;
}

void laws_note_surplus(struct laws *w, const struct laws_machine *leaver)
{
    laws_each_file(f, w)
    {
        const struct band b = band_of(w, f);
        laws_copy_on(f, leaver)->surplus = b.holders.n && band_surplus_on(&b, laws_id(leaver));
    }
}

/* A removal cannot be withdrawn once it is in the log, even if a lost quorum delays it until after further faults. */
void laws_check_removal(struct laws *w, const struct laws_machine *removed)
{
    unsigned storage = 0;
    bool was_overtaken = w->fault_at >= removed->seated_at && laws_now(w) > removed->seated_at + LAWS_NOTICE_MS;
    if (removed->absent_in_removal || was_overtaken) return;
    laws_survey(w);
    laws_each_machine(m, w) storage += m->member && !m->server->witness && !m->draining;
    unsigned needed = (unsigned)min_u64(recent_target(w), storage);
    if (removed->server->lost) needed = 1; /* Its rebuild may never end, and what it has fetched was never counted. */
    laws_each_file(f, w)
    {
        if (laws_copy_on(f, removed)->state != COPY_INTACT || f->written_at >= removed->removal_begun_at) continue;
        unsigned left = laws_excused_copies(w, f);
        bool becomes_last = left == 1 && !laws_copy_on(f, removed)->surplus;
        if (becomes_last && !laws_intact_copies(w, f) && was_damaged_before(w, f, removed->removal_begun_at)) left = 0;
        if (left) left += resting_copies(w, f);
        if (left < needed)
            laws_broken(w, LAW_NO_HARM, "the removal of %s %u leaves %u of %u copies: %s",
                        removed->server->witness ? "witness" : "server", laws_id(removed), left, needed,
                        laws_describe(w, f).text);
    }
}

/* ---- law 3 ---- */

/* A store that misses a recovery is recognized only through the data directory, which may have been lost since. */
bool laws_has_store_of_former_cluster(const struct sim_server *s)
{
    for (unsigned i = 0; s->stores && i < s->stores->n; i++) {
        uint8_t marker[LOG_STORE_MARKER_BYTES];
        uint64_t cluster, node;
        if (s->stores->unlisted[i]) continue;
        if (disk_load(sim_disk_door(s->stores->disks[i]), LOG_STORE_MARKER, 0, marker, sizeof marker) < 0) continue;
        if (log_marker_owner(slice_of(marker, sizeof marker), &cluster, &node)) continue;
        if (cluster && cluster != node_cluster(s->node)) return true;
    }
    return false;
}

static unsigned count_healthy_storage(struct laws *w)
{
    enum { FAILING_SECTORS = 16 }; /* A store with so many counts as failed. */
    unsigned count = 0;
    laws_each_machine(m, w) count += laws_serves(m) && !m->server->witness && !m->small && !m->half_broken &&
                                     m->bad_sectors < FAILING_SECTORS && !m->draining &&
                                     !laws_has_store_of_former_cluster(m->server);
    return count;
}

/* The simulator misses a removal if the leader fails before the next tick. */
static bool has_left(const struct laws *w, const struct laws_machine *m)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    if (!m->removal_begun_at || !m->server->node) return false;
    for (uint32_t i = node_seats(m->server->node, seats); i-- > 0;)
        if (seats[i].id == laws_id(m)) return seats[i].leaving;
    return true;
}

static bool has_healthy_majority(struct laws *w)
{
    unsigned voters = 0, healthy = 0;
    laws_each_machine(m, w)
    {
        voters += m->voter;
        healthy += m->voter && laws_serves(m) && !m->small && !m->half_broken && !m->server->lost && !has_left(w, m);
    }
    return healthy > voters / 2;
}

/* Returns a file that has an intact copy, but fewer copies than `wanted`. */
static struct laws_file *find_short(struct laws *w, unsigned wanted)
{
    laws_each_file(f, w)
    {
        if (laws_excused_copies(w, f) < wanted && laws_intact_copies(w, f)) return f;
    }
    return NULL;
}

/* The simulated clocks differ from this machine's, which is always reported. */
static bool names_obstacle(struct laws *w)
{
    struct problems problems = health_check(&w->facts);
    bool named = problems_find(&problems, PROBLEM_REMOVAL_UNFINISHED, 0);
    problems_each(p, &problems) named |= p->severity != SEVERITY_WARNING && p->code != PROBLEM_CLOCK_WRONG;
    problems_free(&problems);
    return named;
}

void laws_check_repair(struct laws *w)
{
    laws_sleep(w, LAWS_NOTICE_MS + 1000);
    for (uint64_t end = laws_now(w) + REPAIR_MS; has_healthy_majority(w); laws_sleep(w, 1000)) {
        unsigned possible = (unsigned)min_u64(recent_target(w), count_healthy_storage(w));
        struct laws_file *f = find_short(w, possible);
        if (!f && laws_copies(w)) break;
        if (laws_now(w) < end) continue;
        laws_broken(w, LAW_REPAIR, "healthy members have space for %u copies, but %s is not repaired", possible,
                    f ? laws_describe(w, f).text : "the quorum");
        break;
    }
    laws_census(w);
    laws_survey(w);
    struct laws_file *f = find_short(w, recent_target(w));
    if (f && !names_obstacle(w))
        laws_broken(w, LAW_REPAIR, "health names no obstacle, but %s lacks a copy", laws_describe(w, f).text);
}
