/* status.c - the facts of `quorumfs status`, as lines "key value". Keys are stable: tools and tests read them. */
#include "base/scoped.h"
#include "base/version.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/data/defrag.h"
#include "kv/server/snapshots/snapshots.h"
#include "kv/server/space/available.h"
#include "kv/server/space/lost.h"
#include "kv/server/server.h"
#include "kv/server/identities/machines.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/quotas.h"
#include "kv/server/watches/watch.h"
#include "kv/space/place.h"
#include "base/scoped.h"
#include "kv/store/snapshots/drafts.h"
#include "kv/store/cluster/cleared.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/space/copies.h"
#include "kv/server/cluster/upgrade.h"
#include "kv/store/entries/entry_locks.h"
#include "kv/store/leases/interrupted.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/locks/services.h"
#include "kv/server/locks/locks.h"
#include "kv/status.h"
#include "raft/links.h"
#include "raft/log/stores/store_change.h"
#include "raft/reread.h"
#include "base/address.h"
#include "base/format.h"
#include "kv/server/standbys/standby_node.h"

#include <inttypes.h>
#include <stdio.h>

/* Thousands of long paths must not make the status too large to send. Beyond this size, volumes get their aliases. */
enum { PATHS_BYTES_MAX = MIB, SHORT_KEY_BYTES = 255 };

#define line(out, ...) (buf_printf(out, __VA_ARGS__), put_u8(out, '\n'))

/* Adds the exact form of a path if the line before has altered it, because remedies quote it. */
static void exact_path(struct buf *out, const char *key, uint64_t id, struct slice path)
{
    bool is_intact = out->n > path.n && slice_eq(slice_of(out->p + out->n - 1 - path.n, path.n), path);
    if (is_intact) return;
    buf_printf(out, "%s.%" PRIu64 " ", key, id);
    for (size_t i = 0; i < path.n; i++) buf_printf(out, "%02x", path.p[i]);
    put_u8(out, '\n');
}

static void consensus(struct kv_server *s, const struct node_status *st, struct buf *out)
{
    const struct raft_status *r = &st->raft;
    struct raft_member m;
    const char *leader = r->leader && node_member(s->node, r->leader, &m) ? m.addr : "-";
    STATUS_PRINT(out, role, "%s", raft_role_name(r->role));
    STATUS_PRINT(out, standing, "%s", raft_standing_name(r->standing));
    STATUS_PUT(out, term, r->term);
    STATUS_PUT(out, leader, r->leader);
    STATUS_PRINT(out, leader_addr, "%s", leader);
    STATUS_PUT(out, commit, r->commit);
    STATUS_PUT(out, applied, r->applied);
    STATUS_PUT(out, persisted, r->persisted);
    STATUS_PUT(out, first, r->first);
    STATUS_PUT(out, last, r->last);
    STATUS_PRINT(out, cluster, "%016" PRIx64, st->cluster_id);
    STATUS_PUT(out, digest_index, st->digest_index);
    STATUS_PRINT(out, digest, "%016" PRIx64, st->digest);
    STATUS_PUT(out, peers_connected, st->peers_connected);
    STATUS_PRINT(out, vote, "%s", r->voter ? "yes" : "no");
    STATUS_PUT(out, members_index, r->members_index);
    STATUS_PRINT(out, change, "%s", r->joint ? "under way" : "none");
    STATUS_PRINT(out, disk, "%s", r->disk_late ? "late" : "in time");
    STATUS_PUT(out, commit_stalled, st->commit_stalled);
    STATUS_PUT(out, duplicate_id, st->duplicate_id);
    for (uint32_t i = 0; i < r->npeers; i++) {
        const struct raft_peer_status *p = &r->peers[i];
        line(out, "peer.%" PRIu64 " %s %" PRIu64 " %s", p->id, p->state, p->match, p->recent ? "recent" : "silent");
        if (p->seat == RAFT_NO_SEAT && p->seat_next == RAFT_NO_SEAT) continue;
        bool known = node_member(s->node, p->id, &m);
        line(out, "member.%" PRIu64 " %s %s %s", p->id, raft_seat_name(p->seat, p->seat_next, r->joint),
             p->fenced ? "fenced" : "sound", known ? m.addr : "-");
    }
}

static void links(struct kv_server *s, const struct raft_status *r, struct buf *out)
{
    const struct links *table = node_links(s->node);
    STATUS_PUT(out, link_impaired, links_is_impaired(table, r->id));
    STATUS_PUT(out, disk_slow, links_disk_stays_slow(table, clock_now(s->clock)));
    for (const struct raft_peer_status *p = r->peers; p < r->peers + r->npeers; p++) {
        if (p->id == r->id) continue;
        line(out, "link.%" PRIu64 " %s %" PRIu64 " %" PRIu64, p->id, link_state_name(links_state(table, r->id, p->id)),
             links_rate(table, r->id, p->id), node_backlog_seconds(s->node, p));
    }
}

static void members(struct kv_server *s, struct buf *out)
{
    struct raft_member all[RAFT_PEERS_MAX];
    for (uint32_t i = 0, n = node_members(s->node, all); i < n; i++) {
        const uint64_t id = all[i].id;
        const struct slice zone = kv__member_zone(s->store->map, id);
        uint64_t seconds = kv__member_silence(s->store->map, id);
        if (zone.n) line(out, "zone.%" PRIu64 " %.*s", id, (int)zone.n, (const char *)zone.p);
        if (node_member_report(s->node, id)) continue;
        const bool was_heard = node_report_age(s->node, id, &seconds);
        line(out, "silence.%" PRIu64 " %" PRIu64 " %s", id, seconds, was_heard ? "exactly" : "or more");
    }
}

static void disks(const struct node_status *st, struct buf *out)
{
    for (uint32_t i = 0; i < st->ndisks; i++) {
        const struct log_disk *d = &st->disks[i];
        buf_printf(out, "disk.%u %s %" PRIu64 " %" PRIu64 " %" PRIu64 " ", i, log_disk_state_name(d->state), d->size,
                   d->free, d->used);
        for (const char *c = d->path; *c; c++) put_u8(out, (uint8_t)*c < ' ' ? '?' : (uint8_t)*c);
        put_u8(out, '\n');
        exact_path(out, "disk_path", i, slice_str(d->path));
        if (d->note[0]) {
            buf_printf(out, "disk_note.%u %s\n", i, d->note);
            line(out, "disk_advice.%u %d %" PRIu32 " %" PRIu32, i, d->advice.step, d->advice.cause_bytes,
                 d->advice.command_at);
        }
        line(out, "disk_errors.%u %" PRIu64 " %" PRIu64 " %" PRIu64, i, d->errors.read, d->errors.write,
             d->errors.checksum);
        if (d->errors.since) line(out, "disk_errors_since.%u %" PRIu32, i, d->errors.since);
    }
}

static void storage(const struct node_status *st, struct buf *out)
{
    STATUS_PUT(out, log_disk_bytes, st->log.disk_bytes);
    STATUS_PUT(out, log_live_bytes, st->log.live_bytes);
    STATUS_PUT(out, log_replay_bytes, st->log.log_bytes);
    STATUS_PUT(out, log_compactions, st->log.compactions);
    STATUS_PUT(out, disk_full, st->disk_full);
    STATUS_PUT(out, forked, st->forked);
    STATUS_PUT(out, log_blocked, st->log_blocked);
    STATUS_PUT(out, disk_total, st->disk_total);
    STATUS_PUT(out, disk_avail, st->disk_avail);
    STATUS_PUT(out, sync_us_p50, st->log.sync_ns_p50 / NS_PER_US);
    STATUS_PUT(out, sync_us_p99, st->log.sync_ns_p99 / NS_PER_US);
    STATUS_PUT(out, sync_us_max, st->log.sync_ns_max / NS_PER_US);
    STATUS_PUT(out, checkpoint, st->checkpoint_index);
    STATUS_PUT(out, checkpoint_bytes, st->log.checkpoint_bytes);
    STATUS_PUT(out, snapshots_sent, st->snapshots_sent);
    STATUS_PUT(out, snapshots_installed, st->snapshots_installed);
    STATUS_PUT(out, repairs, st->repairs);
    STATUS_PUT(out, damaged, st->damaged);
}

static void ssd_cache(struct log_hot_stats stats, struct buf *out)
{
    STATUS_PUT(out, ssd_cache_bytes, stats.bytes);
    STATUS_PUT(out, ssd_cache_hits, stats.hits);
    STATUS_PUT(out, ssd_cache_misses, stats.misses);
    STATUS_PUT(out, ssd_cache_written_bytes, stats.written_bytes);
}

static void scrubbing(const struct node_scrub_status *st, struct buf *out)
{
    STATUS_PRINT(out, scrub_state, "%s", st->waiting ? "waiting" : st->running ? "running" : "idle");
    STATUS_PUT(out, scrub_percent, st->percent);
    if (st->due) STATUS_PUT(out, scrub_due, st->due);
    if (st->interval_s) STATUS_PUT(out, scrub_interval_seconds, st->interval_s);
    STATUS_PUT(out, scrub_estimate_seconds, st->pass_seconds);
    STATUS_PUT(out, scrub_passes, st->record.passes);
    STATUS_PUT(out, scrub_repairs, st->record.repaired_total);
    STATUS_PUT(out, scrub_last_finished, st->record.last_finished);
    STATUS_PUT(out, scrub_last_seconds, st->record.last_seconds);
    STATUS_PUT(out, scrub_last_bytes, st->record.last.bytes);
    STATUS_PUT(out, scrub_last_repaired, st->record.last.repaired);
    STATUS_PUT(out, scrub_last_unrepaired, st->record.last.unrepaired);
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
    STATUS_PRINT(out, snapshot_waits_for, "%s", ids);
    STATUS_PUT(out, snapshot_waits_bytes, st->waits_bytes);
    STATUS_PUT(out, snapshot_lacks_bytes, st->lacks_bytes);
    STATUS_PUT(out, snapshot_blocks_left, st->snapshot_blocks_left);
    STATUS_PRINT(out, file_data, "%s", file_data_state(st));
    STATUS_PUT(out, omitted_index, st->omitted_index);
    STATUS_PUT(out, missing_bytes, st->missing_bytes);
    STATUS_PUT(out, no_complete_state, st->no_complete_state);
    STATUS_PUT(out, refill_seconds, st->refill_seconds);
    STATUS_PUT(out, behind_seconds, st->behind_seconds);
}

/* A mount may also have a connection for reads, which reports no mode. */
static const struct kv__conn *connection_of_mount(struct kv_server *s, uint64_t session)
{
    const struct kv__conn *found = NULL;
    list_for_each(link, &s->conns) {
        const struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->conn && c->session == session && (!found || c->mount_mode)) found = c;
    }
    return found;
}

static bool has_writeback_volume(const struct fs *fs)
{
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);)
        if (v.write_mode == FS_VOLUME_WRITES_BACK) return true;
    return false;
}

static void describe_mount(struct buf *out, unsigned n, const struct kv__conn *c)
{
    if (c && conn_caller(c->conn)->expires) line(out, "mount_expires.%u %" PRId64, n, conn_caller(c->conn)->expires);
    if (!c) line(out, "mount_connected.%u 0", n);
    if (!c || !c->mount_mode) return;
    kv__clients_describe_kept(c, n, out);
    unsigned mode = c->mount_mode;
    const bool follows = kv__leases_by_volume(c->server, c->session) && has_writeback_volume(&c->server->store->fs);
    const char *ordinary = follows ? "write-back in volumes" : "default";
    line(out, "mount_mode.%u %s%s%s%s%s", n, mode & KV_MOUNT_WRITEBACK ? "write-back" : ordinary,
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

static uint64_t manual_snapshots(const struct fs *fs)
{
    uint64_t count = 0;
    for (struct fs_snapshot each = {0}; fs_snapshot_next(fs, each.id, &each);) count += each.kind == KV_SNAPSHOT_MANUAL;
    return count;
}

static void contents(struct kv_server *s, struct buf *out)
{
    struct fs_usage used;
    fs_usage(&s->store->fs, &used);
    STATUS_PUT(out, files, used.files);
    STATUS_PUT(out, dirs, used.dirs);
    STATUS_PUT(out, bytes, used.bytes);
    STATUS_PUT(out, stored_bytes, fs_stored_bytes(&s->store->fs));
    STATUS_PUT(out, compression, fs_compression(&s->store->fs));
    STATUS_PUT(out, map_bytes, omap_bytes(s->store->map));
    STATUS_PUT(out, defrag_pending, kv__defrag_pending(s));
    STATUS_PUT(out, defrag_bytes, s->store->local.rewritten_bytes);
    STATUS_PUT(out, backups, s->store->local.pins.n);
    struct kv_snapshot_summary snapshots = kv__named_summary(s->store);
    STATUS_PUT(out, snapshots, snapshots.totals.count + snapshots.totals.of_volumes);
    STATUS_PUT(out, snapshots_of_volumes, snapshots.totals.of_volumes);
    STATUS_PUT(out, snapshot_bytes, snapshots.totals.retained);
    STATUS_PUT(out, snapshot_newest_at, (uint64_t)s->store->fs.newest.time / NS_PER_S);
    STATUS_PUT(out, snapshots_expired, snapshots.expired);
    STATUS_PUT(out, snapshots_expired_at, (uint64_t)snapshots.expired_at / NS_PER_S);
    STATUS_PUT(out, snapshots_manual, manual_snapshots(&s->store->fs));
    STATUS_PUT(out, sessions, s->store->sessions);
    STATUS_PUT(out, mounts, s->store->mounts);
    STATUS_PUT(out, mount_restarts, mount_restarts(s));
    struct kv__writeback_totals writeback = kv__writeback_totals(s->store->map);
    STATUS_PUT(out, late_changes, writeback.late_changes);
    STATUS_PUT(out, rescued_changes, writeback.rescued_changes);
    STATUS_PUT(out, rescued_files, writeback.rescued_files);
    STATUS_PUT(out, clients, s->nclients);
    STATUS_PUT(out, clients_limit, s->config.clients_max);
    STATUS_PUT(out, watches, kv__watch_count(s));
    STATUS_PUT(out, history_from, s->store->local.history.begin + 1);
    struct kv__session ss = {0};
    for (unsigned n = 0; n < s->store->mounts && kv__session_next(s->store->map, ss.id, &ss);) {
        if (!ss.mount || ss.dormant) continue;
        for (unsigned i = 0; i < ss.name_n; i++)
            if ((uint8_t)ss.name[i] < ' ') ss.name[i] = '?';
        describe_mount(out, n, connection_of_mount(s, ss.id));
        line(out, "mount.%u %.*s", n++, (int)ss.name_n, ss.name);
    }
}

static void hex_line(struct buf *out, struct slice bytes)
{
    for (size_t i = 0; i < bytes.n; i++) buf_printf(out, "%02x", bytes.p[i]);
    put_u8(out, '\n');
}

static void volume_use(struct kv_server *s, const struct fs_volume *v, struct buf *out)
{
    struct kv__session holder;
    const uint64_t session = kv__exclusive_holder(s->store, v->id);
    if (session && kv__session_load(s->store->map, session, &holder)) {
        const enum status_holding state = holder.dormant                    ? STATUS_HOLDER_GONE
                                          : kv__locks_is_silent(s, session) ? STATUS_HOLDER_SILENT
                                                                            : STATUS_HOLDER_LIVE;
        buf_printf(out, "volume_holder.%" PRIu64 " %d ", v->id, (int)state);
        hex_line(out, slice_of(holder.name, holder.name_n));
    }
    if (!v->unfinished || s->store->site != KV_SITE_PRIMARY) return;
    buf_printf(out, "volume_unfinished.%" PRIu64 " 1 ", v->id);
    hex_line(out, out->n > PATHS_BYTES_MAX ? (struct slice){0} : fs_volume_advice(&s->store->fs, v->id));
}

static void volume_service(const struct kv_server *s, uint64_t volume, bool has_details, struct buf *out)
{
    SCOPED_BUF service = {0};
    if (out->n > PATHS_BYTES_MAX || !kv__service_describe(s->store, volume, has_details, &service)) return;
    buf_printf(out, "volume_service%s.%" PRIu64 " 1 ", has_details ? "_details" : "", volume);
    hex_line(out, buf_slice(&service));
}

static bool is_connected(void *server, uint64_t session) { return connection_of_mount(server, session) != NULL; }

static void drafts(struct kv_server *s, struct buf *out)
{
    SCOPED_BUF path = {0};
    put_u8(&path, '/');
    const bool judges = s->leading && s->store->site == KV_SITE_PRIMARY;
    const uint32_t count = judges ? kv__drafts_abandoned(s->store, is_connected, s, &path) : 0;
    if (!count) return;
    STATUS_PUT(out, abandoned_drafts, count);
    buf_printf(out, "%s ", STATUS_KEY(abandoned_draft));
    hex_line(out, buf_slice(&path));
}

static void volumes(struct kv_server *s, struct buf *out)
{
    const struct fs *fs = &s->store->fs;
    struct buf key = {0}, path = {0};
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);) {
        buf_clear(&key);
        fs_volume_label(fs, v.id, &key);
        if (key.n > SHORT_KEY_BYTES && out->n > PATHS_BYTES_MAX) {
            buf_clear(&key);
            fs_volume_alias(fs, v.id, &key);
        }
        buf_clear(&path);
        put_u8(&path, '/');
        put_bytes(&path, buf_slice(&key));
        for (size_t i = 0; i < key.n; i++)
            if (key.p[i] < ' ') key.p[i] = '?';
        line(out, "volume.%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " /%.*s", v.id, v.used.bytes,
             v.limit.bytes, v.used.files, v.limit.files, (int)key.n, key.n ? (const char *)key.p : "");
        exact_path(out, "volume_path", v.id, buf_slice(&path));
        bool has_keys = kv__entry_service_load(fs, v.id, &(struct kv__entry_service){0});
        if (has_keys && kv__entry_root_is_public(fs, v.id)) line(out, "volume_public.%" PRIu64 " 1", v.id);
        volume_use(s, &v, out);
        volume_service(s, v.id, false, out);
        volume_service(s, v.id, true, out);
    }
    buf_free(&path);
    buf_free(&key);
}

/* Consumes the bytes. */
static void put_hex(struct buf *out, const char *key, struct buf *bytes)
{
    buf_printf(out, "%s ", key);
    for (size_t i = 0; i < bytes->n; i++) buf_printf(out, "%02x", bytes->p[i]);
    put_u8(out, '\n');
    buf_clear(bytes);
}

static void copies(struct kv_server *s, const struct node_status *st, struct buf *out)
{
    const struct node_report *own = node_member_report(s->node, s->config.node.id);
    struct kv_copies_status status;
    struct census census;
    struct buf encoded = {0};
    STATUS_PUT(out, witness, s->config.node.witness);
    STATUS_PUT(out, capacity, own ? min_u64(own->capacity, LOG_CAPACITY_MAX) : 0);
    if (!s->leading) return;
    kv__place_status(s->place, &status);
    kv_copies_status_encode(&status, &encoded);
    put_hex(out, STATUS_KEY(copies_status), &encoded);
    const struct budget_balance balance = kv__place_balance(s->place);
    STATUS_PUT(out, writes_refused, budget_refuses_writes(&balance));
    STATUS_PUT(out, writes_refused_by_logs, kv__place_logs_refuse(s->place));
    STATUS_PUT(out, writes_regain_space, kv__available_on_demand(s));
    const struct kv__available available = kv__available(s);
    STATUS_PUT(out, free_bytes, available.df.avail);
    STATUS_PUT(out, free_snapshot_bytes, available.snapshot_bytes);
    kv__snapshots_status(s, out);
    kv__place_census(s->place, &census);
    census_encode(&census, &encoded);
    put_hex(out, STATUS_KEY(census), &encoded);
    buf_free(&encoded);
}

static void security(struct kv_server *s, struct buf *out)
{
    const struct identity *self = net_identity(s->net);
    STATUS_PRINT(out, tls, "%s", self ? "on" : address_is_local(s->config.listen) ? "local" : "off");
    if (!self) return;
    STATUS_PRINT(out, tls_name, "%s", self->name);
    STATUS_PUT(out, tls_ca, s->joins != NULL);
    STATUS_PUT(out, tls_expires, (uint64_t)self->expires);
}

void kv_server_status(struct kv_server *s, struct buf *out)
{
    struct node_status st;
    node_status(s->node, &st);
    STATUS_PRINT(out, version, "%s", QFS_VERSION);
    STATUS_PRINT(out, format_level, "%s", level_release(kv__level(s)));
    STATUS_PRINT(out, format_supported, "%s", level_release(node_config_level(&s->config.node)));
    STATUS_PUT(out, id, s->config.node.id);
    STATUS_PRINT(out, addr, "%s", s->config.listen);
    STATUS_PUT(out, process, (uint32_t)hash_mix(s->config.node.seed)); /* differs between two copies of one node */
    STATUS_PUT(out, clock, (uint64_t)clock_wall(s->clock) / NS_PER_S);
    if (s->config.process_status) s->config.process_status(s, out);
    security(s, out);
    consensus(s, &st, out);
    links(s, &st.raft, out);
    kv__machines_status(s, out);
    members(s, out);
    storage(&st, out);
    ssd_cache(log_hot_stats(node_log(s->node)), out);
    shortage_put_status(shortage_of(node_own_report(s->node), node_room_step(s->node), omap_bytes(s->store->map)), out);
    disks(&st, out);
    copies(s, &st, out);
    scrubbing(&st.scrub, out);
    kv__traffic_status(&s->traffic, out);
    waiting(&st, out);
    STATUS_PUT(out, unread_surplus, node_has_unread_surplus(s->node));
    kv__lost_status(s, out);
    kv__cleared_status(s->store->map, out);
    contents(s, out);
    kv__memory_status(s, out);
    volumes(s, out);
    drafts(s, out);
    kv__quotas_status(s, out);
    kv__clients_status(s, out);
    kv__standby_status(s, out);
}
