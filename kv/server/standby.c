/* standby.c - see standby.h. */
#include "kv/server/standby.h"

#include "base/format.h"
#include "kv/status.h"
#include "kv/store/ownership.h"
#include "kv/store/standby.h"

bool kv__standby_permits(const struct kv__store *st, const struct identity *caller, const struct kv_op *op)
{
    struct kv_machine owner;
    if (caller->role == ROLE_ADMIN || caller->role == ROLE_UNRESTRICTED) return true;
    if (caller->volume[0] || !kv__identity_owner(st, caller, &owner)) return false;
    if (op->code == KV_STANDBY_REPORT) return slice_eq(op->name, slice_of(owner.id, sizeof owner.id));
    if (op->code == KV_STANDBY_FOLLOW && !(op->flags & KV_STANDBY_PUSHED)) return false;
    const struct kv_site_state state = kv__site_state(st);
    return state.role != KV_SITE_PRIMARY && memcmp(state.pusher, owner.id, sizeof owner.id) == 0;
}

/* The lag is the age of the copied snapshot, so it also grows if the source has stopped taking snapshots. */
static uint64_t put_progress(const struct kv_server *s, const struct kv_standby_progress *progress, unsigned number,
                             struct buf *out)
{
    int64_t now = clock_wall(s->clock);
    bool final = progress->final && s->store->site != KV_SITE_PRIMARY;
    uint64_t lag_s = final || now < progress->as_of ? 0 : ((uint64_t)now - (uint64_t)progress->as_of) / NS_PER_S;
    buf_printf(out, "standby.%u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d %s\n", number, lag_s,
               progress->max_lag_s, progress->left, progress->skipped, progress->origin.id != 0,
               progress->name[0] ? progress->name : "-");
    if (progress->error[0]) buf_printf(out, "standby_error.%u %s\n", number, progress->error);
    return lag_s;
}

void kv__standby_status(const struct kv_server *s, struct buf *out)
{
    const struct kv_site_state state = kv__site_state(s->store);
    bool is_standby = state.role == KV_SITE_STANDBY;
    unsigned count = 0;
    uint64_t lag_s = is_standby ? put_progress(s, &state.progress, ++count, out) : 0;
    for (struct kv_standby standby = {0}; !is_standby && kv__standby_next(s->store, &standby);)
        if (standby.progress.name[0]) lag_s = max_u64(lag_s, put_progress(s, &standby.progress, ++count, out));
    if (state.role != KV_SITE_PRIMARY) STATUS_PRINT(out, site, "%s", is_standby ? "standby" : "demoted");
    if (!count) return;
    STATUS_PUT(out, standby_lag_seconds, lag_s);
    for (struct fs_volume volume = {0}; fs_volume_next(&s->store->fs, volume.id, &volume);)
        if (volume.no_snapshots) buf_printf(out, "standby_omits.%" PRIu64 " 1\n", volume.id);
}
