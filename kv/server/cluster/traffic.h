/* traffic.h - counters of the client traffic that a node has served since it started. */
#ifndef QFS_KV_TRAFFIC_H
#define QFS_KV_TRAFFIC_H

#include "base/base.h"

/* The upper bounds of the commit time histogram double from 125 us to about 8 s. */
#define KV_COMMIT_BUCKETS        17
#define KV_COMMIT_FIRST_BOUND_US UINT64_C(125)

struct kv__traffic {
    uint64_t reads, writes; /* replies to queries and to changes */
    uint64_t read_bytes;    /* data in those replies */
    uint64_t write_bytes;   /* size of the committed entries */
    uint64_t commits, commit_us;
    uint64_t buckets[KV_COMMIT_BUCKETS]; /* not cumulative */
};

void kv__traffic_reply(struct kv__traffic *t, bool change, size_t data_bytes);
/* Counts a log entry that this node proposed `ns` ago and is applying now. */
void kv__traffic_commit(struct kv__traffic *t, size_t entry_bytes, uint64_t ns);
/* Appends status lines. The value of commit_us_buckets is a list of BOUND:CUMULATIVE_COUNT pairs. */
void kv__traffic_status(const struct kv__traffic *t, struct buf *out);

#endif
