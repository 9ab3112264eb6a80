/* traffic.c - counters of the client traffic that a node has served since it started. */
#include "kv/server/cluster/traffic.h"
#include "kv/status.h"

#include <inttypes.h>

void kv__traffic_reply(struct kv__traffic *t, bool change, size_t data_bytes)
{
    *(change ? &t->writes : &t->reads) += 1;
    t->read_bytes += data_bytes;
}

void kv__traffic_commit(struct kv__traffic *t, size_t entry_bytes, uint64_t ns)
{
    uint64_t us = ns / NS_PER_US;
    t->write_bytes += entry_bytes;
    t->commits++;
    t->commit_us += us;
    unsigned i = 0;
    while (i < KV_COMMIT_BUCKETS && us > KV_COMMIT_FIRST_BOUND_US << i) i++;
    if (i < KV_COMMIT_BUCKETS) t->buckets[i]++;
}

void kv__traffic_status(const struct kv__traffic *t, struct buf *out)
{
    STATUS_PUT(out, reads, t->reads);
    STATUS_PUT(out, writes, t->writes);
    STATUS_PUT(out, read_bytes, t->read_bytes);
    STATUS_PUT(out, write_bytes, t->write_bytes);
    STATUS_PUT(out, commits, t->commits);
    STATUS_PUT(out, commit_us_sum, t->commit_us);
    buf_printf(out, "%s", STATUS_KEY(commit_us_buckets));
    uint64_t total = 0;
    for (unsigned i = 0; i < KV_COMMIT_BUCKETS; i++) {
        total += t->buckets[i];
        buf_printf(out, " %" PRIu64 ":%" PRIu64, KV_COMMIT_FIRST_BOUND_US << i, total);
    }
    put_u8(out, '\n');
}
