/* hot.h (public) - the SSD cache: disposable copies, in the data directory, of the pages of slower stores that small
 * reads need.
 *
 * A page is copied when it is written to a store with data that hot_hints.h selects, when a small read fetches it or a
 * neighbor from a store, and when compaction moves data that has a copy. Reads try the copies. The checks
 * of verify.h read the store instead, and delete copies that differ. A copy never counts as stored data, and its space
 * counts as free. hot_files.h describes the files, and hot_eras.h what ties them to the data. */
#ifndef QFS_RAFT_LOG_HOT_HOT_H
#define QFS_RAFT_LOG_HOT_HOT_H

#include "base/base.h"

#define LOG_HOT_UNLIMITED UINT64_MAX

struct log;

/* Blocks. To be called between log_open() and the loop's first turn. `dir` is a cache directory (base/doors.h), which
 * must be closed before the log. A limit of 0 deletes all copies. */
void log_hot_start(struct log *log, struct disk *dir, uint64_t limit);

struct log_file_range {
    uint64_t file, off, len;
};

struct log_file_write {
    uint64_t index; /* These three are the stored bytes. */
    uint32_t off, len;
    struct log_file_range range;
    uint64_t file_size; /* afterwards */
    bool rewrites;      /* It gives unchanged data a new address. */
    bool fills;         /* The range held no data before. */
};

/* To be called in the order of the log. */
void log_hot_note_write(struct log *log, const struct log_file_write *write);
/* Returns the value for log_read.small. The file is 0 for a query that is no read of one file. */
bool log_hot_note_read(struct log *log, struct log_file_range range);

struct log_hot_stats {
    uint64_t bytes, written_bytes;
    uint64_t hits;   /* reads that copies have served */
    uint64_t misses; /* small reads that a slower store has served */
};
struct log_hot_stats log_hot_stats(const struct log *log);

#endif
