/* offline.h (public) - reads the tree of a node that is not running. kv/proto/recovery.h builds that state. */
#ifndef QFS_KV_OFFLINE_H
#define QFS_KV_OFFLINE_H

#include "kv/kv.h"

struct kv_offline_answer {
    struct kv_reply reply;
    struct buf data; /* that of the reply, with gaps for the bytes that are in the log */
    struct log_read
        *reads; /* The caller may run these, which have no callback yet, and sets `n` of each success to 0. */
    uint32_t nreads;
    struct kv__result *gaps;
};

/* Answers a query of a backup, and reuses out->data. A scan or read of any session refers to the current tree. */
void kv_offline_query(const struct kv_offline *state, const struct kv_op *op, struct kv_offline_answer *out);
/* Must follow each query. It fills the gaps, and calls `read` for what is still missing. If that fails, the status
 * becomes -EIO. Afterwards the answer owns only its data. */
void kv_offline_finish(struct kv_offline_answer *answer, fs_expand_fn *expand,
                       int (*read)(void *ctx, struct node_range range, uint8_t *out), void *ctx);
/* Appends a struct fs_snapshot for each named snapshot of the cluster, oldest first. Those of the volume that has the
 * key follow. Their names borrow from the state. */
void kv_offline_snapshots(const struct kv_offline *state, struct slice key, struct buf *out);
/* Takes a snapshot of a volume; see kv/proto/volume_snapshots.h. */
bool kv_offline_has_rival(const struct kv_offline *state, const struct fs_snapshot *own);
bool kv_offline_has_snapshots(const struct kv_offline *state);
/* The current tree of a standby may be inconsistent. *latest gets the id of its newest copy, or 0. */
bool kv_offline_is_standby(const struct kv_offline *state, uint32_t *latest);
/* Lists the file data that only snapshots refer to. */
void kv_offline_retained(const struct kv_offline *state, log_range_fn *emit, void *ctx);
/* The leader of a cluster with TLS records the identities that it sees, but did not before LEVEL_0_4. */
bool kv_offline_may_use_tls(const struct kv_offline *state);
bool kv_offline_compression(const struct kv_offline *state);
/* See fs_check(). */
int kv_offline_check(const struct kv_offline *state, struct buf *why);

/* A function for log_config.file_data. */
void kv_command_file_data(struct slice command, thin_omit_fn *omit, void *ctx);
/* Takes the first bytes of a command. Returns its time in nanoseconds since 1970, or 0. */
int64_t kv_command_time(struct slice start);
/* Finds the first band that ends at or after `index`. */
bool kv_offline_band_from(const struct kv_offline *state, uint64_t index, struct band *out);
/* Finds the band that contains a live byte, as its range sees it (band_for_range()). */
bool kv_offline_band_at(const struct kv_offline *state, uint64_t index, uint32_t off, struct band *out);

#endif
