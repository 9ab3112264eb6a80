/* defrag.h - background defragmentation by the leader.
 *
 * The leader examines the files that have been written to, and all files once per term. It reads one fragmented run at
 * a time and proposes the bytes as a REWRITE, which has no effect if the run has changed since. Contents and attributes
 * stay the same, so leases and watches are not involved. None of the state below is replicated. */
#ifndef QFS_KV_SERVER_DEFRAG_H
#define QFS_KV_SERVER_DEFRAG_H

#include "kv/store/query.h"

struct kv__rewrite {
    bool active;
    struct kv_op op;
    struct kv__result contents;
    struct log_read *reads;
    uint32_t issued, reading; /* pieces */
    int err;
    uint64_t started;
};

struct kv__defrag {
    struct timer timer;
    struct omap *queue;   /* the inode numbers to examine */
    uint64_t queued_last; /* known to be in the queue, or 0 */
    uint64_t queue_from;  /* the position of the current pass over the queue */
    uint64_t scan_from;   /* the position of the scan over all files; 0: none is running */
    bool scan_wanted;
    bool skipped;           /* A run was left alone because a snapshot has it. */
    uint64_t cut_off_among; /* A run was unreachable with these members, as reachable_members() gives them; or 0. */
    struct fs_extent_at at; /* ino 0: between files */
    unsigned ticks;
    uint64_t sampled, settled; /* the applied index at the start of this period, and of the previous one */
    uint64_t activity;         /* a count of entries and queries, as of the last rewrite */
    struct kv__rewrite rewrite;
};

void kv__defrag_init(struct kv_server *s);
void kv__defrag_free(struct kv_server *s);
/* Called when leadership is won or lost. */
void kv__defrag_reset(struct kv_server *s);
void kv__defrag_tick(struct kv_server *s);
/* Called when the proposed REWRITE has been applied or abandoned. */
void kv__defrag_finished(struct kv_server *s);
/* Returns the number of files that wait to be examined. An unfinished scan of all files counts as one. */
uint64_t kv__defrag_pending(const struct kv_server *s);

#endif
