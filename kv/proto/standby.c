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

uint64_t kv_standby_next_step(const struct kv_op *op)
{
    struct slice what = op->code == KV_STANDBY_IMPORT ? op->name2 : op->data;
    uint64_t step = hash_mix(op->off + op->mode + 1);
    if (op->name.n) step = hash64(step, op->name.p, op->name.n);
    return what.n ? hash64(step, what.p, what.n) : step;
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
    out->role = get_u8(in);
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
    get_machine(in, out->machine);
    kv_standby_progress_decode(in, &out->progress);
    return !in->bad;
}
