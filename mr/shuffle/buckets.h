/* buckets.h - keeps pairs in memory until they are sorted.
 *
 * Once there are many, the first ones serve as a sample that divides the order into ranges. Each pair is appended to
 * the bucket of its range, and the buckets are sorted one at a time, so the sort stays in the processor's cache and
 * needs entries for only one of them. A bad sample costs time alone. Equal keys share a bucket, and keep their order.
 *
 * The row sort-csv of `bench/run tables` takes about 1.3 times the processor time without it. */
#ifndef QFS_MR_SHUFFLE_BUCKETS_H
#define QFS_MR_SHUFFLE_BUCKETS_H

#include "mr/shuffle/sort.h"

struct mr_buckets;

/* Without `divides`, all pairs stay in one bucket. */
struct mr_buckets *mr__buckets_new(bool divides);
void mr__buckets_free(struct mr_buckets *b);

void mr__buckets_add(struct mr_buckets *b, uint32_t part, struct slice key, struct slice value);
/* Returns the memory that the pairs need, with entries for all of them. */
uint64_t mr__buckets_bytes(const struct mr_buckets *b);

/* The entries of one bucket, in the order of their emission. */
struct mr_bucket {
    struct sort_entry *entries;
    size_t count;
    size_t shared; /* as in mr__sort() */
};

/* Takes the next bucket that has pairs, or returns false. Its entries are valid until the next call, and its records as
 * long as `b`. No pair may be added afterwards. */
bool mr__buckets_next(struct mr_buckets *b, struct mr_bucket *out);

#endif
