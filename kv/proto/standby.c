/* standby.c - see standby.h. */
#include "kv/proto/standby.h"

#include "kv/proto/machine.h"
#include "kv/proto/wire.h"

void kv_path_change_encode(const struct fs_path_change *change, struct buf *out)
{
    kv__dirent_encode(change->path, &change->before, out);
    kv__attr_encode(&change->after, out);
    put_u8(out, change->below);
}

bool kv_path_change_next(struct reader *in, struct fs_path_change *out)
{
    if (!kv_dirent_next(in, &out->path, &out->before)) return false;
    kv__attr_decode(in, &out->after);
    out->below = get_u8(in);
    return !in->bad;
}

void kv_optional_pack_encode(const struct fs_pack *pack, struct buf *out)
{
    put_u8(out, pack->sizes != NULL);
    if (pack->sizes) fs_pack_encode(pack, out);
}

struct fs_pack kv_optional_pack_decode(struct reader *in, uint64_t len)
{
    return get_u8(in) ? fs_pack_decode(in, len) : (struct fs_pack){0};
}

bool kv_segment_next(struct reader *in, uint64_t most, struct kv_segment *out)
{
    out->len = get_u32(in);
    out->pack = kv_optional_pack_decode(in, out->len);
    out->stored = get_bytes(in, fs_pack_stored(&out->pack, out->len).bytes);
    return !in->bad && out->len > 0 && out->len <= most;
}

uint64_t kv_standby_next_step(const struct kv_op *op)
{
    struct slice what = op->code == KV_STANDBY_IMPORT ? op->name2 : op->data;
    uint64_t step = hash_mix(op->off + op->mode + 1);
    if (op->name.n) step = hash64(step, op->name.p, op->name.n);
    return what.n ? hash64(step, what.p, what.n) : step;
}

struct slice kv_standby_cause_of(const char *error) { return slice_of(error, strcspn(error, ";(")); }

enum kv_standby_fault kv_standby_fault_of(const char *error)
{
    const struct slice cause = kv_standby_cause_of(error);
    if (!error[0]) return KV_FAULT_NONE;
    if (strcmp(error, KV_STANDBY_WITHHELD) == 0) return KV_FAULT_WITHHELD;
    bool is_unreached = memmem(cause.p, cause.n, KV_STANDBY_UNREACHED, strlen(KV_STANDBY_UNREACHED));
    return is_unreached ? KV_FAULT_UNREACHED : KV_FAULT_OTHER;
}

struct kv_standby_progress kv_site_progress(const struct kv_site_state *state)
{
    struct kv_standby_progress progress = state->progress;
    if (state->partial && !progress.error[0]) memcpy(progress.error, KV_STANDBY_WITHHELD, sizeof KV_STANDBY_WITHHELD);
    if (state->start_origin.id) progress.origin = state->start_origin;
    return progress;
}

void kv_snapshot_ref_encode(struct kv_snapshot_ref ref, struct buf *out)
{
    put_u32(out, ref.id);
    put_u64(out, ref.index);
    put_i64(out, ref.time);
}

struct kv_snapshot_ref kv_snapshot_ref_decode(struct reader *in)
{
    struct kv_snapshot_ref ref = {.id = get_u32(in)};
    ref.index = get_u64(in);
    ref.time = get_i64(in);
    return ref;
}

/* The text comes from another site, and ends up in lines of a status. */
static void get_line(struct reader *in, char *out, size_t size)
{
    kv_get_string(in, out, size);
    for (; *out; out++)
        if ((unsigned char)*out < ' ' || *out == '\x7f') *out = '?';
}

static void get_machine(struct reader *in, uint8_t out[IDENTITY_ID_BYTES])
{
    for (unsigned i = 0; i < IDENTITY_ID_BYTES; i++) out[i] = get_u8(in);
}

void kv_standby_progress_encode(const struct kv_standby_progress *progress, struct buf *out)
{
    put_slice16(out, slice_str(progress->name));
    put_slice16(out, slice_str(progress->error));
    kv_snapshot_ref_encode(progress->origin, out);
    kv_snapshot_ref_encode(progress->target, out);
    put_i64(out, progress->as_of);
    put_u64(out, progress->max_lag_s);
    put_u64(out, progress->left);
    put_u64(out, progress->skipped);
    put_u8(out, progress->final);
}

void kv_standby_progress_decode(struct reader *in, struct kv_standby_progress *out)
{
    *out = (struct kv_standby_progress){0};
    get_line(in, out->name, sizeof out->name);
    get_line(in, out->error, sizeof out->error);
    out->origin = kv_snapshot_ref_decode(in);
    out->target = kv_snapshot_ref_decode(in);
    out->as_of = get_i64(in);
    out->max_lag_s = get_u64(in);
    out->left = get_u64(in);
    out->skipped = get_u64(in);
    out->final = get_u8(in);
}

void kv_site_state_encode(const struct kv_site_state *state, struct buf *out)
{
    put_u8(out, (uint8_t)state->role);
    put_u8(out, (uint8_t)state->phase);
    put_u64(out, state->step);
    kv_snapshot_ref_encode(state->base, out);
    fs_position_encode(&state->cursor, out);
    put_u64(out, state->imported);
    put_u8(out, state->repair);
    buf_append(out, state->pusher, sizeof state->pusher);
    kv_standby_progress_encode(&state->progress, out);
}

void kv_site_state_decode(struct reader *in, struct kv_site_state *out)
{
    *out = (struct kv_site_state){.role = get_u8(in)};
    out->phase = get_u8(in);
    out->step = get_u64(in);
    out->base = kv_snapshot_ref_decode(in);
    out->cursor = fs_position_decode(in);
    out->imported = get_u64(in);
    out->repair = get_u8(in);
    get_machine(in, out->pusher);
    kv_standby_progress_decode(in, &out->progress);
    if (out->role > KV_SITE_STANDBY || out->phase > KV_STANDBY_REWINDING) in->bad = true;
}

void kv_site_status_encode(const struct kv_site_status *status, struct buf *out)
{
    kv_site_state_encode(&status->state, out);
    kv_snapshot_ref_encode(status->newest, out);
    put_u64(out, status->newest_bytes);
    put_u64(out, status->next_ino);
    put_i64(out, status->lineage);
    put_u8(out, status->empty);
}

void kv_site_status_decode(struct reader *in, struct kv_site_status *out)
{
    *out = (struct kv_site_status){0};
    kv_site_state_decode(in, &out->state);
    out->newest = kv_snapshot_ref_decode(in);
    out->newest_bytes = get_u64(in);
    out->next_ino = get_u64(in);
    out->lineage = get_i64(in);
    out->empty = get_u8(in);
}

void kv_standby_encode(const struct kv_standby *standby, struct buf *out)
{
    buf_append(out, standby->machine, sizeof standby->machine);
    kv_standby_progress_encode(&standby->progress, out);
}

bool kv_standby_next(struct reader *in, struct kv_standby *out)
{
    if (reader_left(in) == 0) return false;
    *out = (struct kv_standby){0};
    get_machine(in, out->machine);
    kv_standby_progress_decode(in, &out->progress);
    return !in->bad;
}

/* ---- from LEVEL_0_7 ---- */

/* The service polls its source, so the extension of any cluster but a standby is empty. */
void kv_site_extension_encode(const struct kv_site_state *state, struct buf *out)
{
    if (state->role != KV_SITE_STANDBY) return;
    buf_append(out, state->pairing, sizeof state->pairing);
    put_u64(out, state->dialer);
    put_u32(out, state->start);
    kv_snapshot_ref_encode(state->start_origin, out);
    put_u32(out, state->partial);
    put_u8(out, state->unverified);
}

void kv_site_extension_decode(struct reader *in, struct kv_site_state *out)
{
    if (out->role != KV_SITE_STANDBY) return;
    get_machine(in, out->pairing);
    out->dialer = get_u64(in);
    out->start = get_u32(in);
    out->start_origin = kv_snapshot_ref_decode(in);
    out->partial = get_u32(in);
    out->unverified = get_u8(in);
}

void kv_standby_extension_encode(const struct kv_standby *standby, struct buf *out)
{
    put_u64(out, standby->dialer);
    put_i64(out, standby->seen_at);
    put_i64(out, standby->promoted_at);
}

void kv_standby_extension_decode(struct reader *in, struct kv_standby *out)
{
    out->dialer = get_u64(in);
    out->seen_at = get_i64(in);
    out->promoted_at = get_i64(in);
}

void kv_origin_encode(const struct kv_origin *origin, struct buf *out)
{
    kv_snapshot_ref_encode(origin->snapshot, out);
    kv_snapshot_ref_encode(origin->original, out);
    put_u8(out, origin->has_holes);
}

bool kv_origin_next(struct reader *in, struct kv_origin *out)
{
    if (reader_left(in) == 0) return false;
    out->snapshot = kv_snapshot_ref_decode(in);
    out->original = kv_snapshot_ref_decode(in);
    out->has_holes = get_u8(in);
    return !in->bad;
}

void kv_gap_encode(const struct kv_gap *gap, struct buf *out)
{
    put_u64(out, gap->ino);
    put_u64(out, gap->off);
    put_u64(out, gap->end);
}

bool kv_gap_next(struct reader *in, struct kv_gap *out)
{
    if (reader_left(in) == 0) return false;
    out->ino = get_u64(in);
    out->off = get_u64(in);
    out->end = get_u64(in);
    return !in->bad;
}

void kv_damage_encode(const struct kv_damage *damage, struct buf *out)
{
    put_u64(out, damage->range.ino);
    put_u64(out, damage->range.off);
    put_u32(out, (uint32_t)damage->range.len);
    put_u64(out, damage->loc.index);
    put_u32(out, damage->loc.off);
}

bool kv_damage_next(struct reader *in, struct kv_damage *out)
{
    if (reader_left(in) == 0) return false;
    out->range.ino = get_u64(in);
    out->range.off = get_u64(in);
    out->range.len = get_u32(in);
    out->loc.index = get_u64(in);
    out->loc.off = get_u32(in);
    if (out->range.len > FS_DELTA_DATA_MAX) in->bad = true;
    return !in->bad;
}
