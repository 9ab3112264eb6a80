/* margin.h (public) - the disk space that a log needs beside its file data. */
#ifndef QFS_RAFT_LOG_SPACE_MARGIN_H
#define QFS_RAFT_LOG_SPACE_MARGIN_H

#include <stdint.h>

/* The parts of its data directory that a node withholds while it lacks a store. */
enum {
    LOG_CLOSED_DIVISOR = 2, /* at most; see log_closed_to_moves() */
    LOG_KEPT_DIVISOR = 10,  /* see raft__data_kept_free() */
};

/* A message that asks for more space includes this, so that the node has its data and takes writes afterwards. The
 * fraction is for headers, the ends of segments and data in transit. The segments are the spares and the reserve. */
static inline uint64_t log_space_margin(uint64_t data_bytes, uint64_t segment_bytes)
{
    enum { DATA_DIVISOR = 8, SEGMENTS = 12 };
    return data_bytes / DATA_DIVISOR + SEGMENTS * segment_bytes;
}

#endif
