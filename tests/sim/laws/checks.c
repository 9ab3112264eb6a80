/* checks.c - compares the census with the cluster's claims, and with the number of copies that it aims at. */
#include "tests/sim/laws/laws.h"

#include <stdarg.h>
#include <stdlib.h>

#include "admin/monitor/health.h"
#include "kv/store/space/bands.h"

#define FALSE_SURVEYS 3u /* The members' replies are up to a second old. */

void laws_say_health(struct laws *w)
{
    struct problems problems = health_check(&w->facts);
    problems_each(p, &problems) sim_say(w->cluster, "laws: health: %s: %s", problem_code_name(p->code), p->text);
    problems_free(&problems);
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

bool laws_reports(struct laws *w, enum problem_code code, uint64_t node, const char *words)
{
    bool found = false;
    laws_survey(w);
    struct problems list = health_check(&w->facts);
    problems_each(p, &list) found |=
        p->code == code && (!node || p->node == node) && (strstr(p->text, words) || strstr(p->remedy, words));
    problems_free(&list);
    return found;
}

/* Any member knows the number, so it does not depend on a quorum. */
uint64_t laws_expired_snapshots(struct laws *w)
{
    uint64_t most = 0;
    laws_survey(w);
    for (const struct node_facts *n = w->facts.nodes; n < w->facts.nodes + w->facts.n; n++)
        most = max_u64(most, n->stranger ? 0 : status_or(n->status.snapshots_expired, 0));
    return most;
}

/* QFS_LAWS=24 checks only laws 2 and 4. The digit 0 stands for law 10, and c for law 12. */
void laws_broken(struct laws *w, enum law law, const char *format, ...)
{
    const char *only = getenv("QFS_LAWS");
    char text[512];
    va_list args;
    if (only && !strchr(only, law == LAW_REPORTS ? 'c' : (int)('0' + law % 10))) return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    laws_say_health(w);
    sim_fail(w->cluster, "law %d: %s", law, text);
}

/* scripts/seeds counts these lines. */
bool laws_count_judgment(struct laws *w, enum law law)
{
    if (!w->is_random || !laws_faults_overlap(w) || getenv("QFS_STRICT")) return false;
    printf("--- JUDGMENT law %d, in seed %" PRIu64 "\n", law, w->cluster->opt.seed);
    return true;
}

/* Returns the leader's row, or an empty one. */
struct band laws_band_of(const struct laws *w, const struct laws_file *f)
{
    struct band b = {0};
    struct kv_server *leader = w->view.leader ? w->cluster->servers[w->view.leader->id.value - 1].kv : NULL;
    if (leader) kv__band_from(kv_server_map(leader), f->range.index, &b);
    return b;
}

/* For each member, it shows the copy and the roles in the band: holder, confirmed, excused, keeper and lacking. In
 * a coded band, its intact shares follow. */
struct laws_text laws_describe(struct laws *w, struct laws_file *f)
{
    static const char *const states[] = {"absent", "damaged", "hidden", "intact"};
    struct laws_text out;
    struct buf text = {0};
    const struct band b = laws_band_of(w, f);
    const struct band_members *roles[] = {&b.holders, &b.confirmed, &b.excused, &b.keepers, &b.lacking};
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        buf_printf(&text, "; %u %s%s ", laws_id(m), laws_serves(m) ? "" : "down ", states[laws_copy_on(f, m)->state]);
        for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
            if (band_has(roles[i], laws_id(m))) put_u8(&text, (uint8_t) "HCEKL"[i]);
        if (f->codes) buf_printf(&text, " %x", laws_copy_on(f, m)->intact);
    }
    if (f->codes) buf_printf(&text, "; K %u to %u", b.kept_code.k, b.code.k);
    snprintf(out.text, sizeof out.text, "%s %u (entry %" PRIu64 "%.*s)", f->is_film ? "film" : "file",
             f->number & ~LAWS_FILM, f->range.index, (int)text.n, text.p);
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

/* A copy can begin on one store and end on another, and compaction and moves leave out a damaged block. A band
 * that changes its code despite lost data leaves gaps in the new columns or copies. If its coding is abandoned,
 * a column that has arrived stays as a part of a copy. */
static bool has_partial_copy(struct laws *w, struct laws_file *f)
{
    const struct band band = laws_band_of(w, f);
    struct laws_block b;
    bool was_damaged = false;
    if (band.excused.n && band.former_k) return true;
    laws_each_machine(m, w) was_damaged |= laws_copy_on(f, m)->damaged_at != 0;
    laws_each_machine(m, w)
    {
        if (!laws_serves(m)) continue;
        if (band.excused.n && !band.kept_code.k && laws_copy_on(f, m)->intact) return true;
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

static void note_needed_copies(struct laws *w, struct laws_file *f)
{
    const struct band b = laws_band_of(w, f);
    bool all_keep_it = !b.holders.n && !laws_copies(w)->placing;
    laws_each_machine(m, w)
    {
        struct laws_copy *copy = laws_copy_on(f, m);
        bool is_assigned = all_keep_it || (b.keepers.n && band_owed_by(&b, laws_id(m)));
        is_assigned &= !band_recodes(&b) && !copy->has_surplus;
        if (copy->state == COPY_ABSENT)
            copy->needed_at = 0;
        else if (is_assigned || m->off || (m->unreachable && laws_now(w) >= copy->excused_until))
            copy->needed_at = laws_now(w);
    }
}

void laws_check_status(struct laws *w)
{
    laws_survey(w);
    if (!laws_copies(w)) return;
    laws_each_file(f, w) note_needed_copies(w, f);
    check_claimed_copies(w, laws_copies(w));
    if (status_nonzero(w->view.leader->snapshots_expired) && !w->may_be_full)
        laws_broken(w, LAW_NO_HARM, "a snapshot was deleted, although the disks can hold everything that was written");
}

bool laws_is_counted(struct laws *w, const struct laws_file *f, const struct laws_machine *m)
{
    const struct band b = laws_band_of(w, f);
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

unsigned laws_recent_target(const struct laws *w)
{
    unsigned last = 1;
    for (unsigned copies = 1; copies <= RAFT_PEERS_MAX; copies++) {
        if (laws_now(w) < w->target_seen_until[copies]) return copies;
        if (w->target_seen_until[copies] > w->target_seen_until[last]) last = copies;
    }
    return last;
}

unsigned laws_target_of(const struct laws *w, const struct laws_file *f, unsigned copies)
{
    for (unsigned parities = 1; f->is_film && f->codes && parities + 1 < copies; parities++)
        if (laws_now(w) < w->parities_until[parities]) return parities + 1;
    return copies;
}

/* Returns the copies that the cluster may count if it has read them since that time. With `resting`, it adds those on
 * members that have been down for a while, even with injected damage that no scrub has met. */
static unsigned copies_after_reading(struct laws *w, struct laws_file *f, uint64_t since, bool resting)
{
    laws_shares shares[SIM_SERVERS_MAX] = {0};
    laws_each_machine(m, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        const laws_shares overlooked = laws_serves(m) && copy->damaged_at < since ? copy->damaged : 0;
        const laws_shares unmet = copy->damaged_at >= m->scrubbed_at ? copy->damaged : 0;
        if (m->member && laws_now(w) < copy->excused_until)
            shares[m->server->at] = copy->excused & ~overlooked;
        else if (m->member && resting)
            shares[m->server->at] = copy->intact | copy->hidden | unmet;
    }
    return laws_equivalent(shares);
}

void laws_check_drop(struct laws *w, struct laws_file *f, const struct laws_machine *m)
{
    unsigned left = copies_after_reading(w, f, laws_copy_on(f, m)->needed_at, false);
    if (left >= laws_target_of(w, f, laws_recent_target(w))) return;
    laws_survey(w);
    unsigned storage = 0; /* The operator may not have seen a status since a removal lowered the target. */
    laws_each_machine(other, w) storage += other->member && !other->server->witness;
    unsigned needed = (unsigned)min_u64(laws_recent_target(w), storage);
    const bool frees_space = !m->half_broken || !laws_copy_on(f, m)->on_failed_store;
    if (laws_now(w) < m->full_until && frees_space)
        needed = (unsigned)min_u64(
            needed, laws_copies(w) && laws_now(w) >= w->min_one_until ? laws_copies(w)->settings.min : 1);
    needed = laws_target_of(w, f, needed);
    if (left < needed)
        laws_broken(w, LAW_NO_HARM, "%s %u deletes its intact copy and leaves %u of %u: %s",
                    m->server->witness ? "witness" : "server", laws_id(m), left, needed, laws_describe(w, f).text);
}

void laws_note_surplus(struct laws *w, const struct laws_machine *leaver)
{
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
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
    unsigned needed = (unsigned)min_u64(laws_recent_target(w), removed->was_rebuilding ? 1 : storage);
    laws_each_file(f, w)
    {
        if (laws_copy_on(f, removed)->state != COPY_INTACT || f->written_at >= removed->removal_begun_at) continue;
        uint64_t since = min_u64(laws_copy_on(f, removed)->needed_at, removed->removal_begun_at + 1);
        unsigned left = copies_after_reading(w, f, since, false);
        bool becomes_last = left == 1 && !laws_copy_on(f, removed)->surplus;
        if (becomes_last && !laws_intact_copies(w, f) && was_damaged_before(w, f, removed->removal_begun_at)) left = 0;
        if (left) left = copies_after_reading(w, f, since, true);
        if (left < laws_target_of(w, f, needed))
            laws_broken(w, LAW_NO_HARM, "the removal of %s %u leaves %u of %u copies: %s",
                        removed->server->witness ? "witness" : "server", laws_id(removed), left, needed,
                        laws_describe(w, f).text);
    }
}
