/* store_list.c - the formats that identify stores: the file `stores` in the data directory, and each store's marker.
 *
 * The file has two copies, which are written in place one after the other. It therefore survives a torn write or a bad
 * block, and needs no space on a full disk. If both copies are lost, the markers restore it. */
#include <stdio.h>

#include "raft/log/log_priv.h"

#define LIST_NAME    "stores"
#define LIST_MAGIC   0x4c545351u /* "QSTL" */
#define MARKER_MAGIC 0x4d545351u /* "QSTM" */
#define FORMAT       1u
#define COPY_BYTES   (16u * KIB)
#define MARKER_BYTES 44u
#define LINEAGE_AT   48u
#define LINEAGE_END  (LINEAGE_AT + LINEAGE_BYTES)
#define TOKEN_AT     (LINEAGE_END + 4u) /* It needs no CRC, because a wrong one only costs the SSD cache. */
#define HISTORY_AT   (TOKEN_AT + 8u)
#define HISTORY_END  (HISTORY_AT + HISTORY_MAX * HISTORY_ROW_BYTES)

enum {
    FLAG_ADOPTED = 1,
    FLAG_RETIRED = 2,
    FLAG_WORN = 4,
    FLAG_TOLD_TO_RETIRE = 8,
    FLAG_EXPENDABLE = 16,
    FLAG_OWN_HORIZON = 32,
};

/* ---- markers ---- */

void raft__store_marker_put(uint8_t *pages, const struct store_marker *m)
{
    memset(pages, 0, PAGE_BYTES);
    store_u32(pages, MARKER_MAGIC);
    store_u32(pages + 4, FORMAT);
    store_u64(pages + 8, m->id);
    store_u64(pages + 16, m->generation);
    store_u64(pages + 24, m->cluster);
    store_u64(pages + 32, m->node);
    store_u32(pages + 40, m->number);
    store_u32(pages + MARKER_BYTES, crc32c(0, pages, MARKER_BYTES));
    raft__lineage_put(pages + LINEAGE_AT, &m->lineage);
    store_u32(pages + LINEAGE_END, crc32c(0, pages + LINEAGE_AT, LINEAGE_BYTES));
    store_u64(pages + TOKEN_AT, m->token);
    raft__history_put(&m->history, HISTORY_MAX, pages + HISTORY_AT);
    store_u32(pages + HISTORY_END, crc32c(0, pages + HISTORY_AT, HISTORY_END - HISTORY_AT));
    memcpy(pages + PAGE_BYTES, pages, PAGE_BYTES);
}

/* Release 0.4.0 writes zeros in place of the lineage and its CRC. */
static bool has_intact_lineage(const uint8_t *p)
{
    static const uint8_t none[LINEAGE_BYTES + 4];
    if (memcmp(p + LINEAGE_AT, none, sizeof none) == 0) return true;
    return load_u32(p + LINEAGE_END) == crc32c(0, p + LINEAGE_AT, LINEAGE_BYTES) &&
           raft__lineage_get(p + LINEAGE_AT).former[0].id < NUMBER_MAX / 2;
}

int raft__store_marker_get(const uint8_t *pages, uint64_t bytes, struct store_marker *m)
{
    for (const uint8_t *p = pages; p + PAGE_BYTES <= pages + bytes; p += PAGE_BYTES) {
        if (load_u32(p) != MARKER_MAGIC || load_u32(p + MARKER_BYTES) != crc32c(0, p, MARKER_BYTES)) continue;
        if (load_u32(p + 4) != FORMAT) return QE_VERSION;
        if (!has_intact_lineage(p)) continue;
        *m = (struct store_marker){.id = load_u64(p + 8),
                                   .generation = load_u64(p + 16),
                                   .cluster = load_u64(p + 24),
                                   .node = load_u64(p + 32),
                                   .number = load_u32(p + 40),
                                   .lineage = raft__lineage_get(p + LINEAGE_AT),
                                   .token = load_u64(p + TOKEN_AT)};
        const struct slice history = slice_of(p + HISTORY_AT, HISTORY_END - HISTORY_AT);
        if (load_u32(p + HISTORY_END) == crc32c(0, history.p, history.n)) m->history = raft__history_get(history);
        if (m->number && m->number <= STORE_NUMBER_MAX && m->generation < NUMBER_MAX) return 0;
    }
    return -ENOENT;
}

/* ---- reading the list ---- */

static bool get_store(struct reader *r, struct store *store)
{
    *store = (struct store){.id = get_u64(r)};
    store->generation = get_u64(r);
    store->since = get_u64(r);
    store->horizon = get_u64(r);
    store->number = get_u16(r);
    uint8_t flags = get_u8(r);
    struct slice path = get_slice16(r);
    if (r->bad || !store->number || store->since >= NUMBER_MAX / 2 || !path.n || path.n >= LOG_STORE_PATH_MAX)
        return false;
    store->adopted = flags & FLAG_ADOPTED;
    store->retired = flags & FLAG_RETIRED;
    store->told_to_retire = flags & FLAG_TOLD_TO_RETIRE;
    store->expendable = flags & FLAG_EXPENDABLE;
    store->has_own_horizon = flags & FLAG_OWN_HORIZON;
    store->worn = store->was_worn = flags & FLAG_WORN;
    memcpy(store->path, path.p, path.n);
    return true;
}

/* Returns a reader behind the magic number and format of the first valid copy, which is never the older one. */
static bool read_list(struct disk *disk, uint8_t *copy, struct reader *r)
{
    for (uint64_t off = 0; off <= COPY_BYTES; off += COPY_BYTES) {
        if (disk_load(disk, LIST_NAME, off, copy, COPY_BYTES) != COPY_BYTES) continue;
        if (load_u32(copy + COPY_BYTES - 4) != crc32c(0, copy, COPY_BYTES - 4)) continue;
        *r = reader_of(slice_of(copy, COPY_BYTES - 4));
        if (get_u32(r) == LIST_MAGIC && get_u32(r) == FORMAT) return true;
    }
    return false;
}

void raft__store_list_load(struct log *log)
{
    struct store_list *list = &log->stores.list;
    struct reader r;
    struct store store;
    if (!log->meta.stores) return;
    list->allocated = true;
    raft__pages_reserve(&list->mem, COPY_BYTES / PAGE_BYTES);
    if (!read_list(log->disk, list->mem.p, &r)) {
        trace_warn(log->trace, "log: the list of stores cannot be read; the stores that are present will be scanned");
        return;
    }
    list->cluster = get_u64(&r);
    for (uint32_t n = get_u32(&r); n && log->stores.nknown < STORES_KNOWN_MAX && get_store(&r, &store); n--)
        *raft__store_add(log) = store;
    for (uint32_t i = 0; i < log->stores.nknown && reader_left(&r) >= WEAR_ERRORS_BYTES && !r.bad; i++)
        log->stores.known[i]->errors = raft__errors_get(get_bytes(&r, WEAR_ERRORS_BYTES).p);
    for (uint32_t i = 0; i < log->stores.nknown; i++) {
        log->stores.known[i]->token = get_u64(&r);
        log->stores.known[i]->salt = get_u64(&r);
    }
    const size_t history_bytes = (size_t)get_u8(&r) * HISTORY_ROW_BYTES;
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        log->stores.known[i]->history = raft__history_get(get_bytes(&r, history_bytes));
    raft__eras_get(&log->stores.hot->eras, &r);
}

void log_store_paths(struct disk *data, void (*each)(void *arg, const char *path), void *arg)
{
    uint8_t *copy = xmalloc(COPY_BYTES);
    struct reader r;
    struct store store;
    if (read_list(data, copy, &r)) {
        get_u64(&r);
        for (uint32_t n = get_u32(&r); n && get_store(&r, &store); n--)
            if (!store.retired) each(arg, store.path);
    }
    free(copy);
}

/* ---- writing it ---- */

/* They leave at least half of the remaining room to the eras. */
static void put_histories(const struct stores *all, uint32_t count, struct buf *b)
{
    const size_t room = (COPY_BYTES - 4 - b->n) / 2;
    const uint32_t rows = count ? (uint32_t)min_u64(HISTORY_MAX, room / count / HISTORY_ROW_BYTES) : 0;
    put_u8(b, (uint8_t)rows);
    for (uint32_t i = 0; i < all->nknown; i++)
        if (all->known[i]->generation)
            raft__history_put(&all->known[i]->history, rows, buf_extend(b, (size_t)rows * HISTORY_ROW_BYTES));
}

static void encode(const struct stores *all, uint8_t *copy)
{
    struct buf b = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->nknown; i++) count += all->known[i]->generation > 0;
    put_u32(&b, LIST_MAGIC);
    put_u32(&b, FORMAT);
    put_u64(&b, all->list.cluster);
    put_u32(&b, count);
    for (uint32_t i = 0; i < all->nknown; i++) {
        const struct store *store = all->known[i];
        if (store->generation == 0) continue; /* It has no marker yet. */
        put_u64(&b, store->id);
        put_u64(&b, store->generation);
        put_u64(&b, store->since);
        put_u64(&b, store->horizon);
        put_u16(&b, (uint16_t)store->number);
        put_u8(&b,
               (uint8_t)((store->adopted ? FLAG_ADOPTED : 0) | (store->retired ? FLAG_RETIRED : 0) |
                         (store->worn ? FLAG_WORN : 0) | (store->told_to_retire ? FLAG_TOLD_TO_RETIRE : 0) |
                         (store->expendable ? FLAG_EXPENDABLE : 0) | (store->has_own_horizon ? FLAG_OWN_HORIZON : 0)));
        put_slice16(&b, slice_str(store->path));
    }
    for (uint32_t i = 0; i < all->nknown; i++)
        if (all->known[i]->generation) raft__errors_put(buf_extend(&b, WEAR_ERRORS_BYTES), &all->known[i]->errors);
    for (uint32_t i = 0; i < all->nknown; i++) {
        if (!all->known[i]->generation) continue;
        put_u64(&b, all->known[i]->token);
        put_u64(&b, all->known[i]->salt);
    }
    put_histories(all, count, &b);
    raft__eras_put(&all->hot->eras, COPY_BYTES - 4 - b.n, &b);
    check(b.n <= COPY_BYTES - 4);
    memset(copy, 0, COPY_BYTES);
    memcpy(copy, b.p, b.n);
    store_u32(copy + COPY_BYTES - 4, crc32c(0, copy, COPY_BYTES - 4));
    buf_free(&b);
}

static void step_done(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    struct store_list *list = &log->stores.list;
    if (raft__submitted(log)) return;
    if (result == -ENOSPC) { /* The next tick tries again. */
        if (!list->warned) trace_warn(log->trace, "log: no space to record the stores; free 32 KiB on the data disk");
        list->warned = true;
        list->busy = false;
    } else if (result != (int64_t)io->n) {
        raft__log_fail(log, result < 0 ? (int)result : -EIO, "writing the list of stores");
    } else if (list->writing != list->saved && (io->op == DISK_ALLOC || io->off == 0)) {
        io->off = io->op == DISK_ALLOC ? 0 : COPY_BYTES;
        io->op = DISK_WRITE;
        io->n = COPY_BYTES;
        raft__submit(log, io);
    } else {
        list->allocated = true;
        list->saved = list->writing;
        list->busy = list->warned = false;
        raft__space_check(log);
        raft__log_wake(log);
        raft__stores_wake(log);
    }
}

/* No store takes data until it is listed, so the file is allocated before the log can fill the data disk. */
void raft__store_list_turn(struct log *log)
{
    struct store_list *list = &log->stores.list;
    bool dirty = list->saved != list->version;
    bool reserves = !list->allocated && log->cfg.stores.n && log->meta.exists;
    if (list->busy || !(dirty || reserves)) return;
    if (dirty && !log->meta.stores_saved) { /* Older releases must refuse the directory before any data leaves it. */
        log->meta.want |= !log->meta.stores;
        log->meta.stores = true;
        raft__log_wake(log);
        return;
    }
    raft__pages_reserve(&list->mem, COPY_BYTES / PAGE_BYTES);
    encode(&log->stores, list->mem.p);
    list->busy = true;
    list->writing = list->version;
    list->io = (struct disk_io){.op = DISK_ALLOC,
                                .lane = DISK_LANE_BULK,
                                .durable = true,
                                .name = LIST_NAME,
                                .off = 2 * (uint64_t)COPY_BYTES,
                                .p = list->mem.p,
                                .done = step_done,
                                .arg = log};
    raft__submit(log, &list->io);
}

void raft__store_tell_to_retire(struct log *log, struct store *store, bool retire)
{
    if (store->told_to_retire != retire) raft__store_list_change(log, NULL);
    store->told_to_retire = retire;
}

void raft__store_set_expendable(struct log *log, struct store *store, bool expendable)
{
    if (store->expendable != expendable) raft__store_list_change(log, store);
    store->expendable = expendable;
}

void raft__store_list_change(struct log *log, struct store *store)
{
    log->stores.list.version++;
    if (store) store->list_version = log->stores.list.version;
    raft__stores_wake(log);
}
