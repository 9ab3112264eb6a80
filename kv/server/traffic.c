/* traffic.c - counters of the client traffic that a node has served since it started. */
#include "kv/server/traffic.h"
#include "kv/status_keys.h"

#include <inttypes.h>
#include <stdio.h>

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
    char text[256];
    snprintf(text, sizeof text,
             STATUS_READS " %" PRIu64 "\n" STATUS_WRITES " %" PRIu64 "\n" STATUS_READ_BYTES " %" PRIu64
                          "\n" STATUS_WRITE_BYTES " %" PRIu64 "\n" STATUS_COMMITS " %" PRIu64 "\n" STATUS_COMMIT_US_SUM
                          " %" PRIu64 "\n" STATUS_COMMIT_US_BUCKETS,
             t->reads, t->writes, t->read_bytes, t->write_bytes, t->commits, t->commit_us);
    buf_append(out, text, strlen(text));
    uint64_t total = 0;
    for (unsigned i = 0; i < KV_COMMIT_BUCKETS; i++) {
        total += t->buckets[i];
        snprintf(text, sizeof text, " %" PRIu64 ":%" PRIu64, KV_COMMIT_FIRST_BOUND_US << i, total);
        buf_append(out, text, strlen(text));
    }
    put_u8(out, '\n');
}
