/* grouping.h (public) - remembers which file the recent writes belong to, so that compaction can put each file's data
 * together when it moves to a store. These are only hints: they are not saved, and the oldest give way. */
#ifndef QFS_RAFT_LOG_SPACE_GROUPING_H
#define QFS_RAFT_LOG_SPACE_GROUPING_H

#include "base/base.h"

struct log;
struct node;

/* To be called in the order of the log. */
void log_note_file(struct log *log, uint64_t index, uint32_t off, uint32_t len, uint64_t file);
void node_note_file(struct node *n, uint64_t index, uint32_t off, uint32_t len, uint64_t file);

/* Returns the file of the last noted write that begins at or before this byte, or 0. */
uint64_t raft__file_at(const struct log *log, uint64_t index, uint32_t off);
/* Returns true if the writes of several files alternate in these entries. */
bool raft__files_alternate(const struct log *log, uint64_t first, uint64_t last);

#endif
