/* copies.c - see copies.h. */
#include "kv/proto/copies.h"

enum { AUTO_COPIES = 3 };

const char *kv_copies_problem(const struct kv_copies *settings)
{
    bool is_number = settings->copies != KV_COPIES_ALL && settings->copies != KV_COPIES_AUTO;
    _Static_assert(RAFT_PEERS_MAX == 9, "the messages name the limit");
    if (is_number && settings->copies > RAFT_PEERS_MAX) return "the number of copies must be from 1 to 9, auto or all";
    if (settings->min < 1 || settings->min > RAFT_PEERS_MAX) return "the minimum must be from 1 to 9";
    if (is_number && settings->min > settings->copies) return "the minimum must not exceed the number of copies";
    if (settings->out_after_s < 1 || settings->out_after_s > KV_OUT_AFTER_MAX_S)
        return "the delay must be from 1 second to 366 days";
    if (settings->parity.columns && (settings->parity.columns < BAND_K_MIN || settings->parity.columns > BAND_K_MAX))
        return "the number of data columns must be from 2 to 4";
    if (settings->parity.after_s > KV_PARITY_AFTER_MAX_S) return "the age must be at most 3660 days";
    return NULL;
}

void kv_parity_encode(struct kv_parity parity, struct buf *out)
{
    put_u8(out, parity.on);
    put_u32(out, parity.columns);
    put_u32(out, parity.after_s);
}

struct kv_parity kv_parity_decode(struct reader *in)
{
    struct kv_parity parity = {.on = get_u8(in)};
    parity.columns = get_u32(in);
    parity.after_s = get_u32(in);
    return parity;
}

uint32_t kv_copies_effective(const struct kv_copies *settings, uint32_t voters, uint32_t storage_members)
{
    uint64_t wanted = settings->copies;
    if (wanted == KV_COPIES_ALL) return storage_members;
    if (wanted == KV_COPIES_AUTO)
        wanted = max_u64(settings->recorded ? settings->recorded : max_u64(AUTO_COPIES, voters / 2 + 1), settings->min);
    return (uint32_t)min_u64(wanted, storage_members);
}

static void put_member(struct buf *out, const struct kv_member_copies *member)
{
    put_u64(out, member->id);
    put_u8(out, member->witness);
    put_u8(out, member->reachable);
    put_u8(out, (uint8_t)member->state);
    put_u8(out,
           (uint8_t)(member->stuck == KV_STUCK_STALLED ? KV_STUCK_MEMBERS : member->stuck)); /* as 0.4.0 knows it */
    put_u64(out, member->held_bytes);
    put_u64(out, member->last_copy_bytes);
    put_u64(out, member->disk_bytes);
    put_u64(out, member->free_bytes);
}

static bool get_member(struct reader *in, struct kv_member_copies *out)
{
    out->id = get_u64(in);
    out->witness = get_u8(in);
    out->reachable = get_u8(in);
    uint8_t state = get_u8(in), stuck = get_u8(in);
    if (state > KV_MEMBER_DRAINING || stuck > KV_STUCK_SOURCE) return false;
    out->state = (enum kv_member_state)state;
    out->stuck = (enum kv_stuck)stuck;
    out->held_bytes = get_u64(in);
    out->last_copy_bytes = get_u64(in);
    out->disk_bytes = get_u64(in);
    out->free_bytes = get_u64(in);
    return true;
}

void kv_copies_status_encode(const struct kv_copies_status *status, struct buf *out)
{
    check(status->nmembers <= RAFT_PEERS_MAX);
    put_u32(out, status->settings.copies);
    put_u32(out, status->settings.min);
    put_u32(out, status->settings.out_after_s);
    put_u8(out, status->placing);
    put_u32(out, status->effective);
    put_u32(out, status->survives);
    for (unsigned i = 0; i <= RAFT_PEERS_MAX; i++) put_u64(out, status->bytes_by_copies[i]);
    put_u64(out, status->moving_bytes);
    put_u64(out, status->move_rate);
    put_u64(out, status->short_bytes);
    put_u64(out, status->size_bytes);
    put_u64(out, status->avail_bytes);
    put_u64(out, status->bands);
    put_u32(out, status->nmembers);
    for (uint32_t i = 0; i < status->nmembers; i++) put_member(out, &status->members[i]);
    put_u32(out, status->settings.recorded);
    put_u8(out, (uint8_t)status->stuck);
    for (uint32_t i = 0; i < status->nmembers; i++) {
        put_u8(out, status->members[i].stalled);
        put_u8(out, (uint8_t)status->members[i].stuck);
    }
    put_u8(out, status->reports_pending);
    kv_parity_encode(status->settings.parity, out);
    put_u32(out, status->parity.columns);
    put_u64(out, status->parity.coded_bytes);
    put_u64(out, status->parity.pending_bytes);
    put_u64(out, status->parity.saved_bytes);
    put_u8(out, (uint8_t)status->parity.stuck);
}

static enum kv_stuck get_stuck(struct reader *in) { return (enum kv_stuck)min_u64(get_u8(in), KV_STUCK_STALLED); }

static void get_fields_of_0_5(struct reader *in, struct kv_copies_status *out)
{
    out->settings.recorded = get_u32(in);
    out->stuck = get_stuck(in);
    for (uint32_t i = 0; i < out->nmembers; i++) {
        out->members[i].stalled = get_u8(in);
        out->members[i].stuck = get_stuck(in);
    }
}

static void get_fields_of_0_11(struct reader *in, struct kv_copies_status *out)
{
    out->settings.parity = kv_parity_decode(in);
    out->parity.columns = get_u32(in);
    out->parity.coded_bytes = get_u64(in);
    out->parity.pending_bytes = get_u64(in);
    out->parity.saved_bytes = get_u64(in);
    out->parity.stuck = get_stuck(in);
}

/* A later release may append fields. */
int kv_copies_status_decode(struct slice in, struct kv_copies_status *out)
{
    struct reader r = reader_of(in);
    *out = (struct kv_copies_status){0};
    out->settings.copies = get_u32(&r);
    out->settings.min = get_u32(&r);
    out->settings.out_after_s = get_u32(&r);
    out->placing = get_u8(&r);
    out->effective = get_u32(&r);
    out->survives = get_u32(&r);
    for (unsigned i = 0; i <= RAFT_PEERS_MAX; i++) out->bytes_by_copies[i] = get_u64(&r);
    out->moving_bytes = get_u64(&r);
    out->move_rate = get_u64(&r);
    out->short_bytes = get_u64(&r);
    out->size_bytes = get_u64(&r);
    out->avail_bytes = get_u64(&r);
    out->bands = get_u64(&r);
    uint32_t count = get_u32(&r);
    if (count > RAFT_PEERS_MAX) return QE_FRAME;
    for (; out->nmembers < count; out->nmembers++)
        if (!get_member(&r, &out->members[out->nmembers])) return QE_FRAME;
    if (!r.bad && reader_left(&r)) get_fields_of_0_5(&r, out);
    if (!r.bad && reader_left(&r)) out->reports_pending = get_u8(&r);
    if (!r.bad && reader_left(&r)) get_fields_of_0_11(&r, out);
    return r.bad ? QE_FRAME : 0;
}

const struct kv_member_copies *kv_copies_member(const struct kv_copies_status *status, uint64_t id)
{
    for (uint32_t i = 0; i < status->nmembers; i++)
        if (status->members[i].id == id) return &status->members[i];
    return NULL;
}
