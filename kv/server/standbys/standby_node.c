/* standby_node.c - see standby_node.h. */
#include "kv/server/standbys/standby_node.h"

#include "base/format.h"
#include "kv/server/space/lost.h"
#include "kv/space/place.h"
#include "kv/status.h"
#include "kv/store/space/bands.h"
#include "kv/store/identities/ownership.h"
#include "kv/store/standbys/standby_exec.h"

bool kv__standby_permits(const struct kv__store *st, const struct identity *caller, const struct kv_op *op)
{
    struct kv_machine owner;
    if (caller->role == ROLE_ADMIN || caller->role == ROLE_UNRESTRICTED) return true;
    if (caller->volume[0] || !kv__identity_owner(st, caller, &owner)) return false;
    if (op->code == KV_STANDBY_REPORT || op->code == KV_STANDBY_PAIR)
        return slice_eq(op->name, slice_of(owner.id, sizeof owner.id));
    if (op->code == KV_STANDBY_FOLLOW && !(op->flags & KV_STANDBY_PUSHED)) return false;
    const struct kv_site_state state = kv__site_state(st);
    return state.role != KV_SITE_PRIMARY && memcmp(state.pusher, owner.id, sizeof owner.id) == 0;
}

/* ---- lost data ---- */

enum { DAMAGE_PAGE_BYTES = 32 * KIB };
/* With the blocks at both ends, this many bytes still fit into one STANDBY_SUPPLY. */
#define PACKED_DAMAGE_MAX (FS_DELTA_DATA_MAX / 2)

struct damage_list {
    const struct kv_server *server;
    uint64_t snapshot;
    bool with_suspects, with_blocks;
    struct buf *out;
};

static bool has_columns(const struct band *b) { return b->code.k || b->kept_code.k; }

/* A leader that does not hold all of a band learns of its lost ranges only by reading them. */
static bool is_suspect(const struct kv_server *s, const struct band *b)
{
    const struct band_members copies = band_copies(b);
    if (has_columns(b)) return b->excused.n || !band_copies_among(b, &copies);
    return !band_wanted_by(b, s->config.node.id) && copies.n <= b->excused.n;
}

struct write_end {
    uint64_t ino, start; /* where the write would start in this file */
    uint32_t tag, length;
};

/* A transfer may have stored a small part of a block plain. */
static bool extend_write(void *write_end, uint64_t ino, const struct fs_piece *extent)
{
    struct write_end *w = write_end;
    const struct fs_pack *pack = &extent->pack;
    if (ino != w->ino) return false;
    if (pack->sizes && pack->tag == w->tag && extent->file_off - pack->position == w->start)
        w->length = pack->position - pack->position % FS_PACK_BLOCK + pack->plain;
    return extent->file_off - w->start <= w->length;
}

/* Returns the plain length of a packed part's write, as far as the file continues it. */
static uint32_t write_length(const struct damage_list *list, uint64_t ino, const struct fs_piece *part)
{
    struct write_end w = {ino, part->file_off - part->pack.position, part->pack.tag, 0};
    struct fs_extent_at at = {.ino = ino, .off = part->file_off};
    return fs_delta_extents(&list->server->store->fs, list->snapshot, &at, extend_write, &w) ? 0 : w.length;
}

static void put_damage(const struct damage_list *list, uint64_t ino, const struct fs_piece *part)
{
    check(list->with_blocks || !part->pack.sizes);
    kv_damage_encode(&(struct kv_damage){{ino, part->file_off, part->len}, part->loc}, list->out);
    if (list->with_blocks) kv_optional_pack_encode(&part->pack, list->out);
    if (part->pack.sizes) put_u32(list->out, write_length(list, ino, part));
}

/* A suspect range has no location. */
static void list_suspects(const struct damage_list *list, uint64_t ino, uint64_t off, uint64_t index, uint32_t len)
{
    struct band b;
    if (!kv__band_from(list->server->store->map, index, &b) || !is_suspect(list->server, &b)) return;
    for (uint64_t at = 0; at < len; at += FS_DELTA_DATA_MAX)
        put_damage(list, ino,
                   &(struct fs_piece){.file_off = off + at, .len = (uint32_t)min_u64(len - at, FS_DELTA_DATA_MAX)});
}

static void list_lost(const struct damage_list *list, uint64_t ino, const struct fs_piece *lost)
{
    for (uint32_t at = 0; at < lost->len;) {
        const struct fs_piece part = fs_piece_part(lost, at, lost->pack.sizes ? PACKED_DAMAGE_MAX : FS_DELTA_DATA_MAX);
        put_damage(list, ino, &part);
        at += part.len;
    }
}

static bool list_damage(void *ctx, uint64_t ino, const struct fs_piece *extent)
{
    const struct damage_list *list = ctx;
    const struct fs_loc loc = extent->loc;
    const uint64_t end = (uint64_t)loc.off + fs_piece_stored(extent).bytes;
    size_t before = list->out->n;
    struct fs_piece lost;
    struct band b;
    if (extent->pack.sizes && !list->with_blocks) return true;
    for (struct node_range r = {loc.index, loc.off, 0};
         node_next_lost(list->server->node, &r, loc.index) && r.off < end;) {
        /* The leader does not know what the other columns lack. Each holder takes only that from a supply. */
        if (kv__band_from(list->server->store->map, loc.index, &b) && has_columns(&b)) {
            list_lost(list, ino, extent);
            break;
        }
        if (fs_piece_within(extent, r.off, (uint64_t)r.off + r.n, &lost)) list_lost(list, ino, &lost);
    }
    if (list->with_suspects && list->out->n == before)
        list_suspects(list, ino, extent->file_off, loc.index, extent->len);
    return list->out->n < DAMAGE_PAGE_BYTES;
}

static uint64_t digest_of_losses(const struct kv_server *s)
{
    uint64_t digest = 0, lost = kv__lost_by_members(s);
    for (struct node_range r = {0}; node_next_lost(s->node, &r, UINT64_MAX);) digest = hash64(digest, &r, sizeof r) | 1;
    for (struct band b = {0}; lost && kv__band_from(s->store->map, b.last + 1, &b);)
        if (is_suspect(s, &b)) digest = hash64(digest + lost, &b.last, sizeof b.last) | 1;
    return digest;
}

/* A lost range counts only while a file refers to it, and so does data whose disks or members are absent. */
static bool has_unreadable_data(const struct kv_server *s)
{
    struct kv_copies_status copies = {0};
    if (s->leading) kv__place_status(s->place, &copies);
    if (kv__lost_count(s) || (copies.placing && !copies.reports_pending && copies.bytes_by_copies[0])) return true;
    bool others_have_losses = kv__lost_by_members(s) > 0;
    for (struct band b = {0}; others_have_losses && kv__band_from(s->store->map, b.last + 1, &b);)
        if (is_suspect(s, &b)) return true;
    return false;
}

void kv__standby_damage(const struct kv_server *s, const struct kv_op *op, struct kv__result *res)
{
    struct fs_extent_at at = {.ino = min_u64(op->ino, FS_INO_END), .off = min_u64(op->off, FS_SIZE_MAX)};
    kv__query_blank(s->store, res);
    if (!op->off2) {
        /* An absent disk may return with the data, and until then the node may have nowhere to store it. */
        res->reply.off = node_awaits_store(s->node) ? 0 : digest_of_losses(s);
        put_u8(&res->data, has_unreadable_data(s));
        res->reply.data = buf_slice(&res->data);
        return;
    }
    struct damage_list list = {s, op->off2, kv__lost_by_members(s) > 0, op->code == KV_STANDBY_LOSSES, &res->data};
    res->reply.status = fs_delta_extents(&s->store->fs, op->off2, &at, list_damage, &list);
    put_damage(&list, at.ino, &(struct fs_piece){.file_off = at.off});
    res->reply.data = buf_slice(&res->data);
}

/* ---- the status ---- */

/* A standby of 0.14.0 that was paired after a volume got --no-standby can only say that it refuses the snapshot. */
static const char *error_of(const struct kv__store *st, const struct kv_standby *standby)
{
    const bool is_older =
        st->level >= LEVEL_0_15 && kv__site_state(st).role != KV_SITE_STANDBY && !standby->omits_volumes;
    return is_older && strcmp(standby->progress.error, "a request to the standby failed: Invalid argument") == 0
               ? "it runs an earlier release, which does not know --no-standby, so it must be upgraded"
               : standby->progress.error;
}

/* The lag is the age of the copied snapshot, so it also grows if the source has stopped taking snapshots. */
static uint64_t put_standby(const struct kv_server *s, const struct kv_standby *standby, unsigned number,
                            struct buf *out)
{
    int64_t now = clock_wall(s->clock);
    const struct kv_standby_progress *progress = &standby->progress;
    uint64_t lag_s = now < progress->as_of ? 0 : ((uint64_t)now - (uint64_t)progress->as_of) / NS_PER_S;
    buf_printf(out, "standby.%u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d %s\n", number, lag_s,
               progress->max_lag_s, progress->left, progress->skipped, progress->origin.id != 0,
               progress->name[0] ? progress->name : "-");
    if (progress->error[0]) buf_printf(out, "standby_error.%u %s\n", number, error_of(s->store, standby));
    buf_printf(out, "standby_link.%u %" PRIu64 " %d\n", number, standby->dialer, standby->promoted_at != 0);
    if (standby->damaged) buf_printf(out, "standby_damaged.%u 1\n", number);
    return lag_s;
}

static void put_kept(const struct kv__store *st, struct buf *out)
{
    uint32_t kept = 0, through = kv__site_past(st).kept_through;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s) && s.id <= through;)
        kept += s.kind != KV_SNAPSHOT_MANUAL && s.kind != KV_SNAPSHOT_HIDDEN;
    if (kept) STATUS_PUT(out, promotion_keeps, kept);
}

void kv__standby_status(const struct kv_server *s, struct buf *out)
{
    const struct kv_site_state state = kv__site_state(s->store);
    bool is_standby = state.role == KV_SITE_STANDBY;
    unsigned count = 0;
    const struct kv_standby own = {.progress = kv_site_progress(&state), .dialer = state.dialer};
    uint64_t lag_s = is_standby ? put_standby(s, &own, ++count, out) : 0;
    for (struct kv_standby standby = {0}; kv__standby_next_shown(s->store, &standby);) {
        if (!standby.progress.name[0]) continue;
        if (is_standby)
            buf_printf(out, "standby_former.%u %s\n", ++count, standby.progress.name);
        else
            lag_s = max_u64(lag_s, put_standby(s, &standby, ++count, out));
    }
    put_kept(s->store, out);
    if (state.role != KV_SITE_PRIMARY) STATUS_PRINT(out, site, "%s", is_standby ? "standby" : "demoted");
    if (!count) return;
    STATUS_PUT(out, standby_lag_seconds, lag_s);
    for (struct fs_volume volume = {0}; fs_volume_next(&s->store->fs, volume.id, &volume);)
        if (volume.no_snapshots || volume.no_standby)
            buf_printf(out, "standby_omits.%" PRIu64 " %d\n", volume.id,
                       volume.no_snapshots ? FS_VOLUME_NO_SNAPSHOTS : FS_VOLUME_NO_STANDBY);
}
