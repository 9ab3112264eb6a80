/* segment_size.h (public) - the size of the log's segments, unless its configuration has another. */
#ifndef QFS_RAFT_LOG_SEGMENT_SIZE_H
#define QFS_RAFT_LOG_SEGMENT_SIZE_H

#define LOG_SEGMENT_DEFAULT (16u * 1024 * 1024)

#endif
