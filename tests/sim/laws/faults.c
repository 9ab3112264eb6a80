/* faults.c - the table of faults. A fault begins on a running member, and may last until the end of the run. */
#include "tests/sim/laws/laws.h"

#include "raft/node/node_priv.h"
#include "sim/check/check_log.h"

#define ALL_OPS        (1u << DISK_READ | 1u << DISK_WRITE | 1u << DISK_SYNC | 1u << DISK_ALLOC | 1u << DISK_REMOVE)
#define SLOW_LINK      (UINT64_C(256) * KIB) /* bytes per second */
#define LOSS_PERCENT   5u
#define HANG_NOTICE_MS 22000u /* A store may be spinning up for this long. */

/* ---- the budget ---- */

/* Returns whether a majority can be restored if the machine loses its vote. */
static bool can_lose_vote(struct laws *w, const struct laws_machine *victim)
{
    unsigned voters = 0, others = 0;
    laws_each_machine(m, w)
    {
        voters += m->voter;
        others += m->voter && m != victim && !m->removal_begun_at && !m->server->lost &&
                  sim_durable_voter(w->cluster->checks, m->server->at);
    }
    return others > (voters + (w->command.change && w->command.intent.node)) / 2;
}

static bool has_last_copy(struct laws *w, const struct laws_machine *m)
{
    laws_each_file(f, w)
    {
        enum copy_state state = laws_copy_on(f, m)->state;
        if (state != COPY_ABSENT && !laws_copies_without(w, f, m)) return true;
    }
    return false;
}

/* ---- machines and links ---- */

static bool switch_off(struct laws *w, struct laws_fault *f)
{
    laws_switch_off(w, f->machine);
    return true;
}

static void switch_on(struct laws *w, struct laws_fault *f) { laws_switch_on(w, f->machine); }

static void repair_network(struct laws *w, struct laws_fault *f) { sim_heal(w->cluster->net); }

/* The network has one fault at a time. */
static bool network_is_faulty(const struct laws *w)
{
    for (const struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++)
        if (f->kind && (f->kind->unreachable || f->kind->end == repair_network)) return true;
    return false;
}

static bool isolate(struct laws *w, struct laws_fault *f)
{
    if (network_is_faulty(w)) return false;
    sim_isolate(w->cluster, f->machine->server->at, true);
    return true;
}

static bool slow_link(struct laws *w, struct laws_fault *f)
{
    if (network_is_faulty(w)) return false;
    sim_limit_machine(w->cluster->net, f->machine->server->at, SLOW_LINK, SLOW_LINK);
    return true;
}

static bool lose_packets(struct laws *w, struct laws_fault *f)
{
    if (network_is_faulty(w)) return false;
    sim_lose_packets(w->cluster->net, f->machine->server->at, LOSS_PERCENT);
    return true;
}

static bool drop_large_packets(struct laws *w, struct laws_fault *f)
{
    if (network_is_faulty(w)) return false;
    sim_drop_large_packets(w->cluster->net, f->machine->server->at, true);
    return true;
}

static bool cut_one_link(struct laws *w, struct laws_fault *f)
{
    const struct laws_machine *other = laws_any_member(w);
    if (network_is_faulty(w) || other == f->machine) return false;
    f->part = other->server->at;
    sim_cut(w->cluster->net, f->machine->server->at, other->server->at, true);
    sim_cut(w->cluster->net, other->server->at, f->machine->server->at, true);
    return true;
}

bool laws_has_link_fault(const struct laws *w, const struct laws_machine *m)
{
    for (const struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++)
        if (f->kind && f->kind->end == repair_network)
            return f->machine == m || (f->kind->begin == cut_one_link && f->part == m->server->at);
    return false;
}

bool laws_is_split_pair(struct laws *w)
{
    unsigned serving = 0;
    laws_each_machine(m, w) serving += laws_serves(m);
    for (const struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++)
        if (f->kind && f->kind->begin == cut_one_link)
            return serving == 2 && laws_serves(f->machine) && laws_serves(&w->machines[f->part]);
    return false;
}

/* ---- the data directory ---- */

static bool replace_disk(struct laws *w, struct laws_fault *f)
{
    if ((f->machine->small && f->machine->half_broken) || !can_lose_vote(w, f->machine) || has_last_copy(w, f->machine))
        return false;
    laws_switch_off(w, f->machine);
    sim_server_wipe(w->cluster, f->machine->server->at);
    laws_switch_on(w, f->machine);
    return true;
}

static void set_size(struct laws *w, struct laws_machine *m, uint64_t capacity, uint64_t others, bool small)
{
    sim_disk_capacity(m->server->disk, capacity);
    sim_disk_occupy(m->server->disk, others);
    m->small = small;
    w->may_be_full |= small && !m->server->witness;
}

static bool replace_with_smaller_disk(struct laws *w, struct laws_fault *f)
{
    const struct sim_server *s = f->machine->server;
    if (s->stores || s->witness || f->machine->small || !replace_disk(w, f)) return false;
    set_size(w, f->machine, prng_between(&w->rng, 14, 24) * LAWS_SEGMENT, 0, true);
    return true;
}

static void enlarge_disk(struct laws *w, struct laws_fault *f)
{
    set_size(w, f->machine, 3 * LAWS_WRITTEN_MAX, 0, false);
}

static bool fill_disk(struct laws *w, struct laws_fault *f)
{
    struct sim_disk *disk = f->machine->server->disk;
    uint64_t total, avail, left = prng_between(&w->rng, 2, 10) * LAWS_SEGMENT;
    if (f->machine->small || disk_space(sim_disk_door(disk), &total, &avail) || avail <= left) return false;
    set_size(w, f->machine, total, total - sim_disk_used(disk) - left, true);
    return true;
}

/* The program takes every byte that the node frees. */
static void take_free_space(struct laws *w, struct laws_fault *f)
{
    struct sim_disk *disk = f->machine->server->disk;
    uint64_t total, avail;
    if (disk_space(sim_disk_door(disk), &total, &avail) == 0) sim_disk_occupy(disk, total - sim_disk_used(disk));
}

static bool start_runaway_log(struct laws *w, struct laws_fault *f)
{
    if (f->machine->small) return false;
    f->machine->small = true;
    take_free_space(w, f);
    return true;
}

static void take_free_inodes(struct laws *w, struct laws_fault *f)
{
    struct sim_disk *disk = f->machine->server->disk;
    sim_disk_limit_files(disk, max_u64(sim_disk_files(disk), 1));
}

static bool start_mail_spool(struct laws *w, struct laws_fault *f)
{
    if (f->machine->small) return false;
    f->machine->small = true;
    take_free_inodes(w, f);
    return true;
}

static bool set_quota(struct laws *w, struct laws_fault *f)
{
    struct sim_disk *disk = f->machine->server->disk;
    struct sim_disk_stats stats;
    if (f->machine->small) return false;
    sim_disk_stats(disk, &stats);
    f->machine->first_quota_refusal = stats.nospace + 1;
    f->machine->small = true;
    sim_disk_quota(disk, sim_disk_used(disk) + DISK_BLOCK);
    return true;
}

bool laws_has_met_quota(const struct laws_machine *m)
{
    struct sim_disk_stats stats;
    sim_disk_stats(m->server->disk, &stats);
    return m->first_quota_refusal && stats.nospace >= m->first_quota_refusal;
}

static void clear_disk(struct laws *w, struct laws_fault *f)
{
    f->machine->first_quota_refusal = 0;
    sim_disk_limit_files(f->machine->server->disk, 0);
    sim_disk_quota(f->machine->server->disk, 0);
    sim_disk_occupy(f->machine->server->disk, 0);
    f->machine->small = false;
}

/* ---- stores ---- */

static struct sim_store *place_of(const struct laws_fault *f) { return &f->machine->server->stores->places[f->part]; }
static struct sim_disk *store_of(const struct laws_fault *f) { return f->machine->server->stores->disks[f->part]; }

static bool choose_store(struct laws *w, struct laws_fault *f)
{
    if (!f->machine->server->stores) return false;
    f->part = (unsigned)prng_below(&w->rng, f->machine->server->stores->n);
    for (const struct laws_fault *other = w->faults; other < w->faults + w->nfaults; other++)
        if (w->failing_disks && other->kind && other->kind->half_broken && other->machine == f->machine &&
            other->part == f->part)
            return false;
    return !f->machine->server->stores->unlisted[f->part] && place_of(f)->mounted && sim_disk_serves_reads(store_of(f));
}

static bool unmount_store(struct laws *w, struct laws_fault *f)
{
    if (!choose_store(w, f)) return false;
    place_of(f)->mounted = NULL;
    return true;
}

static void mount_store(struct laws *w, struct laws_fault *f) { place_of(f)->mounted = store_of(f); }

static bool kill_store(struct laws *w, struct laws_fault *f)
{
    if (!choose_store(w, f) || has_last_copy(w, f->machine)) return false;
    sim_disk_break(store_of(f), ALL_OPS, -EIO);
    return true;
}

static void replace_store(struct laws *w, struct laws_fault *f)
{
    sim_disk_break(store_of(f), 0, 0);
    sim_disk_empty(store_of(f));
    f->machine->bad_sectors_in[f->part] = 0;
    sim_store_touch(place_of(f), LOG_STORE_NEW);
}

static bool hang_store(struct laws *w, struct laws_fault *fault)
{
    if (!choose_store(w, fault)) return false;
    sim_disk_hang(store_of(fault), true);
    fault->machine->hang_noticed_at = laws_now(w) + HANG_NOTICE_MS;
    return true;
}

static void resume_store(struct laws *w, struct laws_fault *f) { sim_disk_hang(store_of(f), false); }

static bool make_store_read_only(struct laws *w, struct laws_fault *f)
{
    if (!choose_store(w, f)) return false;
    sim_disk_break(store_of(f), ALL_OPS & ~(1u << DISK_READ), -EROFS);
    return true;
}

static void make_store_writable(struct laws *w, struct laws_fault *f)
{
    sim_disk_break(store_of(f), 0, 0);
    sim_store_touch(place_of(f), LOG_STORE_NEW);
}

/* ---- blocks ---- */

/* It spares the segments that a restart replays, where damage would also cost the member its vote. */
static bool damage_blocks(struct laws *w, struct laws_fault *fault, unsigned percent, bool unreadable)
{
    struct laws_machine *m = fault->machine;
    bool any = false;
    laws_each_file(f, w)
    {
        struct laws_block b;
        const struct laws_copy *copy = laws_copy_on(f, m);
        bool fills_block = f->range.n >= 3 * DISK_BLOCK && copy->part.n >= 2 * DISK_BLOCK;
        if (copy->state != COPY_INTACT || laws_intact_copies(w, f) < 2 || !fills_block) continue;
        if (!prng_chance(&w->rng, percent) || !laws_locate(m, f, f->range.n / 2, &b) || b.replayed) continue;
        /* The disks may hide this damage for a while, because they still have a copy that the node has replaced. */
        data_ranges_push(&sim_losses_of(w->cluster)->destroyed[m->server->at], f->range.index, f->range.off,
                         f->range.n);
        m->bad_sectors += unreadable;
        for (unsigned i = 0; m->server->stores && i < m->server->stores->n; i++)
            m->bad_sectors_in[i] += unreadable && b.disk == m->server->stores->disks[i];
        any |= unreadable ? sim_disk_unreadable(b.disk, b.name, b.number)
                          : sim_disk_flip(b.disk, b.name, b.number * DISK_BLOCK + DISK_BLOCK / 2, 1);
    }
    return any;
}

static bool corrupt_blocks(struct laws *w, struct laws_fault *f) { return damage_blocks(w, f, 15, false); }

static bool grow_bad_sectors(struct laws *w, struct laws_fault *f) { return damage_blocks(w, f, 10, true); }

/* ---- the table ---- */

static const struct laws_fault_kind kinds[FAULT_CODES] = {
    [FAULT_SWITCHED_OFF] = {"is switched off", 5, .begin = switch_off, .end = switch_on},
    [FAULT_CUT_OFF] = {"is cut off", 1, .begin = isolate, .end = repair_network, .unreachable = true},
    [FAULT_SLOW_LINK] = {"has a slow link", 1, .begin = slow_link, .end = repair_network, .half_broken = true},
    [FAULT_PACKET_LOSS] = {"loses packets", 1, .begin = lose_packets, .end = repair_network, .half_broken = true},
    [FAULT_LARGE_PACKET_LOSS] = {"drops large packets", 1, .begin = drop_large_packets, .end = repair_network,
                                 .half_broken = true, .unreachable = true},
    [FAULT_ONE_LINK_CUT] = {"is cut from one member", 1, .begin = cut_one_link, .end = repair_network,
                            .half_broken = true},
    [FAULT_EMPTY_DISK] = {"gets an empty disk", 2, .begin = replace_disk, .destroys = true},
    [FAULT_SMALLER_DISK] = {"gets a smaller, empty disk", 5, .begin = replace_with_smaller_disk, .destroys = true,
                            .end = enlarge_disk},
    [FAULT_LITTLE_SPACE] = {"has its disk filled by other files", 1, .begin = fill_disk, .end = clear_disk},
    [FAULT_NO_SPACE] = {"has its system disk filled by another program", 3, .begin = start_runaway_log,
                        .end = clear_disk, .tick = take_free_space, .half_broken = true},
    [FAULT_NO_INODES] = {"has its inodes taken by another program", 1, .begin = start_mail_spool, .end = clear_disk,
                         .tick = take_free_inodes, .half_broken = true},
    [FAULT_QUOTA] = {"has a quota on its system disk", 0, .begin = set_quota, .end = clear_disk, .half_broken = true},
    [FAULT_STORE_UNMOUNTED] = {"has a store unmounted", 5, .begin = unmount_store, .end = mount_store,
                               .half_broken = true},
    [FAULT_STORE_DEAD] = {"has a dead store", 4, .begin = kill_store, .destroys = true, .end = replace_store,
                          .half_broken = true},
    [FAULT_STORE_HANGING] = {"has a hanging store", 3, .begin = hang_store, .end = resume_store, .half_broken = true,
                             .failing_disk = true},
    [FAULT_STORE_READ_ONLY] = {"has a read-only store", 3, .begin = make_store_read_only, .end = make_store_writable,
                               .half_broken = true, .failing_disk = true},
    [FAULT_BAD_SECTORS] = {"has bad sectors", 4, .begin = grow_bad_sectors, .destroys = true, .failing_disk = true},
    [FAULT_CORRUPT_BLOCKS] = {"has corrupt blocks", 5, .begin = corrupt_blocks, .destroys = true},
};

static bool was_injected[FAULT_CODES];

const char *laws_unused_fault(bool failing_disk)
{
    for (size_t i = 0; i < FAULT_CODES; i++)
        if (!was_injected[i] && kinds[i].weight && kinds[i].failing_disk == failing_disk) return kinds[i].name;
    return NULL;
}

static unsigned weight_of(const struct laws *w, const struct laws_fault_kind *kind)
{
    return kind->failing_disk && !w->failing_disks ? 0 : kind->weight;
}

static const struct laws_fault_kind *draw_kind(struct laws *w)
{
    const struct laws_fault_kind *kind = kinds;
    uint64_t total = 0;
    for (size_t i = 0; i < FAULT_CODES; i++) total += weight_of(w, &kinds[i]);
    for (uint64_t at = prng_below(&w->rng, total); at >= weight_of(w, kind); kind++) at -= weight_of(w, kind);
    return kind;
}

static void account(struct laws *w, const struct laws_fault *f, int step)
{
    sim_say(w->cluster, "laws: %s: server %u %s", step > 0 ? "fault" : "end of fault", laws_id(f->machine),
            f->kind->name);
    f->machine->had_disk_fault |=
        f->kind->end != repair_network && f->kind->end != switch_on && f->kind->end != clear_disk;
    f->machine->half_broken += (unsigned)(step * f->kind->half_broken);
    f->machine->unreachable += (unsigned)(step * f->kind->unreachable);
    w->disturbed_at = laws_now(w);
    laws_census_after_fault(w, f->machine);
}

static bool begin(struct laws *w, struct laws_fault f)
{
    if (!laws_serves(f.machine)) return false;
    struct ranges before = f.kind->destroys ? sim_stored_ranges(f.machine->server) : (struct ranges){0};
    if (!f.kind->begin(w, &f)) {
        free(before.v);
        return false;
    }
    if (f.kind->destroys) sim_record_fault(f.machine->server, before);
    account(w, &f, 1);
    w->fault_at = laws_now(w);
    if (f.kind->end) w->faults[w->nfaults++] = f;
    return true;
}

void laws_inject(struct laws *w)
{
    enum { ATTEMPTS = 8 };
    laws_census(w);
    for (unsigned i = 0; i < ATTEMPTS && w->nfaults < LAWS_FAULTS_MAX; i++) {
        struct laws_fault f = {.kind = draw_kind(w)};
        f.machine = laws_any_member(w);
        f.ends_at = prng_chance(&w->rng, 25) ? UINT64_MAX : laws_now(w) + prng_between(&w->rng, 2000, 50000);
        if (!begin(w, f)) continue;
        was_injected[f.kind - kinds] = true;
        return;
    }
}

bool laws_inject_lasting(struct laws *w, struct laws_machine *m, enum laws_fault_code code)
{
    check(code < FAULT_CODES);
    laws_census(w);
    return begin(w, (struct laws_fault){&kinds[code], m, .ends_at = UINT64_MAX});
}

void laws_damage_before_change(struct laws *w)
{
    if (prng_chance(&w->rng, 40)) laws_inject_lasting(w, laws_any_member(w), FAULT_CORRUPT_BLOCKS);
}

/* An empty or damaged disk counts beside another fault until the cluster has repaired it. */
bool laws_faults_overlap(struct laws *w)
{
    unsigned lasting = 0, unrepaired = 0;
    for (const struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++) lasting += f->kind != NULL;
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        unrepaired += (m->server->lost && !(m->small && !m->half_broken)) || m->bad_sectors >= LAWS_WORN_SECTORS;
        laws_each_file(f, w) unrepaired += laws_copy_on(f, m)->state == COPY_DAMAGED;
    }
    return lasting && lasting + unrepaired > 1;
}

void laws_continue_faults(struct laws *w)
{
    for (struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++)
        if (f->kind && f->kind->tick) f->kind->tick(w, f);
}

void laws_end_faults(struct laws *w, uint64_t due)
{
    for (struct laws_fault *f = w->faults; f < w->faults + w->nfaults; f++) {
        if (!f->kind || f->ends_at > due) continue;
        f->kind->end(w, f);
        account(w, f, -1);
        f->kind = NULL;
    }
}
