/* copies.c - see copies.h.
 *
 * The flags of COPIES_SET select the settings to change. The length of COPIES_RECORD is the number that `auto`
 * stands for. PARITY_SET has on or off as flags, K or 0 as mode, and the age in seconds as offset. PARITY_SCOPE adds
 * as length the P for parity volumes, or 0 for all data.
 *
 * The inode of each MEMBER_* operation and of BAND_CONFIRM is a member's id. MEMBER_MARK sets the flags that the
 * mode selects. MEMBER_SILENT has the seconds of silence as length. MEMBER_SPACE has the capacity as offset, and the
 * size of the disks as length. MEMBER_ZONE has the zone or nothing as name.
 *
 * BAND_CONFIRM has the data of the frame CLAIMS. BAND_ASSIGN has the u64 holders as data, and as inode the last
 * entry that its sender saw. BAND_CODE adds K as mode, and as length the last index of a band whose columns a new
 * code adopts. BAND_MIX is the same for a mixed code. */
#include "kv/proto/copies.h"

#include "base/codec.h"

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
    if (settings->parity.volume_parities > (settings->parity.on ? RAFT_PEERS_MAX - BAND_K_MIN : 0))
        return "the number of parity columns must be from 1 to 7, and needs parity to be on";
    return NULL;
}

static void code_parity(struct codec c, struct kv_parity *parity)
{
    code_u8(c, parity->on);
    code_u32(c, parity->columns);
    code_u32(c, parity->after_s);
}

void kv_parity_encode(struct kv_parity parity, struct buf *out) { ENCODE(code_parity, &parity, out); }

struct kv_parity kv_parity_decode(struct reader *in)
{
    struct kv_parity parity;
    DECODE(code_parity, &parity, in);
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

uint32_t kv_parity_columns(const struct kv_parity *parity, uint32_t copies)
{
    const uint32_t most = copies > 1 ? copies - 1 : 1;
    return parity->volume_parities && parity->volume_parities < most ? parity->volume_parities : most;
}

uint32_t kv_volume_parities(uint32_t voters, uint32_t copies)
{
    return kv_parity_columns(&(struct kv_parity){.volume_parities = voters > 2 ? (voters - 1) / 2 : 1}, copies);
}

static void code_member(struct codec c, struct kv_member_copies *member)
{
    /* A reader checks this byte, and then uses the later one. */
    enum kv_stuck unused = member->stuck == KV_STUCK_STALLED ? KV_STUCK_MEMBERS : member->stuck;
    code_u64(c, member->id);
    code_u8(c, member->witness);
    code_u8(c, member->reachable);
    code_at_most(c, member->state, KV_MEMBER_DRAINING);
    code_at_most(c, unused, KV_STUCK_SOURCE);
    code_u64(c, member->held_bytes);
    code_u64(c, member->last_copy_bytes);
    code_u64(c, member->disk_bytes);
    code_u64(c, member->free_bytes);
}

static void code_stuck(struct codec c, enum kv_stuck *stuck)
{
    code_u8(c, *stuck);
    if (c.reads && *stuck > KV_STUCK_STALLED) *stuck = KV_STUCK_STALLED;
}

static void code_status(struct codec c, struct kv_copies_status *status)
{
    code_u32(c, status->settings.copies);
    code_u32(c, status->settings.min);
    code_u32(c, status->settings.out_after_s);
    code_u8(c, status->placing);
    code_u32(c, status->effective);
    code_u32(c, status->survives);
    for (unsigned i = 0; i <= RAFT_PEERS_MAX; i++) code_u64(c, status->bytes_by_copies[i]);
    code_u64(c, status->moving_bytes);
    code_u64(c, status->move_rate);
    code_u64(c, status->short_bytes);
    code_u64(c, status->size_bytes);
    code_u64(c, status->avail_bytes);
    code_u64(c, status->bands);
    code_u32(c, status->nmembers);
    if (!codec_expect(c, status->nmembers <= RAFT_PEERS_MAX)) status->nmembers = 0;
    for (uint32_t i = 0; i < status->nmembers; i++) code_member(c, &status->members[i]);
    code_u32(c, status->settings.recorded);
    code_stuck(c, &status->stuck);
    for (uint32_t i = 0; i < status->nmembers; i++) {
        code_u8(c, status->members[i].stalled);
        code_stuck(c, &status->members[i].stuck);
    }
    code_u8(c, status->reports_pending);
    code_parity(c, &status->settings.parity);
    code_u32(c, status->parity.columns);
    code_u64(c, status->parity.coded_bytes);
    code_u64(c, status->parity.pending_bytes);
    code_u64(c, status->parity.saved_bytes);
    code_stuck(c, &status->parity.stuck);
    if (!codec_has(c, status->settings.parity.volume_parities || status->parity.marked_bytes)) return;
    code_u32(c, status->settings.parity.volume_parities);
    code_u64(c, status->parity.marked_bytes);
}

void kv_copies_status_encode(const struct kv_copies_status *status, struct buf *out)
{
    check(status->nmembers <= RAFT_PEERS_MAX);
    ENCODE(code_status, status, out);
}

/* A later release may append fields. */
int kv_copies_status_decode(struct slice in, struct kv_copies_status *out)
{
    struct reader r = reader_of(in);
    return DECODE(code_status, out, &r) ? 0 : QE_FRAME;
}

const struct kv_member_copies *kv_copies_member(const struct kv_copies_status *status, uint64_t id)
{
    for (uint32_t i = 0; i < status->nmembers; i++)
        if (status->members[i].id == id) return &status->members[i];
    return NULL;
}
