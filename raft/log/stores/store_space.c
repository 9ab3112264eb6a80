/* store_space.c - the free space of the stores, the choice among them, and their figures.
 *
 * Each store keeps the space of one segment free, so that its own segments can still be compacted when it is full. */
#include "raft/log/space/drop.h"
#include "raft/log/log_priv.h"
#include "raft/log/space/margin.h"

#define SEGMENTS_MIN 64u /* A small disk gets smaller segments. */
#define SLACK_BYTES  (UINT64_C(4) * PAGE_BYTES)

static struct store_dir *first_dir(const struct log *log) { return log->stores.dirs; }
static struct store_dir *end_dir(const struct log *log) { return log->stores.dirs + log->cfg.stores.n; }

static bool takes_data(const struct store_dir *d) { return d->store && d->store->trusted && !d->has_retire; }

bool raft__store_writable(const struct log *log, const struct store *store)
{
    const struct store_dir *d = store->dir;
    return d && takes_data(d) && d->active && store->list_version <= log->stores.list.saved;
}

/* ---- free space ---- */

/* On the filesystem of the data directory, the log's reserve is made for segments of its own size. */
static uint64_t segment_size(const struct store_dir *d)
{
    uint64_t least = d->log->cfg.segment_bytes, share = d->probe.total / SEGMENTS_MIN / PAGE_BYTES * PAGE_BYTES;
    if (d->probe.with_data) return least;
    return min_u64(max_u64(share, min_u64(least, MIB)), LOG_SEGMENT_MAX);
}

static uint64_t free_bytes(const struct store_dir *d, bool with_reserve)
{
    uint64_t kept = SLACK_BYTES + (with_reserve ? 0 : segment_size(d));
    uint64_t avail = raft__usable_bytes(d->probe.avail, d->probe.inodes, segment_size(d));
    if (d->full_ticks) return 0;
    if (d->probe.with_data) return log_tight(d->log) ? 0 : min_u64(d->log->room, avail);
    return avail - min_u64(avail, kept);
}

/* Returns true for one directory of each filesystem that adds space to that of the data directory. It is the one with
 * the most free space, which differs if they have quotas. */
static bool adds_space(const struct store_dir *d)
{
    if (!takes_data(d) || d->probe.with_data) return false;
    for (const struct store_dir *other = first_dir(d->log); other < end_dir(d->log); other++) {
        if (!takes_data(other) || other->probe.filesystem != d->probe.filesystem) continue;
        if (other->probe.avail > d->probe.avail || (other->probe.avail == d->probe.avail && other < d)) return false;
    }
    return true;
}

/* Returns the store of the payload segment that is being filled, if it has room left. */
static const struct store *open_store(const struct log *log, uint64_t *left)
{
    const struct seg *s = log->pay.seg == SEG_NONE ? NULL : raft__seg_at(log, log->pay.seg);
    if (!s || !s->store || !raft__store_writable(log, s->store) || log->pay.page + 2 >= s->pages) return NULL;
    *left = (uint64_t)(s->pages - log->pay.page) * PAGE_BYTES;
    return s->store;
}

uint64_t raft__stores_free_bytes(const struct log *log)
{
    uint64_t left = 0;
    const struct store *open = open_store(log, &left);
    uint64_t sum = open && !open->dir->probe.with_data ? left : 0;
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (adds_space(d)) sum += free_bytes(d, false);
    return sum;
}

uint64_t raft__stores_size(const struct log *log)
{
    uint64_t sum = 0;
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (adds_space(d)) sum += d->probe.total;
    return sum;
}

/* Returns whether the node keeps using the filesystem of a retiring store, so that the store's space comes back. */
static bool filesystem_stays(const struct store_dir *d)
{
    for (const struct store_dir *other = first_dir(d->log); other < end_dir(d->log); other++)
        if (takes_data(other) && other->probe.filesystem == d->probe.filesystem) return true;
    return d->probe.with_data;
}

static bool is_retiring(const struct store_dir *d) { return d->store && d->store->trusted && d->has_retire; }

uint64_t raft__stores_used(const struct log *log)
{
    uint64_t sum = 0, left = 0;
    const struct store *open = open_store(log, &left);
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (takes_data(d) || (is_retiring(d) && filesystem_stays(d))) sum += d->store->bytes;
    return open && !open->dir->probe.with_data ? sum - left : sum;
}

uint64_t raft__stores_retiring(const struct log *log)
{
    uint64_t sum = 0;
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (is_retiring(d) && !filesystem_stays(d)) sum += d->store->bytes;
    return min_u64(sum, raft__stores_free_bytes(log));
}

void raft__store_account(struct store_dir *changed, int64_t bytes)
{
    for (struct store_dir *d = first_dir(changed->log); d < end_dir(changed->log); d++) {
        if (!d->store || d->probe.filesystem != changed->probe.filesystem) continue;
        d->probe.avail -= bytes > 0 ? min_u64(d->probe.avail, (uint64_t)bytes) : (uint64_t)bytes;
        if (d->probe.inodes == UINT64_MAX) continue;
        if (bytes > 0 && d->probe.inodes) d->probe.inodes--;
        if (bytes < 0) d->probe.inodes++;
    }
}

/* ---- placement ---- */

static const struct seg *victim(const struct log *log)
{
    return log->gc.victim == SEG_NONE ? NULL : raft__seg_at(log, log->gc.victim);
}

struct store_dir *raft__store_choose(const struct log *log, uint32_t *bytes)
{
    bool with_reserve = victim(log) && victim(log)->store && !log->gc.moving;
    struct store_dir *best = NULL;
    uint64_t most = 0;
    for (struct store_dir *d = first_dir(log); d < end_dir(log); d++) {
        if (!d->store || !raft__store_writable(log, d->store)) continue;
        uint64_t room = free_bytes(d, with_reserve);
        if (room < max_u64(segment_size(d) / 8, SLACK_BYTES)) continue;
        if (best && (room < most || (room == most && d->store->bytes >= best->store->bytes))) continue;
        best = d;
        most = room;
    }
    if (best && bytes) *bytes = (uint32_t)min_u64(segment_size(best), most / PAGE_BYTES * PAGE_BYTES);
    return best;
}

bool raft__stores_have_room(const struct log *log)
{
    uint64_t left;
    return open_store(log, &left) || raft__store_choose(log, NULL);
}

bool raft__stores_can_take(const struct log *log, uint64_t bytes)
{
    const struct store_dir *next = raft__store_choose(log, NULL);
    if (next && next->probe.with_data) return true;
    return raft__stores_have_room(log) && raft__stores_free_bytes(log) >= bytes + SLACK_BYTES;
}

bool raft__stores_starting(const struct log *log)
{
    if (log->cfg.stores.inspect) return false;
    for (const struct store_dir *d = first_dir(log); d < end_dir(log) && !log->stores.list.warned; d++) {
        if (d->problem != LOG_DISK_OK || d->has_retire) continue;
        if (!d->store || (!raft__store_may_be_forked(d->store) && !raft__store_writable(log, d->store))) return true;
    }
    return false;
}

/* ---- the data directory in place of stores ---- */

static bool wants_stores(const struct log *log)
{
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (!d->has_retire && d->problem != LOG_DISK_RETIRED) return true;
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (!log->stores.known[i]->dir && !log->stores.known[i]->retired) return true;
    return false;
}

/* The data directory is often on the root filesystem, so it stands in for stores only while it is half empty. */
bool raft__data_has_room(const struct log *log)
{
    return !log_tight(log) &&
           (!wants_stores(log) || 2 * raft__room_without_copies(log) > log->disk_bytes / LOG_CLOSED_DIVISOR);
}

static bool lacks_store(const struct log *log)
{
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (d->problem >= LOG_DISK_MISSING) return true;
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (!log->stores.known[i]->dir && !log->stores.known[i]->retired) return true;
    return false;
}

uint64_t log_closed_to_moves(const struct log *log)
{
    if (!lacks_store(log)) return 0;
    return min_u64(2 * min_u64(raft__room_without_copies(log), log->disk_bytes) + log->file_bytes, log->disk_bytes / 2);
}

/* New writes stay in the data directory while no store can take them. If the loss of a store is the cause, they must
 * not fill its filesystem. */
uint64_t raft__data_kept_free(const struct log *log)
{
    bool stands_in = lacks_store(log) && raft__stores_free_bytes(log) < log->cfg.segment_bytes;
    return stands_in ? log->disk_bytes / LOG_KEPT_DIVISOR : 0;
}

/* A follower gets entries even if it reports no room. The log may then grow by its reserve, as on a full disk. The
 * limit is on its own files, so that a filesystem that others have filled beyond the kept part does not block it. */
void raft__data_limit(struct log *log, uint64_t reserve)
{
    if (log->room || !raft__data_kept_free(log))
        log->stores.data_limit = 0;
    else if (!log->stores.data_limit)
        log->stores.data_limit = log->file_bytes + reserve;
}

bool raft__data_at_limit(const struct log *log)
{
    return log->stores.data_limit && log->file_bytes + log->cfg.segment_bytes > log->stores.data_limit;
}

/* Such stores are merely full. The data directory then takes fetched data just as it takes new writes. */
static bool all_stores_work(const struct log *log)
{
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++) {
        if (d->has_retire || d->problem == LOG_DISK_RETIRED) continue;
        if (!d->store || !raft__store_writable(log, d->store)) return false;
    }
    return !lacks_store(log);
}

bool raft__data_takes_fetched(const struct log *log)
{
    return raft__installing(log) || raft__data_has_room(log) || !wants_stores(log) || all_stores_work(log);
}

bool raft__data_takes_payload(const struct log *log)
{
    bool drains = victim(log) && victim(log)->store && log->gc.moving;
    if (raft__installing(log)) return !raft__data_at_limit(log);
    if (victim(log) && !victim(log)->store) return true;
    return drains ? raft__data_has_room(log) : raft__data_takes_fetched(log);
}

static bool has_failed_store(const struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (log->stores.known[i]->readable && !log->stores.known[i]->trusted) return true;
    return false;
}

bool raft__endangers_rescue(const struct log *log)
{
    const uint64_t moving = victim(log) && log->gc.moving ? victim(log)->live : 0;
    return has_failed_store(log) && !raft__installing(log) && !raft__rescue_fits(log, moving);
}

bool raft__stores_relieve(const struct log *log)
{
    return !list_empty(&log->stores.outgoing) && !raft__installing(log) &&
           raft__stores_free_bytes(log) >= log->cfg.segment_bytes && raft__stores_have_room(log);
}

/* ---- figures ---- */

const char *log_disk_state_name(enum log_disk_state state)
{
    static const char *const names[] = {"ok",      "scanning", "retiring", "retired",
                                        "missing", "failed",   "hanging",  "foreign"};
    return names[state];
}

/* Inodes count as the obstacle once they leave a tenth of the disk, or about the segments that a log keeps free. */
static enum log_obstacle obstacle_of(struct disk_usage usage, uint64_t segment_bytes, bool refuses)
{
    enum { FEW_DIVISOR = 10, FEW_SEGMENTS = 8 };
    uint64_t usable = raft__usable_bytes(usage.avail, usage.inodes, segment_bytes);
    uint64_t few = max_u64(usage.total / FEW_DIVISOR, FEW_SEGMENTS * segment_bytes);
    if (usable < usage.avail && usable <= few) return LOG_OBSTACLE_INODES;
    return refuses && usable >= 2 * segment_bytes ? LOG_OBSTACLE_REFUSAL : LOG_OBSTACLE_NONE;
}

/* A disk that does not report its space has a size of 0. */
static struct disk_usage measure_data(const struct log *log)
{
    struct disk_usage usage;
    return raft__data_measure(log, &usage) ? (struct disk_usage){.inodes = UINT64_MAX} : usage;
}

/* The logs that share a disk are assumed to have equally many copies. */
static uint64_t with_copies_free(const struct log *log, uint64_t total, uint64_t avail)
{
    return min_u64(total, avail + raft__hot_spare_bytes(raft__hot(log)) * max_u64(log->cfg.sharers, 1));
}

static enum log_obstacle data_obstacle(const struct log *log, struct disk_usage usage)
{
    return obstacle_of(usage, log->cfg.segment_bytes, log->denied || log->lane.stalled);
}

static enum log_obstacle store_obstacle(const struct store_dir *d)
{
    if (!takes_data(d)) return LOG_OBSTACLE_NONE;
    return obstacle_of((struct disk_usage){d->probe.total, d->probe.avail, d->probe.inodes, 0}, segment_size(d),
                       d->full_ticks);
}

static void find_obstacle(const struct log *log, struct disk_usage data, struct log_space *out)
{
    uint32_t number = 0;
    out->obstacle = data_obstacle(log, data);
    for (const struct store_dir *d = first_dir(log); d < end_dir(log) && !out->obstacle; d++) {
        if (d->removed) continue;
        number++;
        out->obstacle = store_obstacle(d);
    }
    out->obstacle_disk = out->obstacle ? number : 0;
}

void log_space(struct log *log, struct log_space *out)
{
    const struct disk_usage data = measure_data(log);
    if (data.total && raft__usable_bytes(data.avail, data.inodes, log->cfg.segment_bytes) < log->room)
        raft__space_check(log); /* The disk has filled since the last check. */
    log_room(log);
    *out = (struct log_space){.log_room = raft__room_without_copies(log), .store_free = raft__stores_free_bytes(log)};
    out->degraded = lacks_store(log);
    out->data_total = data.total;
    out->data_avail = raft__usable_bytes(data.avail, data.inodes, log->cfg.segment_bytes);
    out->exhausted = log->denied || (data.total && raft__lacks_segment(log, out->data_avail));
    out->state_limit = raft__reserve_state_limit(log, out->exhausted);
    out->data_avail = with_copies_free(log, data.total, out->data_avail);
    find_obstacle(log, data, out);
    out->total = out->data_total;
    out->avail = out->data_avail;
    out->avail -= min_u64(out->avail, raft__data_kept_free(log));
    out->total += raft__stores_size(log);
    out->avail += out->store_free;
    uint64_t used = (out->total - min_u64(out->total, out->avail)) / max_u64(log->cfg.sharers, 1);
    out->foreign = used - min_u64(used, log->file_bytes + raft__reserve_bytes(log) + raft__stores_used(log));
}

static uint64_t own_share(const struct log *log, uint64_t bytes) { return bytes / max_u64(log->cfg.sharers, 1); }

void raft__usual_use_begin(struct log *log)
{
    struct log_space space;
    log_space(log, &space);
    log->meta.usual = log->meta.wear.usual = (struct log_usual_use){space.foreign, own_share(log, space.total), 0};
}

static bool has_ample_space(const struct log *log, const struct log_space *space)
{
    enum { AMPLE_DIVISOR = 5 };
    return space->log_room && space->avail >= space->total / AMPLE_DIVISOR &&
           space->store_free >= raft__stores_size(log) / AMPLE_DIVISOR;
}

/* A store that is only late or absent must not count as a new disk when it returns. */
uint64_t log_watch_disks(struct log *log, const struct log_space *space)
{
    struct meta *m = &log->meta;
    raft__damage_record(log);
    if (space->degraded || !space->total || raft__stores_starting(log)) return m->usual.foreign;
    m->usual =
        raft__usual_use_next(m->usual, space->foreign, own_share(log, space->total), has_ample_space(log, space));
    if (raft__usual_use_differs(m->usual, m->wear.usual)) {
        m->wear.usual = m->usual;
        m->want = true;
        raft__log_wake(log);
    }
    return m->usual.foreign;
}

static bool has_only_damage(const struct store_dir *d)
{
    for (uint32_t i = 0; i < d->log->nseg; i++) {
        const struct seg *s = d->log->seg[i];
        if (s && s->store == d->store && (!s->rot_index || !list_empty(&s->move) || s == victim(d->log))) return false;
    }
    return d->store->nsegs > 0;
}

/* A store that waits for its node to join is not attached, but `join` has to know its space. */
static struct log_disk describe_waiting(const struct store_dir *d, struct log_disk disk)
{
    disk.size = d->probe.total;
    disk.free = d->probe.avail;
    disk.used = d->listed_bytes;
    return disk;
}

static const char *obstacle_note(enum log_obstacle obstacle)
{
    static const char *const notes[] = {
        [LOG_OBSTACLE_NONE] = "",
        [LOG_OBSTACLE_INODES] = "its filesystem has too few free inodes; see `df -i`",
        [LOG_OBSTACLE_REFUSAL] = "its filesystem refuses writes although it has free space, as under a quota"};
    return notes[obstacle];
}

static struct log_disk describe(const struct store_dir *d)
{
    struct log_disk disk = {
        .path = d->path, .note = d->note, .advice = d->advice, .state = d->problem, .errors = d->errors};
    const struct store *known = d->store ? d->store : raft__store_absent_from(d->log, d->path);
    if (known && known->errors.since) disk.errors = known->errors;
    if (!d->store) {
        if (disk.state == LOG_DISK_SCANNING) return describe_waiting(d, disk);
        if (disk.state == LOG_DISK_OK) disk.state = LOG_DISK_SCANNING;
        return disk;
    }
    disk.size = d->probe.total;
    disk.free = d->probe.avail;
    disk.used = d->store->bytes;
    if ((d->has_retire || d->failed) && !d->dead && has_only_damage(d)) {
        disk.note = "only data that cannot be read is left on it; run `quorumfs scrub --list-damaged`";
        disk.advice = (struct disk_advice){.step = DISK_STEP_REVIEW_DAMAGE};
    }
    if (disk.state != LOG_DISK_OK) return disk;
    if (d->has_retire) {
        disk.state = LOG_DISK_RETIRING;
        if (raft__drain_lacks_room(d->log)) {
            disk.note = "no other disk has room for its data; run `quorumfs disk add DIR`, or delete files";
            disk.advice = (struct disk_advice){0};
        }
    } else if (d->nqueued || !raft__store_writable(d->log, d->store)) {
        disk.state = LOG_DISK_SCANNING;
    } else if (!disk.note[0]) {
        disk.note = obstacle_note(store_obstacle(d));
    }
    return disk;
}

uint32_t log_disks(struct log *log, const struct log_disk **out)
{
    struct stores *all = &log->stores;
    const char *path = log->cfg.stores.data_path;
    if (!all->report) all->report = xcalloc(1 + LOG_STORES_MAX + STORES_KNOWN_MAX, sizeof *all->report);
    struct log_disk *disk = all->report;
    raft__damage_record(log);
    const struct disk_usage data = measure_data(log);
    *disk = (struct log_disk){.path = path ? path : "-",
                              .note = obstacle_note(data_obstacle(log, data)),
                              .size = data.total,
                              .free = with_copies_free(log, data.total, data.avail),
                              .used = log->file_bytes + raft__reserve_bytes(log),
                              .errors = log->meta.wear.errors};
    list_for_each(l, &log->images) disk->used += container_of(l, struct image, link)->pages * PAGE_BYTES;
    for (const struct store_dir *d = first_dir(log); d < end_dir(log); d++)
        if (!d->removed) *++disk = describe(d);
    for (uint32_t i = 0; i < all->nknown; i++) {
        const struct store *store = all->known[i];
        if (store->dir || store->retired || raft__store_dir_at(log, store->path)) continue;
        *++disk = (struct log_disk){
            .path = store->path, .note = STORE_NOT_GIVEN, .advice.step = DISK_STEP_ADD, .state = LOG_DISK_MISSING};
    }
    *out = all->report;
    return (uint32_t)(disk - all->report) + 1;
}
