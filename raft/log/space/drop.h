/* drop.h - the log's support for bands: it deletes file data that is still live on other members. */
#ifndef QFS_RAFT_LOG_SPACE_DROP_H
#define QFS_RAFT_LOG_SPACE_DROP_H

#include "raft/log/damage/verify.h"

/* Deletes the stored bytes of the entries from `first` to `last`, which precede log_first(), and keeps their live
 * counts. It visits at most `*budget` entries, subtracts them, and returns the index at which to continue. */
uint64_t log_drop(struct log *log, uint64_t first, uint64_t last, uint32_t *budget);

/* Returns whether live data of one of these entries is stored here. It visits a bounded number of entries. */
bool log_stores_some(struct log *log, uint64_t first, uint64_t last);

/* Skips a bounded number of these entries that have no such data, and returns the next index. */
uint64_t log_skip_unstored(struct log *log, uint64_t first, uint64_t last);

/* ---- faulty stores, from which a drop frees no space ---- */

/* Returns whether some of the entry is on a store that has failed or is away. */
bool log_on_faulty_store(const struct log *log, uint64_t index);
/* Returns the index up to which no stored entry differs from `first` in that respect. `budget` is as for log_drop(). */
uint64_t log_last_alike(const struct log *log, uint64_t first, uint64_t last, uint32_t *budget);
/* For some seconds, compaction moves no data from a failed store to other disks, where a shortage could cost it. */
void log_leave_on_faulty_stores(struct log *log);

/* ---- columns; these functions concern one entry before log_first() ---- */

/* Returns the bytes that are stored, including parity, and sets `live` to the entry's live count. */
uint64_t log_stored_bytes(const struct log *log, uint64_t index, uint64_t *live);

/* The stored bytes that a lister does not name. */
struct log_excess {
    uint64_t live, dead;
};
struct log_excess log_excess(struct log *log, uint64_t index, struct log_lister lister);

/* Returns whether compaction is copying the entry. Bytes that are dropped meanwhile may then come back. */
bool log_is_moving(const struct log *log, uint64_t index);
void log_drop_dead(struct log *log, uint64_t index);
void log_drop_unlisted(struct log *log, uint64_t index, struct log_lister lister);

/* ---- space and durability ---- */

/* This becomes true before a refill stops for lack of space, and before writes have to wait. */
bool log_is_short(struct log *log);

/* Makes the log tight for a few seconds, so that it compacts all that it can. Returns whether that may free space. */
bool log_make_room(struct log *log);

/* Returns the part of log_capacity() that log_store() does not use, because a store is faulty. */
uint64_t log_closed_to_moves(const struct log *log);

/* The state of log_commit_recorded(). It starts zeroed. */
struct log_commit_record {
    uint64_t index;            /* `meta` has at least this commit index */
    uint64_t asked, after_seq; /* and will have that one, from the write after this */
};

/* Returns whether a restart would know that the entries up to `index` are durable and committed. If it would not, the
 * log starts to record what it knows. */
bool log_commit_recorded(struct log *log, struct log_commit_record *record, uint64_t index);

/* While this is on, the log keeps the data that the state machine releases, also across a restart. */
void log_retain_dead(struct log *log, bool on);

#endif
