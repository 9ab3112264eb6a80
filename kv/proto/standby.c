/* standby.c - see standby.h. */
#include "kv/proto/standby.h"

#include "base/codec.h"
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

static void code_ref(struct codec c, struct kv_snapshot_ref *ref)
{
    code_u32(c, ref->id);
    code_u64(c, ref->index);
    code_i64(c, ref->time);
}

void kv_snapshot_ref_encode(struct kv_snapshot_ref ref, struct buf *out) { ENCODE(code_ref, &ref, out); }

struct kv_snapshot_ref kv_snapshot_ref_decode(struct reader *in)
{
    struct kv_snapshot_ref ref;
    DECODE(code_ref, &ref, in);
    return ref;
}

/* The text comes from another site, and ends up in lines of a status. */
static void code_line(struct codec c, char *line, size_t size)
{
    codec_string(c, line, size);
    for (; c.reads && *line; line++)
        if ((unsigned char)*line < ' ' || *line == '\x7f') *line = '?';
}

static void code_progress(struct codec c, struct kv_standby_progress *progress)
{
    code_line(c, progress->name, sizeof progress->name);
    code_line(c, progress->error, sizeof progress->error);
    code_ref(c, &progress->origin);
    code_ref(c, &progress->target);
    code_i64(c, progress->as_of);
    code_u64(c, progress->max_lag_s);
    code_u64(c, progress->left);
    code_u64(c, progress->skipped);
    code_u8(c, progress->final);
}

void kv_standby_progress_encode(const struct kv_standby_progress *p, struct buf *out) { ENCODE(code_progress, p, out); }
void kv_standby_progress_decode(struct reader *in, struct kv_standby_progress *out) { DECODE(code_progress, out, in); }

static void code_state(struct codec c, struct kv_site_state *state)
{
    code_u8(c, state->role);
    code_u8(c, state->phase);
    code_u64(c, state->step);
    code_ref(c, &state->base);
    if (c.reads)
        state->cursor = fs_position_decode(c.in);
    else
        fs_position_encode(&state->cursor, c.out);
    code_u64(c, state->imported);
    code_u8(c, state->repair);
    code_array(c, state->pusher);
    code_progress(c, &state->progress);
    codec_expect(c, state->role <= KV_SITE_STANDBY && state->phase <= KV_STANDBY_REWINDING);
}

void kv_site_state_encode(const struct kv_site_state *state, struct buf *out) { ENCODE(code_state, state, out); }
void kv_site_state_decode(struct reader *in, struct kv_site_state *out) { DECODE(code_state, out, in); }

static void code_status(struct codec c, struct kv_site_status *status)
{
    code_state(c, &status->state);
    code_ref(c, &status->newest);
    code_u64(c, status->newest_bytes);
    code_u64(c, status->next_ino);
    code_i64(c, status->lineage);
    code_u8(c, status->empty);
}

void kv_site_status_encode(const struct kv_site_status *status, struct buf *out) { ENCODE(code_status, status, out); }
void kv_site_status_decode(struct reader *in, struct kv_site_status *out) { DECODE(code_status, out, in); }

static void code_standby(struct codec c, struct kv_standby *standby)
{
    code_array(c, standby->machine);
    code_progress(c, &standby->progress);
}

void kv_standby_encode(const struct kv_standby *standby, struct buf *out) { ENCODE(code_standby, standby, out); }
bool kv_standby_next(struct reader *in, struct kv_standby *out) { return DECODE_NEXT(code_standby, out, in); }

/* ---- the extensions ---- */

/* The service polls its source, so the extension of any cluster but a standby is empty. */
static void code_extension(struct codec c, struct kv_site_state *state)
{
    if (state->role != KV_SITE_STANDBY) return;
    code_array(c, state->pairing);
    code_u64(c, state->dialer);
    code_u32(c, state->start);
    code_ref(c, &state->start_origin);
    code_u32(c, state->partial);
    code_u8(c, state->unverified);
}

void kv_site_extension_encode(const struct kv_site_state *site, struct buf *out) { ENCODE(code_extension, site, out); }
void kv_site_extension_decode(struct reader *in, struct kv_site_state *out) { code_extension(codec_reading(in), out); }

static void code_contact(struct codec c, struct kv_standby *standby)
{
    code_u64(c, standby->dialer);
    code_i64(c, standby->seen_at);
    code_i64(c, standby->promoted_at);
}

void kv_standby_extension_encode(const struct kv_standby *s, struct buf *out) { ENCODE(code_contact, s, out); }
void kv_standby_extension_decode(struct reader *in, struct kv_standby *out) { code_contact(codec_reading(in), out); }

static void code_origin(struct codec c, struct kv_origin *origin)
{
    code_ref(c, &origin->snapshot);
    code_ref(c, &origin->original);
    code_u8(c, origin->has_holes);
}

void kv_origin_encode(const struct kv_origin *origin, struct buf *out) { ENCODE(code_origin, origin, out); }
bool kv_origin_next(struct reader *in, struct kv_origin *out) { return DECODE_NEXT(code_origin, out, in); }

static void code_gap(struct codec c, struct kv_gap *gap)
{
    code_u64(c, gap->ino);
    code_u64(c, gap->off);
    code_u64(c, gap->end);
}

void kv_gap_encode(const struct kv_gap *gap, struct buf *out) { ENCODE(code_gap, gap, out); }
bool kv_gap_next(struct reader *in, struct kv_gap *out) { return DECODE_NEXT(code_gap, out, in); }

static void code_damage(struct codec c, struct kv_damage *damage)
{
    code_u64(c, damage->range.ino);
    code_u64(c, damage->range.off);
    code_u32(c, damage->range.len);
    code_u64(c, damage->loc.index);
    code_u32(c, damage->loc.off);
    codec_expect(c, damage->range.len <= FS_DELTA_DATA_MAX);
}

void kv_damage_encode(const struct kv_damage *damage, struct buf *out) { ENCODE(code_damage, damage, out); }
bool kv_damage_next(struct reader *in, struct kv_damage *out) { return DECODE_NEXT(code_damage, out, in); }
