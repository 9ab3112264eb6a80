/* store_match.c - decides what a directory holds, and attaches the store if it is this node's.
 *
 *   marker                                    | result
 *   ------------------------------------------|---------------------------------------------------------------
 *   a known store, of another history         | left alone (store_history.h)
 *   a known store, of the recorded generation | attached; the checkpoint describes it
 *   any other of this node and cluster        | adopted: an older copy, or one of a lost data directory; scanned
 *   of this node before `quorumfs recover`    | as above, but only the entries that both clusters share count
 *   of another node or cluster                | left alone
 *   none, and its disk may be unmounted       | left alone until it is mounted, or the operator consents
 *   none, and the path is new                 | becomes a new store
 *   none, and a store was there               | left alone until the operator creates the file `new` or `retire` */
#include <inttypes.h>
#include <stdio.h>

#include "raft/log/log_priv.h"

#define AFTER_REPLACING "if the disk was replaced or emptied"
#define NOT_OURS        "; correct --store, or move its files aside, since they may be last copies"

static struct store *store_by_id(const struct log *log, uint64_t id)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (log->stores.known[i]->id == id) return log->stores.known[i];
    return NULL;
}

struct store *raft__store_absent_from(const struct log *log, const char *path)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++) {
        struct store *store = log->stores.known[i];
        if (!store->dir && strcmp(store->path, path) == 0) return store;
    }
    return NULL;
}

/* log_open() makes new stores in its second pass, so that their space counts from the start. */
static bool makes_stores(const struct log *log) { return log->stores.adopting && !log->cfg.stores.inspect; }

bool raft__store_may_create(const struct store_dir *d)
{
    return makes_stores(d->log) && !raft__store_absent_from(d->log, d->path);
}

void raft__store_report_absent(struct store_dir *d, int err)
{
    const struct store *store = raft__store_absent_from(d->log, d->path);
    d->probe = (struct disk_probe){0};
    if (err == -ENOENT || err == -ESTALE) d->failed = false;
    if (!store && err == -ENOENT && d->log->stores.opening) return; /* It may be created in a moment. */
    if (store && store->retired)
        raft__store_dir_report(d, LOG_DISK_RETIRED, STORE_RETIRED);
    else if (err == QE_BUSY)
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "another process or another --store uses this directory");
    else if (err == -ESTALE || (store && err == -ENOENT))
        raft__store_dir_advise(d, LOG_DISK_MISSING, DISK_STEP_REPLACE, "mount the disk, or " AFTER_REPLACING,
                               "its files are not there");
    else if (err == -ENOENT)
        raft__store_dir_report(d, LOG_DISK_MISSING, "the directory does not exist; mount its disk, or create it");
    else
        raft__store_dir_advise(d, LOG_DISK_FAILED, DISK_STEP_REPLACE,
                               "check the disk and its owner, or " AFTER_REPLACING, "the directory cannot be read: %s",
                               err_text(err));
}

static uint64_t former_horizon(const struct store_dir *d)
{
    return raft__lineage_horizon(&d->log->meta.lineage, d->marker.cluster);
}

static void attach(struct store_dir *d, struct store *store)
{
    struct log *log = d->log;
    struct store *displaced = raft__store_absent_from(log, d->path);
    if (displaced && displaced != store && store->path[0]) /* They may have changed places. */
        memcpy(displaced->path, store->path, sizeof store->path);
    snprintf(store->path, sizeof store->path, "%s", d->path);
    store->retired = store->swept = false;
    raft__store_set_expendable(log, store, false);
    if (store->has_own_horizon)
        store->horizon = former_horizon(d) ? min_u64(store->horizon, former_horizon(d)) : store->horizon;
    else if (former_horizon(d) || d->marker.cluster == log->meta.cluster)
        store->horizon = former_horizon(d);
    raft__hot_attach(log, store, d->marker.token);
    store->dir = d;
    d->store = store;
    d->valid_from = d->marker.generation;
    d->failed = false;
    if (d->problem != LOG_DISK_HANGING || !store->generation) {
        d->errors = (struct log_disk_errors){0};
        d->earlier_errors = store->errors;
    }
    if (d->note[0]) trace_info(log->trace, "log: store %s: it is in use now", d->path);
    raft__store_dir_report(d, LOG_DISK_OK, "%s", "");
}

static struct store *add_store(struct store_dir *d, uint64_t id, uint32_t number)
{
    if (d->log->stores.nknown == STORES_KNOWN_MAX) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "this node has too many missing stores; give some of them up");
        return NULL;
    }
    struct store *store = raft__store_add(d->log);
    store->id = id;
    store->number = number;
    return store;
}

/* Afterwards, no other copy of the store matches its generation. */
static void adopt(struct store_dir *d, struct store *store)
{
    struct log *log = d->log;
    trace_warn(log->trace, "log: store %s: it is not as this node left it, so all of it is scanned", d->path);
    raft__store_lose_all(log, store);
    store->generation = max_u64(store->generation, d->marker.generation) + 2;
    store->since = log->next_no++;
    store->adopted = true;
    raft__store_list_change(log, store);
    attach(d, store);
}

static void match_unknown(struct store_dir *d, struct store *store)
{
    const struct store_marker *m = &d->marker;
    const struct log *log = d->log;
    if (m->cluster && !log->meta.cluster && m->node == log->meta.node)
        raft__store_dir_report(d, LOG_DISK_SCANNING, "it will be used if this node joins cluster %016" PRIx64,
                               m->cluster);
    else if (m->node != log->meta.node || (m->cluster && m->cluster != log->meta.cluster && !former_horizon(d)))
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "it belongs to node %" PRIu64 " of cluster %016" PRIx64 NOT_OURS,
                               m->node, m->cluster);
    else if (!store && raft__store_of(log, (uint64_t)m->number << STORE_NUMBER_SHIFT))
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "another store of this node has the same number" NOT_OURS);
    else if (log->stores.adopting && (store || (store = add_store(d, m->id, m->number))))
        adopt(d, store);
}

static void match_marked(struct store_dir *d)
{
    struct store *store = store_by_id(d->log, d->marker.id);
    if (store && store->dir) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "it is a copy of the store in %s" NOT_OURS, store->path);
    } else if (store && store->retired && d->has_retire) {
        raft__store_dir_report(d, LOG_DISK_RETIRED, STORE_RETIRED);
    } else if (store && raft__history_has_forked(&store->history, &d->marker.history)) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN,
                               "it has run with another copy of the data directory; restore both from the same "
                               "backup, or move its files aside, since they may be last copies");
    } else if (store && d->marker.generation - store->generation <= 1) { /* The marker is written first. */
        store->generation = d->marker.generation;
        attach(d, store);
    } else {
        match_unknown(d, store);
    }
}

static void create(struct store_dir *d)
{
    struct log *log = d->log;
    uint64_t id = prng_u64(&log->stores.rng) | 1;
    uint32_t number;
    do number = (uint32_t)prng_between(&log->stores.rng, 1, STORE_NUMBER_MAX);
    while (raft__store_of(log, (uint64_t)number << STORE_NUMBER_SHIFT));
    struct store *store = add_store(d, id, number);
    if (!store) return;
    store->since = log->next_no++;
    trace_info(log->trace, "log: store %s: it is new, with %" PRIu64 " bytes free", d->path, d->probe.avail);
    attach(d, store);
}

/* Returns the store number of the segments in the directory, or 0. It also notes their size. */
static uint32_t inspect_files(struct store_dir *d, bool *is_data_dir)
{
    const struct disk_file *files = (const struct disk_file *)d->files.p;
    uint64_t no = 0;
    *is_data_dir = false;
    d->listed_bytes = 0;
    for (size_t i = 0; i < d->files.n / sizeof *files; i++) {
        no = max_u64(no, raft__store_file_number(files[i].name));
        if (raft__store_file_number(files[i].name)) d->listed_bytes += files[i].size;
        *is_data_dir |= strcmp(files[i].name, META_NAME) == 0;
    }
    return (uint32_t)(no >> STORE_NUMBER_SHIFT);
}

static void match_empty(struct store_dir *d, struct store *former)
{
    bool replaced = d->has_new && !d->probe.doubt;
    if (former && (replaced || d->has_retire || former->generation == 0)) {
        raft__store_forget(d->log, former);
        former = NULL;
    }
    if (d->has_retire)
        raft__store_dir_report(d, LOG_DISK_RETIRED, STORE_RETIRED);
    else if (former && !d->has_new)
        raft__store_report_absent(d, -ENOENT);
    else if (d->probe.doubt)
        raft__store_dir_advise(d, LOG_DISK_MISSING, DISK_STEP_CONSENT,
                               "mount its disk, or to keep file data on this filesystem anyway", "%s", d->probe.doubt);
    else
        create(d);
}

void raft__store_match(struct store_dir *d)
{
    bool is_data_dir;
    struct store *former = raft__store_absent_from(d->log, d->path);
    uint32_t number = inspect_files(d, &is_data_dir);
    struct store *owner = raft__store_of(d->log, (uint64_t)number << STORE_NUMBER_SHIFT);
    bool needs_marker = !d->log->cfg.rescue || !d->log->cfg.rescue->only_reads;
    bool is_former = former && former->number == number;
    if (d->marker_err == 0) {
        match_marked(d);
    } else if (is_data_dir) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "it is the data directory of a node; correct --store");
    } else if (d->marker_err == QE_VERSION) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "a newer release has written it; upgrade this node");
    } else if (!needs_marker && owner && !owner->dir) {
        attach(d, owner);
    } else if (is_former && d->has_new) {
        if (d->log->stores.adopting) adopt(d, former);
    } else if (is_former) {
        raft__store_dir_advise(d, LOG_DISK_FAILED, DISK_STEP_ADD, "to use its data anyway",
                               "its marker cannot be read");
    } else if (number) {
        raft__store_dir_report(d, LOG_DISK_FOREIGN, "it has the data of an unknown store" NOT_OURS);
    } else if (d->marker_err != -ENOENT) {
        raft__store_report_absent(d, d->marker_err);
    } else if (makes_stores(d->log)) {
        match_empty(d, former);
    } else if (former) {
        raft__store_report_absent(d, -ENOENT);
    }
}
