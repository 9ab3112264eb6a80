/* circulation.h (public) - keeps the segments of a log in circulation while its disk has no space for another one.
 *
 * The log then reuses its spares, and a single live byte keeps a segment from becoming a spare again. Compaction
 * therefore collects such bytes in one payload segment. It may take even the last spare for that, because its victim
 * replaces the spare. */
#ifndef QFS_RAFT_LOG_SPACE_CIRCULATION_H
#define QFS_RAFT_LOG_SPACE_CIRCULATION_H

#include "raft/log/log.h"

/* The values of node_report.exhausted besides 0. */
enum log_exhaustion {
    LOG_EXHAUSTED = 1,
    LOG_EXHAUSTED_BUT_COMPACTS, /* It can still keep a few small values. */
};
/* Takes a log for which log_space.exhausted is set. */
enum log_exhaustion log_exhaustion(const struct log *log);

#endif
