/* payload.h - reads file data for clients, and repairs the damage that they or compaction meet.
 *
 * A node stores what it fetches only if it keeps the band. Otherwise it forwards the data. */
#ifndef QFS_RAFT_DATA_PAYLOAD_H
#define QFS_RAFT_DATA_PAYLOAD_H

#include "raft/data/data.h"

struct payload_reads {
    struct timer summary, retry;
    bool summarizing, retrying; /* whether each timer is armed */
    uint64_t ranges, bytes;     /* repairs since the last line in the log */
    uint64_t forwarded;         /* bytes since the start */
};

void data__payload_init(struct node_data *nd);
/* Decides again whether a part of a client's read is stored, because a read spans the columns of several members. */
void data__payload_review(const struct node_data *nd, struct repair_request *part);
void data__payload_free(struct node_data *nd);

#endif
