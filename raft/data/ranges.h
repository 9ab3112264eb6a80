/* ranges.h - a growing array of payload ranges. */
#ifndef QFS_RAFT_DATA_RANGES_H
#define QFS_RAFT_DATA_RANGES_H

#include "raft/raft.h"

#define FETCH_BYTES_MAX (8u * MIB)

/* A zeroed struct is empty. The owner frees `v`. */
struct ranges {
    struct node_range *v;
    size_t n, cap;
};

void data_ranges_push(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len);
/* Sorts the ranges and joins adjacent ones, up to the size of one fetch. */
void data_ranges_join(struct ranges *rs);
/* Adds to an unordered set, which is joined before it grows. */
void data_ranges_add(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len);
/* Sorts the ranges of one entry, and emits them with the overlapping ones joined. */
void data_ranges_emit(struct ranges *rs, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx);
uint64_t data_ranges_bytes(const struct ranges *rs);

#endif
