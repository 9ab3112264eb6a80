/* rescue.h (public) - lets log_open() do without the parts of a data directory that a node would get from its peers.
 *
 *   damaged or missing     what takes its place
 *   ---------------------  --------------------------------------------------------------------
 *   a page of the log      the rest of its batch, or a later copy of the batch's skeleton (patch.h)
 *   `meta`                 the headers of the segments; the node is fenced
 *   the checkpoint         the previous one, if its file has not been reused yet
 *   entries of the log     those that another member has after its own damage */
#ifndef QFS_RAFT_LOG_DAMAGE_RESCUE_H
#define QFS_RAFT_LOG_DAMAGE_RESCUE_H

#include "raft/log/log.h"

struct log_rescue {
    /* The log will never be continued. It may then end before its damaged checkpoint, and a store needs no marker. */
    bool only_reads;
    uint64_t cluster; /* from log_salvage_cluster(), if `meta` cannot be read */

    /* log_open() sets the remaining fields. */
    bool lacks_meta;
    bool has_older_checkpoint;
    bool needs_recovery; /* A node would not patch some batch until `recover` has taken it over. */
    uint64_t patched;    /* the last entry of a patched batch, or 0 */
    uint64_t reached;    /* If damage has cut the log short, it had at least this entry. Otherwise 0. */
    uint8_t command[32]; /* the start of the newest command after the damage, or zeros */
};

/* Searches the segments of damaged members of the log's cluster for the entries that follow its last one, appends them
 * and updates *raft. It blocks, and keeps those entries in memory, so it takes at most LOG_EXTEND_MAX bytes of them. */
#define LOG_EXTEND_MAX (1024ULL * MIB)
void log_extend(struct log *log, struct disk *const *disks, size_t count, struct raft_recovered *raft);
/* Reports each intact entry above an index, with the term of its predecessor, or with its own if that is unknown.
 * It stops when `emit` returns an error. The data is borrowed. */
typedef int raft__entry_fn(void *ctx, const struct log_entry *entry, uint64_t previous_term);
void raft__salvage_entries(struct disk *disk, uint64_t above, raft__entry_fn *emit, void *ctx);

/* Frees the memory of an entry that log_fetch() has read. */
void log_uncache(struct log *log, uint64_t index);
/* Returns whether a --store of this path has been recognized as one of the log's. */
bool log_uses_store(const struct log *log, const char *path);
/* Passes the recorded path of each store that has not been found. */
void log_absent_stores(const struct log *log, void (*each)(void *arg, const char *path), void *arg);

#endif
