/* ranges.h - a growing array of payload ranges. */
#ifndef QFS_RAFT_NODE_RANGES_H
#define QFS_RAFT_NODE_RANGES_H

#include "raft/raft.h"

/* A zeroed struct is empty. The owner frees `v`. */
struct ranges {
    struct node_range *v;
    size_t n, cap;
};

void node__ranges_push(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len);
/* Sorts the ranges and joins adjacent ones, up to the size of one fetch. */
void node__ranges_join(struct ranges *rs);
/* Adds to an unordered set, which is joined before it grows. */
void node__ranges_add(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len);
uint64_t node__ranges_bytes(const struct ranges *rs);

#endif
