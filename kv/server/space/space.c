/* space.c - admission of changes by free disk space.
 *
 * Followers report their free space with every acknowledgement, because admission must match it to a log index. A
 * full leader transfers leadership if a majority has more than twice its free space. Otherwise it delays or refuses
 * a change that would fill its own disk, or so many disks that no majority remains (kv/server/space/admit.h). The
 * space of a stalled follower does not count, so a hanging disk cannot cause the other logs to fill up. Nodes on
 * unix sockets are assumed to share one disk. */
#include "kv/server/space/space.h"

#include <fcntl.h>

#include "kv/space/place.h"

uint64_t kv__space_credit(const struct kv_server *s) { return s->store->leases.writers * KV_LEASE_CREDIT; }

static void propose(void *server, const struct kv_op *op) { kv__propose_own(server, op); }

static struct budget_promises promised(void *server)
{
    const struct kv_server *s = server;
    return (struct budget_promises){
        .reserved = fs_reserved(&s->store->fs), .in_flight = kv__flow_bytes(s), .credit = kv__space_credit(s)};
}

void kv__space_init(struct kv_server *s, struct fs_tally (*expendable)(void *server))
{
    s->place = kv__place_new(&(struct kv__place_env){.config = &s->config,
                                                     .clock = s->clock,
                                                     .store = s->store,
                                                     .node = &s->node,
                                                     .arg = s,
                                                     .propose = propose,
                                                     .promised = promised,
                                                     .expendable = expendable});
}

bool kv__space_hand_over(struct kv_server *s)
{
    return !kv__place_balance(s->place).placing && node_hand_over(s->node);
}

uint64_t kv__space_available(struct kv_server *s)
{
    struct budget_balance balance = kv__place_balance(s->place);
    return budget_unreserved(&balance);
}

struct kv_statfs kv__space_statfs(struct kv_server *s) { return kv__place_df(s->place); }

/* An invalid operation reserves nothing; it gets its own error when it is applied. */
static uint64_t bytes_to_reserve(const struct fs *fs, const struct kv_op *op)
{
    if (kv__op_info(op->code)->adds != KV_ADDS_RESERVED) return 0;
    if (op->code == KV_FALLOCATE && op->flags & ~(uint32_t)(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE)) return 0;
    int64_t holes = fs_unallocated(fs, op->ino, op->off, op->len);
    return holes < 0 ? 0 : (uint64_t)holes;
}

/* If the operation reserves any space, the reservations in flight count as well. */
static uint64_t new_reservations(struct kv_server *s, const struct kv_op *op)
{
    uint64_t bytes = bytes_to_reserve(&s->store->fs, op);
    return bytes ? bytes + kv__propose_sum(s, bytes_to_reserve) : 0;
}

static bool logs_take(const struct kv_server *s, const struct budget_balance *b, uint64_t bytes)
{
    return b->placing || !shortage_refuses(node_gross_room(s->node), b->promised.in_flight + bytes);
}

/* Such a write needs only its own space, because its file has been promised that. */
static bool uses_reservation(const struct kv_server *s, const struct budget_balance *b, const struct kv_op *op)
{
    return b->promised.reserved && kv__writes_allocated_range(&s->store->fs, op);
}

static bool fits(struct kv_server *s, const struct budget_balance *b, const struct kv_op *op, size_t bytes)
{
    if (op->code != KV_WRITE && fs_inos_exhausted(&s->store->fs)) return false;
    if (logs_take(s, b, b->promised.credit + bytes)) {
        if (kv__op_info(op->code)->adds == KV_ADDS_RESERVED)
            return budget_fits_reservation(b, bytes, new_reservations(s, op));
        if (budget_fits(b, bytes)) return true;
    }
    return uses_reservation(s, b, op) && budget_fits_reserved(b, bytes) && logs_take(s, b, bytes);
}

static bool some_log_compacts(struct kv_server *s)
{
    struct raft_member members[RAFT_PEERS_MAX];
    for (uint32_t i = 0, n = node_members(s->node, members); i < n; i++) {
        const struct node_report *report = node_member_report(s->node, members[i].id);
        if (report && report->reclaiming) return true;
    }
    return false;
}

/* A log whose disk other programs have filled may lack the space to compact. */
static bool majority_can_compact(struct kv_server *s)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    unsigned voters = 0, able = 0;
    for (uint32_t i = node_seats(s->node, seats); i-- > 0;) {
        const struct node_report *report = node_member_report(s->node, seats[i].id);
        voters += seats[i].voter;
        able += seats[i].voter && report && !shortage_is_imposed(shortage_of(report, node_room_step(s->node), 0));
    }
    return able > voters / 2;
}

/* Like df, this counts only the overhead that has been reported. The margin prevents waits for space that no
 * compaction will free, so it is not needed while one runs. */
static bool may_fit(struct kv_server *s, struct budget_balance b, uint64_t bytes, uint64_t reserves)
{
    b.unreported = 0;
    if (b.keeps_snapshots && !majority_can_compact(s)) return false;
    return budget_has_margin(&b, bytes, reserves) || (!budget_shortfall(&b, bytes, reserves) && some_log_compacts(s));
}

bool kv__space_may_fit(struct kv_server *s, uint64_t bytes)
{
    return may_fit(s, kv__place_balance(s->place), bytes, 0);
}

struct kv__space_lack kv__space_lack(struct kv_server *s, const struct kv_op *op)
{
    enum { HEADER_BYTES = 128 }; /* an estimate */
    struct budget_balance b = kv__place_balance(s->place);
    uint64_t reserves = bytes_to_reserve(&s->store->fs, op), bytes = HEADER_BYTES + op->data.n;
    if (uses_reservation(s, &b, op)) b.promised.reserved = b.promised.credit = 0;
    struct kv__space_lack lack = {.bytes = budget_shortfall(&b, op->data.n, reserves),
                                  .has_margin = budget_has_margin(&b, bytes, reserves),
                                  .may_fit = may_fit(s, b, bytes, reserves)};
    lack.compacts = lack.may_fit && some_log_compacts(s);
    if (!b.promised.credit || fits(s, &b, op, bytes)) return lack;
    b.promised.credit = 0;
    lack.only_credit = fits(s, &b, op, bytes);
    return lack;
}

/* A change that fits may still have to wait until earlier data has settled and left the logs. Waiting changes do not
 * count here, or they would keep each other waiting. */
int kv__space_admit(struct kv_server *s, const struct kv_op *op, size_t bytes)
{
    int verdict = kv__place_admit(s->place, op);
    if (verdict) return verdict;
    struct budget_balance balance = kv__place_balance(s->place);
    if (!fits(s, &balance, op, bytes)) {
        kv__place_recheck(s->place);
        balance = kv__place_balance(s->place);
        if (!fits(s, &balance, op, bytes)) return kv__full_disk_error(s->store, op);
    }
    if (!balance.placing || !kv__full_disk_error(s->store, op)) return 0;
    verdict = kv__place_pace(s->place, kv__flow_load(s)->writes_bytes + bytes);
    return verdict == -EAGAIN ? KV__ADMIT_WAIT : verdict;
}
