/* log_meta.c - the hard state and the node's identity: file `meta`, two slots written in turn, each in two copies.
 *
 * A copy is 512 bytes with a CRC32C at the start of a 4 KiB block of its own, and a write puts both copies of one slot, so
 * the other slot keeps the state before. What the damage of a copy means follows from that:
 * - A sector is written whole or not at all. A power cut during a write therefore leaves each copy old or new, never
 *   unreadable: a write that nobody was told of is never mistaken for damage, and a power cut of all nodes fences none.
 * - One unreadable copy is rot, and its twin still tells the state. It is rewritten.
 * - Both copies of a slot unreadable: the slot may have held the newest acknowledged state, a term or vote beyond what the
 *   other slot tells, and nothing bounds how far. The node keeps the older state and comes up FENCED: it casts no vote
 *   until a leader has brought it up to date.
 * - No readable copy at all beside other files: QE_CORRUPT, the directory is of no use.
 *
 * One run of bad blocks can take the whole file, and no leader would rebuild a sole voter. It therefore keeps two more copies
 * in `meta-twin`, far apart. That file is written or zeroed before each write that changes more than positions and statistics.
 *
 * A slot also tells the newest durable batch, so that a log that ends before it is known to be damaged rather than torn;
 * while the log rests, one write brings it up to date. And up to where entries are known to be committed. */
#include "raft/log/log_priv.h"
#include "raft/log/stores/store_change.h"

#define META_MAGIC 0x54454d51u      /* "QMET" */
#define RAISED_MAX (LEVEL_NEWEST - LEVEL_0_1) /* each level adds one to the format number and keeps the layout */
#define COPY_BYTES 512u
#define SCRUB_OFFSET 88u
#define STORES_OFFSET 200u          /* with stores: the format number that the level alone would give */
#define LINEAGE_OFFSET 208u
#define WEAR_OFFSET (LINEAGE_OFFSET + LINEAGE_BYTES)
#define COPIES META_PAGES           /* slot 0: blocks 0 and 1, slot 1: blocks 2 and 3 */
#define TWIN_PAGES (APART_PAGES + 2)

enum copy_state { COPY_ZERO, COPY_BAD, COPY_GOOD, COPY_VERSION };

struct copy {
    enum copy_state state;
    uint32_t raised;
    bool stores;
    uint64_t seq, cluster, node, dur_seg, dur_seq, committed;
    struct raft_hard hard;
    struct lineage lineage;
};

static void copy_put(uint8_t *p, const struct meta *m, uint64_t seq, uint32_t block, uint64_t committed)
{
    memset(p, 0, PAGE_BYTES);
    store_u32(p, META_MAGIC);
    store_u32(p + 4, LOG_FORMAT + (m->stores ? (uint32_t)max_u64(m->raised, LEVEL_0_4 - LEVEL_0_1) : m->raised));
    if (m->stores) store_u32(p + STORES_OFFSET, LOG_FORMAT + m->raised);
    store_u64(p + 8, seq);
    store_u32(p + 16, block);
    store_u32(p + 20, (uint32_t)m->hard.standing);
    store_u64(p + 24, m->cluster);
    store_u64(p + 32, m->node);
    store_u64(p + 40, m->hard.term);
    store_u64(p + 48, m->hard.vote);
    store_u64(p + 56, m->dur_seg);
    store_u64(p + 64, m->dur_seq);
    store_u64(p + 72, committed);
    store_u64(p + 80, m->hard.hold_ns);
    raft__scrub_put(p + SCRUB_OFFSET, &m->scrub);
    raft__lineage_put(p + LINEAGE_OFFSET, &m->lineage);
    raft__wear_put(p + WEAR_OFFSET, &m->wear);
    store_u32(p + COPY_BYTES - 4, crc32c(0, p, COPY_BYTES - 4));
}

static struct copy copy_get(const uint8_t *p, uint32_t block)
{
    static const uint8_t zero[COPY_BYTES];
    struct copy c = {.state = COPY_BAD};
    if (memcmp(p, zero, COPY_BYTES) == 0) c.state = COPY_ZERO;
    if (load_u32(p) != META_MAGIC || load_u32(p + COPY_BYTES - 4) != crc32c(0, p, COPY_BYTES - 4)) return c;
    c.raised = load_u32(p + 4) - LOG_FORMAT;
    c.stores = c.raised <= RAISED_MAX && load_u32(p + STORES_OFFSET) != 0;
    if (c.stores) c.raised = load_u32(p + STORES_OFFSET) - LOG_FORMAT;
    if (c.raised > RAISED_MAX) {
        c.state = COPY_VERSION;
        return c;
    }
    c.seq = load_u64(p + 8);
    uint32_t standing = load_u32(p + 20);
    if (load_u32(p + 16) != block || block / 2 != (c.seq & 1) || standing > RAFT_VOTER) return c;
    c.hard = (struct raft_hard){load_u64(p + 40), load_u64(p + 48), (enum raft_standing)standing, load_u64(p + 80)};
    c.cluster = load_u64(p + 24);
    c.lineage = raft__lineage_get(p + LINEAGE_OFFSET);
    c.node = load_u64(p + 32);
    c.dur_seg = load_u64(p + 56);
    c.dur_seq = load_u64(p + 64);
    c.committed = load_u64(p + 72);
    if (c.seq >= NUMBER_MAX || c.hard.term >= NUMBER_MAX || c.dur_seg >= NUMBER_MAX || c.dur_seq >= NUMBER_MAX) return c;
    if (c.committed >= NUMBER_MAX || c.hard.hold_ns >= NUMBER_MAX) return c;
    c.state = COPY_GOOD;
    return c;
}

bool raft__meta_intact(const uint8_t *file)
{
    for (uint32_t i = 0; i < COPIES; i++)
        if (copy_get(file + (size_t)i * PAGE_BYTES, i).state != COPY_GOOD) return false;
    return true;
}

bool log_was_in_cluster(struct slice meta, uint64_t cluster_id)
{
    for (uint32_t i = 0; i < meta.n / PAGE_BYTES; i++) {
        struct copy c = copy_get(meta.p + (size_t)i * PAGE_BYTES, i);
        if (c.state == COPY_GOOD && raft__lineage_horizon(&c.lineage, cluster_id)) return true;
    }
    return false;
}

uint64_t log_meta_node(struct slice meta)
{
    for (uint32_t i = 0; i < meta.n / PAGE_BYTES; i++) {
        struct copy c = copy_get(meta.p + (size_t)i * PAGE_BYTES, i);
        if (c.state == COPY_GOOD) return c.node;
    }
    return 0;
}

/* Leaves an intact copy in `page`, if there is one. A torn write may have left the two with different states. */
static struct copy load_twin(struct log *log, uint8_t *page)
{
    struct copy best = {.state = COPY_BAD};
    for (uint64_t block = 0; block < TWIN_PAGES; block += TWIN_PAGES - 1) {
        uint8_t *p = page + PAGE_BYTES;
        int64_t n = disk_load(log->disk, META_TWIN_NAME, block * PAGE_BYTES, p, PAGE_BYTES);
        if (n == -ENOENT) break;
        log->meta.twin.may_be_valid |= n < 0 || (n == PAGE_BYTES && load_u32(p));
        if (n != PAGE_BYTES) continue;
        struct copy c = copy_get(p, load_u32(p + 16));
        if (c.state != COPY_GOOD || (best.state == COPY_GOOD && c.seq < best.seq)) continue;
        memcpy(page, p, PAGE_BYTES);
        best = c;
    }
    return best;
}

int raft__meta_load(struct log *log, bool data_files, bool *lost)
{
    struct meta *m = &log->meta;
    struct copy c[COPIES + 1];
    const struct copy *best = NULL;
    unsigned zeros = 0;
    raft__pages_reserve(&m->mem, COPIES + 2);
    memset(m->mem.p, 0, COPIES * PAGE_BYTES);
    *lost = false;
    for (uint32_t i = 0; i < COPIES; i++) {
        uint8_t *p = m->mem.p + (size_t)i * PAGE_BYTES;
        int64_t n = disk_load(log->disk, META_NAME, (uint64_t)i * PAGE_BYTES, p, PAGE_BYTES);
        if (n < 0 && n != -ENOENT && !raft__is_media_error(n)) return (int)n;
        if (raft__is_media_error(n)) memset(p, 0xff, PAGE_BYTES);     /* cannot be read: damaged */
        c[i] = copy_get(p, i);
        if (c[i].state == COPY_VERSION) return QE_VERSION;
        if (c[i].state == COPY_GOOD && (!best || c[i].seq > best->seq)) best = &c[i];
        zeros += c[i].state == COPY_ZERO;
    }
    c[COPIES] = load_twin(log, m->mem.p + (size_t)COPIES * PAGE_BYTES);
    const struct copy *twin = data_files && c[COPIES].state == COPY_GOOD ? &c[COPIES] : NULL;
    if (!best) best = twin;
    if (!best) return zeros == COPIES && !data_files ? 0 : QE_CORRUPT;
    const struct copy *other = &c[best->seq & 1 ? 0 : 2];
    bool other_good = other[0].state == COPY_GOOD || other[1].state == COPY_GOOD;
    bool other_new = other[0].state == COPY_ZERO && other[1].state == COPY_ZERO && best->seq <= 2;
    *lost = !other_good && !other_new;
    if (*lost && twin) {
        trace_warn(log->trace, "log: the file meta is damaged; using its second copy");
        log->damage.errors.checksum++;
        if (twin->seq > best->seq) best = twin;
        *lost = false;
    }
    for (uint32_t i = 0; i < COPIES; i++)
        if (c[i].state != COPY_GOOD || c[i].seq != c[i ^ 1].seq) m->rewrites = 2; /* a state with one copy only is none yet */
    m->exists = true;
    m->seq = best->seq;
    m->raised = best->raised;
    m->stores = m->stores_saved = best->stores;
    m->hard = best->hard;
    m->cluster = best->cluster;
    m->lineage = best->lineage;
    m->node = best->node;
    m->dur_seg = best->dur_seg;
    m->dur_seq = m->marked_seq = best->dur_seq;
    m->committed = best->committed;
    raft__scrub_get(m->mem.p + (size_t)(best - c) * PAGE_BYTES + SCRUB_OFFSET, &m->scrub);
    m->wear = raft__wear_get(m->mem.p + (size_t)(best - c) * PAGE_BYTES + WEAR_OFFSET);
    m->usual = m->wear.usual;
    return 0;
}

int log_owner(struct disk *disk, uint64_t *node_id)
{
    struct log *log = xcalloc(1, sizeof *log);
    bool lost;
    log->disk = disk;
    int err = raft__meta_load(log, true, &lost);
    if (!err && !log->meta.exists) err = -ENOENT;
    *node_id = log->meta.node;
    raft__pages_free(&log->meta.mem);
    free(log);
    return err;
}

/* ---- writing ---- */

static void meta_written(struct disk_io *io, int64_t result)
{
    struct meta *m = container_of(io, struct meta, io);
    struct log *log = io->arg;
    if (raft__submitted(log)) return;
    if (result != (int64_t)io->n) {
        raft__log_fail(log, result < 0 ? (int)result : -EIO, "writing the node's hard state (meta)");
        return;
    }
    m->busy = false;
    if (!m->exists && log->cfg.stores.n) raft__stores_wake(log);
    m->exists = true;
    m->seq = m->writing_seq;
    if (m->stores_writing && !m->stores_saved) raft__stores_wake(log);
    m->stores_saved = m->stores_writing;
    m->marked_seq = m->dur_seq;
    if (m->rewrites) m->rewrites--;
    raft__log_wake(log);
    raft__gc_wake(log);
    if (!m->told) return;
    struct raft_hard hard = m->writing;
    log->cfg.cb.hard_persisted(log->cfg.cb.arg, &hard);
}

/* Earlier releases would not keep it up to date. */
static bool wants_twin(const struct log *log) { return raft__keeps_apart(log) && log_level(log) >= LEVEL_0_7; }

static void twin_done(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    if (raft__submitted(log)) return;
    if (io->op == DISK_ALLOC) {
        log->meta.twin.allocated = result >= 0;     /* Otherwise the next write tries again. */
        log->meta.want |= result >= 0;
    } else if (result != (int64_t)io->n) {
        raft__log_fail(log, result < 0 ? (int)result : -EIO, "writing the node's hard state (" META_TWIN_NAME ")");
    }
}

/* Submits the twin's next operation, if it needs one. `copy` is about to be written to `meta`, on the same lane. */
static void update_twin(struct log *log, const uint8_t *copy)
{
    struct meta_twin *t = &log->meta.twin;
    bool is_wanted = wants_twin(log);
    if (is_wanted ? t->current : !t->may_be_valid) return;
    t->io = (struct disk_io){.op = DISK_ALLOC, .lane = DISK_LANE_LOG, .durable = true, .name = META_TWIN_NAME,
                             .off = TWIN_PAGES * PAGE_BYTES, .done = twin_done, .arg = log};
    if (t->allocated || t->may_be_valid) {
        raft__pages_reserve(&t->mem, TWIN_PAGES);
        t->io.op = DISK_WRITE;
        t->io.off = 0;
        t->io.n = TWIN_PAGES * PAGE_BYTES;
        t->io.p = memset(t->mem.p, 0, t->io.n);
        if (is_wanted) memcpy(t->mem.p, copy, PAGE_BYTES);
        memcpy(t->mem.p + t->io.n - PAGE_BYTES, t->mem.p, PAGE_BYTES);
        t->current = t->may_be_valid = is_wanted;
    }
    raft__submit(log, &t->io);
}

static void meta_write(struct log *log, uint64_t seq, uint32_t first, uint32_t blocks)
{
    struct meta *m = &log->meta;
    m->dur_seg = log->w.dur_seg;
    m->dur_seq = log->w.dur_seq;
    for (uint32_t i = 0; i < blocks; i++) {
        uint64_t s = blocks == COPIES ? 2 - (first + i) / 2 % 2 : seq;     /* a new file: 2 in slot 0, 1 in slot 1 */
        copy_put(m->mem.p + (size_t)i * PAGE_BYTES, m, s, first + i, raft__sure_on_disk(log));
    }
    if (m->ask || m->rewrites || m->stores != m->stores_saved) m->twin.current = false;
    update_twin(log, m->mem.p);
    m->busy = true;
    m->want = false;
    m->told = m->ask;
    m->ask = false;
    m->writing = m->hard;
    m->stores_writing = m->stores;
    m->writing_seq = seq;
    m->io = (struct disk_io){.op = DISK_WRITE, .lane = DISK_LANE_LOG, .durable = true, .name = META_NAME,
                             .off = (uint64_t)first * PAGE_BYTES, .p = m->mem.p, .n = blocks * PAGE_BYTES,
                             .done = meta_written, .arg = log};
    raft__submit(log, &m->io);
}

static void meta_made(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    if (raft__submitted(log)) return;
    if (result < 0) {
        raft__log_fail(log, (int)result, "creating the node's hard state file (meta)");
        return;
    }
    meta_write(log, 2, 0, COPIES);
}

void raft__meta_turn(struct log *log)
{
    struct meta *m = &log->meta;
    if (m->busy || log->failed) return;
    if (!m->exists) {
        m->busy = true;
        m->io = (struct disk_io){.op = DISK_ALLOC, .lane = DISK_LANE_LOG, .durable = true, .name = META_NAME,
                                 .off = COPIES * PAGE_BYTES, .done = meta_made, .arg = log};
        raft__submit(log, &m->io);
        return;
    }
    if (m->want || m->rewrites) meta_write(log, m->seq + 1, (m->seq + 1) % 2 * 2, 2);
}

void log_set_hard(struct log *log, const struct raft_hard *hard)
{
    log->meta.hard = *hard;
    log->meta.want = log->meta.ask = true;
    raft__log_wake(log);
}

enum format_level log_level(const struct log *log) { return LEVEL_0_1 + log->meta.raised; }

void log_raise_level(struct log *log, enum format_level level)
{
    check(level > log_level(log) && level <= LEVEL_NEWEST);
    log->meta.raised = level - LEVEL_0_1;
    log->meta.twin.current = false;
    log->meta.want = true;
    raft__log_wake(log);
}

void log_set_identity(struct log *log, uint64_t cluster_id)
{
    if (log->meta.cluster == cluster_id) return;
    log->meta.cluster = cluster_id;
    log->meta.twin.current = false;
    if (log->cfg.stores.n) raft__stores_wake(log);
    log->meta.want = true;
    raft__log_wake(log);
}

void log_move_to_cluster(struct log *log, uint64_t cluster_id, uint64_t shared)
{
    check(cluster_id != log->meta.cluster);
    raft__lineage_add(&log->meta.lineage, (struct former_cluster){log->meta.cluster, max_u64(shared, log_sure(log)) + 1});
    log_set_identity(log, cluster_id);
}
