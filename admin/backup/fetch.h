/* fetch.h - reads a queue of file ranges from the pinned snapshot, in order and ahead of the consumer. */
#ifndef QFS_BACKUP_FETCH_H
#define QFS_BACKUP_FETCH_H

#include "admin/backup/cmd.h"

enum { FETCH_WINDOW = 6 };

/* The caller sets cmd and session, and zeroes the rest. */
struct backup__fetch {
    struct backup_cmd *cmd;
    uint64_t session;
    struct buf queue; /* struct kv_file_range */
    size_t requested; /* bytes of the queue */
    struct kv_request window[FETCH_WINDOW];
    uint64_t started, finished; /* counts of requests */
    struct slice ready;
};

/* Queues an array of struct kv_file_range. */
void backup__fetch_add(struct backup__fetch *fetch, struct slice ranges);
/* Returns 0 and the next 1 to `max` queued bytes, which are valid until the next call, or an error. */
int backup__fetch_next(struct backup__fetch *fetch, uint64_t max, struct slice *out);
void backup__fetch_free(struct backup__fetch *fetch);

#endif
