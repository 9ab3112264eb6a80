/* resends.h - has a mount send its kept pages before a call of another client fails on its mark (kv/proto/kept.h).
 *
 * The reply to the mount's KEPT_POLL names the files, and its next poll says that it has tried. All of this is in the
 * leader's memory and only delays calls. Whether they fail follows from the marks. */
#ifndef QFS_KV_SERVER_RESENDS_H
#define QFS_KV_SERVER_RESENDS_H

#include "kv/store/leases/kept.h"

struct kv__resends;

struct kv__resends *kv__resends_new(void);
void kv__resends_free(struct kv__resends *r);
/* Forgets the requests that no call can be waiting for. */
void kv__resends_tick(struct kv__resends *r, uint64_t now);

struct kv__resend_call {
    uint64_t session;
    const struct kv_op *op;
    uint64_t arrived, now;
};
/* Takes note of any call, and returns whether it has to wait. The caller then repeats the question later. */
bool kv__resends_delay(struct kv__resends *r, const struct kv__store *st, struct kv__resend_call call);

enum kv__write_back {
    KV_WRITE_BACK_NEW, /* The mount may not be polling, so the caller has to prompt it. */
    KV_WRITE_BACK_AWAITED,
    KV_WRITE_BACK_OVERDUE,
    KV_WRITE_BACK_DONE,
};
/* Requests KV_KEPT_DIRTY of a mount for a call, or returns the progress of that request. `alive_at` is when the mount
 * last sent anything. */
enum kv__write_back kv__resends_write_back(struct kv__resends *r, uint64_t session, uint64_t alive_at, uint64_t arrived,
                                           uint64_t now);

/* Returns the reply to a KEPT_POLL. Its data is valid until the next one. */
struct kv_reply kv__resends_deliver(struct kv__resends *r, uint64_t session, uint64_t now);

#endif
