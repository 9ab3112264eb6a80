/* status.c - the facts of `quorumfs status`, as lines "key value". Keys are stable: tools and tests read them. */
#include "kv/server/server.h"
#include "kv/server/machines.h"
#include "kv/space/place.h"
#include "kv/store/named.h"
#include "kv/server/upgrade.h"
#include "kv/store/interrupted.h"
#include "kv/status_keys.h"
#include "base/address.h"
#include "base/format.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 2, 3))) static void line(struct buf *out, const char *fmt, ...)
{
    char text[ADDR_MAX + 128];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(text, sizeof text - 1, fmt, ap);
    va_end(ap);
    size_t len = n < 0 ? 0 : min_u64((uint64_t)n, sizeof text - 2);
    text[len++] = '\n';
    buf_append(out, text, len);
}

static void number(struct buf *out, const char *key, uint64_t v) { line(out, "%s %" PRIu64, key, v); }

static void consensus(struct kv_server *s, const struct node_status *st, struct buf *out)
{
    const struct raft_status *r = &st->raft;
    struct raft_member m;
    const char *leader = r->leader && node_member(s->node, r->leader, &m) ? m.addr : "-";
    line(out, STATUS_ROLE " %s", raft_role_name(r->role));
    line(out, STATUS_STANDING " %s", raft_standing_name(r->standing));
    number(out, STATUS_TERM, r->term);
    number(out, STATUS_LEADER, r->leader);
    line(out, STATUS_LEADER_ADDR " %s", leader);
    number(out, STATUS_COMMIT, r->commit);
    number(out, STATUS_APPLIED, r->applied);
    number(out, "persisted", r->persisted);
    number(out, "first", r->first);
    number(out, STATUS_LAST, r->last);
    line(out, STATUS_CLUSTER " %016" PRIx64, st->cluster_id);
    number(out, "digest_index", st->digest_index);
    line(out, "digest %016" PRIx64, st->digest);
    number(out, STATUS_PEERS_CONNECTED, st->peers_connected);
    line(out, "vote %s", r->voter ? "yes" : "no");
    number(out, STATUS_MEMBERS_INDEX, r->members_index);
    line(out, "change %s", r->joint ? "under way" : "none");
    line(out, STATUS_DISK " %s", r->disk_late ? "late" : "in time");
    number(out, STATUS_COMMIT_STALLED, st->commit_stalled);
    number(out, STATUS_DUPLICATE_ID, st->duplicate_id);
    for (uint32_t i = 0; i < r->npeers; i++) {
        const struct raft_peer_status *p = &r->peers[i];
        line(out, "peer.%" PRIu64 " %s %" PRIu64 " %s", p->id, p->state, p->match, p->recent ? "recent" : "silent");
        if (p->seat == RAFT_NO_SEAT && p->seat_next == RAFT_NO_SEAT) continue;
        bool known = node_member(s->node, p->id, &m);
        line(out, "member.%" PRIu64 " %s %s %s", p->id, raft_seat_name(p->seat, p->seat_next, r->joint),
             p->fenced ? "fenced" : "sound", known ? m.addr : "-");
    }
}

static void disks(const struct node_status *st, struct buf *out)
{
    for (uint32_t i = 0; i < st->ndisks; i++) {
        const struct log_disk *d = &st->disks[i];
        buf_printf(out, STATUS_DISK ".%u %s %" PRIu64 " %" PRIu64 " %" PRIu64 " ", i, log_disk_state_name(d->state), d->size,
                   d->free, d->used);
        for (const char *c = d->path; *c; c++) put_u8(out, (uint8_t)*c < ' ' ? '?' : (uint8_t)*c);
        put_u8(out, '\n');
        if (d->note[0]) buf_printf(out, STATUS_DISK_NOTE ".%u %s\n", i, d->note);
    }
}

static void storage(const struct node_status *st, struct buf *out)
{
    number(out, STATUS_LOG_DISK_BYTES, st->log.disk_bytes);
    number(out, STATUS_LOG_LIVE_BYTES, st->log.live_bytes);
    number(out, "log_replay_bytes", st->log.log_bytes);
    number(out, "log_compactions", st->log.compactions);
    number(out, STATUS_DISK_FULL, st->disk_full);
    number(out, STATUS_LOG_BLOCKED, st->log_blocked);
    number(out, STATUS_DISK_TOTAL, st->disk_total);
    number(out, STATUS_DISK_AVAIL, st->disk_avail);
    number(out, "sync_us_p50", st->log.sync_ns_p50 / NS_PER_US);
    number(out, STATUS_SYNC_US_P99, st->log.sync_ns_p99 / NS_PER_US);
    number(out, "sync_us_max", st->log.sync_ns_max / NS_PER_US);
    number(out, "checkpoint", st->checkpoint_index);
    number(out, "checkpoint_bytes", st->log.checkpoint_bytes);
    number(out, STATUS_SNAPSHOTS_SENT, st->snapshots_sent);
    number(out, STATUS_SNAPSHOTS_INSTALLED, st->snapshots_installed);
    number(out, STATUS_REPAIRS, st->repairs);
    number(out, "damaged", st->damaged);
}

static void scrubbing(const struct node_scrub_status *st, struct buf *out)
{
    line(out, STATUS_SCRUB_STATE " %s", st->waiting ? "waiting" : st->running ? "running" : "idle");
    number(out, STATUS_SCRUB_PERCENT, st->percent);
    if (st->due) number(out, STATUS_SCRUB_DUE, st->due);
    if (st->interval_s) number(out, STATUS_SCRUB_INTERVAL, st->interval_s);
    number(out, STATUS_SCRUB_ESTIMATE, st->pass_seconds);
    number(out, STATUS_SCRUB_PASSES, st->record.passes);
    number(out, STATUS_SCRUB_REPAIRS, st->record.repaired_total);
    number(out, STATUS_SCRUB_LAST_FINISHED, st->record.last_finished);
    number(out, STATUS_SCRUB_LAST_SECONDS, st->record.last_seconds);
    number(out, STATUS_SCRUB_LAST_BYTES, st->record.last.bytes);
    number(out, STATUS_SCRUB_LAST_REPAIRED, st->record.last.repaired);
    number(out, STATUS_SCRUB_LAST_UNREPAIRED, st->record.last.unrepaired);
}

static const char *file_data_state(const struct node_status *st)
{
    if (st->filled) return st->missing_bytes ? "incomplete" : "complete";
    return st->missing_bytes ? "refilling" : "checking";
}

/* What the node lacks, and for whom it waits. */
static void waiting(const struct node_status *st, struct buf *out)
{
    char ids[RAFT_PEERS_MAX * 21 + 1] = "none";
    size_t at = 0;
    for (uint32_t i = 0; i < st->nwaits; i++)
        at += (size_t)snprintf(ids + at, sizeof ids - at, "%s%" PRIu64, i ? "," : "", st->waits_for[i]);
    line(out, STATUS_SNAPSHOT_WAITS_FOR " %s", ids);
    number(out, STATUS_SNAPSHOT_WAITS_BYTES, st->waits_bytes);
    number(out, STATUS_SNAPSHOT_LACKS_BYTES, st->lacks_bytes);
    number(out, STATUS_SNAPSHOT_BLOCKS_LEFT, st->snapshot_blocks_left);
    line(out, STATUS_FILE_DATA " %s", file_data_state(st));
    number(out, STATUS_MISSING_BYTES, st->missing_bytes);
    number(out, STATUS_REFILL_SECONDS, st->refill_seconds);
    number(out, STATUS_BEHIND_SECONDS, st->behind_seconds);
}

static const struct kv__conn *connection_of_mount(struct kv_server *s, uint64_t session)
{
    list_for_each(link, &s->conns) {
        const struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->conn && c->session == session) return c;
    }
    return NULL;
}

static void describe_mount(struct buf *out, unsigned n, const struct kv__conn *c)
{
    if (c && c->conn->identity.expires) line(out, "mount_expires.%u %" PRId64, n, c->conn->identity.expires);
    if (!c) line(out, "mount_connected.%u 0", n);
    if (!c || !c->mount_mode) return;
    unsigned mode = c->mount_mode;
    line(out, "mount_mode.%u %s%s%s%s%s", n, mode & KV_MOUNT_WRITEBACK ? "write-back" : "default",
         mode & KV_MOUNT_STRICT ? ", strict" : "", mode & KV_MOUNT_READ_ONLY ? ", read-only" : "",
         mode & KV_MOUNT_SOFT ? ", soft" : "", mode & KV_MOUNT_SUBDIR ? ", sub-directory" : "");
}

static uint64_t mount_restarts(struct kv_server *s)
{
    uint64_t sum = 0;
    list_for_each(link, &s->conns) {
        const struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->conn) sum += c->restarts;
    }
    return sum;
}

static void contents(struct kv_server *s, struct buf *out)
{
    struct fs_usage used;
    fs_usage(&s->store->fs, &used);
    number(out, STATUS_FILES, used.files);
    number(out, STATUS_DIRS, used.dirs);
    number(out, STATUS_BYTES, used.bytes);
    number(out, STATUS_MAP_BYTES, omap_bytes(s->store->map));
    number(out, STATUS_DEFRAG_PENDING, kv__defrag_pending(s));
    number(out, STATUS_DEFRAG_BYTES, s->store->rewritten_bytes);
    number(out, STATUS_BACKUPS, s->store->pins.n);
    struct kv_snapshot_summary snapshots = kv__named_summary(s->store);
    number(out, STATUS_SNAPSHOTS, snapshots.totals.count);
    number(out, STATUS_SNAPSHOT_BYTES, snapshots.totals.retained);
    number(out, STATUS_SNAPSHOT_NEWEST_AT, (uint64_t)s->store->fs.newest.time / NS_PER_S);
    number(out, STATUS_SNAPSHOTS_EXPIRED, snapshots.expired);
    number(out, STATUS_SNAPSHOTS_EXPIRED_AT, (uint64_t)snapshots.expired_at / NS_PER_S);
    number(out, "sessions", s->store->sessions);
    number(out, STATUS_MOUNTS, s->store->mounts);
    number(out, "mount_restarts", mount_restarts(s));
    struct kv__writeback_totals writeback = kv__writeback_totals(s->store->map);
    number(out, STATUS_LATE_CHANGES, writeback.late_changes);
    number(out, STATUS_RESCUED_CHANGES, writeback.rescued_changes);
    number(out, STATUS_RESCUED_FILES, writeback.rescued_files);
    number(out, STATUS_CLIENTS, s->nclients);
    number(out, "watches", s->nwatches);
    number(out, "history_from", s->store->history.begin + 1);
    struct kv__session ss = {0};
    for (unsigned n = 0; n < s->store->mounts && kv__session_next(s->store->map, ss.id, &ss);) {
        if (!ss.mount) continue;
        for (unsigned i = 0; i < ss.name_n; i++)
            if ((uint8_t)ss.name[i] < ' ') ss.name[i] = '?';
        describe_mount(out, n, connection_of_mount(s, ss.id));
        line(out, "mount.%u %.*s", n++, (int)ss.name_n, ss.name);
    }
}

static void volumes(const struct fs *fs, struct buf *out)
{
    struct buf key = {0};
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);) {
        buf_clear(&key);
        fs_volume_key(fs, v.id, &key);
        for (size_t i = 0; i < key.n; i++)
            if (key.p[i] < ' ') key.p[i] = '?';
        line(out, "volume.%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " /%.*s", v.id, v.used.bytes,
             v.limit.bytes, v.used.files, v.limit.files, (int)key.n, key.n ? (const char *)key.p : "");
    }
    buf_free(&key);
}

static void copies(struct kv_server *s, const struct node_status *st, struct buf *out)
{
    struct kv_copies_status status;
    struct buf encoded = {0};
    number(out, STATUS_WITNESS, s->config.node.witness);
    if (st->raft.role != RAFT_LEADER || kv__level(s) < LEVEL_0_4) return;
    kv__place_status(s, &status);
    kv_copies_status_encode(&status, &encoded);
    buf_printf(out, STATUS_COPIES " ");
    for (size_t i = 0; i < encoded.n; i++) buf_printf(out, "%02x", encoded.p[i]);
    put_u8(out, '\n');
    buf_free(&encoded);
}

static void security(struct kv_server *s, struct buf *out)
{
    const struct identity *self = net_identity(s->net);
    line(out, STATUS_TLS " %s", self ? "on" : address_is_local(s->config.listen) ? "local" : "off");
    if (!self) return;
    line(out, "tls_name %s", self->name);
    number(out, STATUS_TLS_CA, s->joins != NULL);
    number(out, STATUS_TLS_EXPIRES, (uint64_t)self->expires);
}

void kv_server_status(struct kv_server *s, struct buf *out)
{
    struct node_status st;
    node_status(s->node, &st);
    line(out, STATUS_VERSION " %s", QFS_VERSION);
    line(out, STATUS_FORMATS " %s", kv__level(s) >= LEVEL_0_2 ? "extended" : "0.1.0");
    line(out, STATUS_FORMAT_LEVEL " %s", level_release(kv__level(s)));
    line(out, STATUS_FORMAT_SUPPORTED " %s", level_release(node_config_level(&s->config.node)));
    number(out, STATUS_ID, s->config.node.id);
    line(out, "addr %s", s->config.listen);
    number(out, STATUS_PROCESS, (uint32_t)hash_mix(s->config.node.seed)); /* differs between two copies of one node */
    number(out, STATUS_CLOCK, (uint64_t)clock_wall(s->clock) / NS_PER_S);
    security(s, out);
    consensus(s, &st, out);
    kv__machines_status(s, out);
    storage(&st, out);
    disks(&st, out);
    copies(s, &st, out);
    scrubbing(&st.scrub, out);
    kv__traffic_status(&s->traffic, out);
    waiting(&st, out);
    kv__lost_status(s, out);
    contents(s, out);
    volumes(&s->store->fs, out);
}
