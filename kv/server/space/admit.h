/* admit.h - decides whether a change runs now, waits for space, or is refused. Included by server.h.
 *
 * A change that does not fit waits only for space that is on its way, in this order:
 *
 *   1. write-back credit, which the leader then withdraws.
 *   2. deleted files that mounts have not released yet (orphans.h). This also applies to a volume's quota.
 *   3. dead data that the logs have not reused yet.
 *   4. scheduled snapshots (snapshots.h). After a start, that decision waits for the members' first reports.
 *
 * A waiting change holds up the later changes of its session, but in steps 1, 2 and 4 a mount must be able to delete
 * files and to give up what it holds. A lease holder therefore gets QE_LEASED and sends the change again, and the
 * RELEASE of another mount may overtake. */
#ifndef QFS_KV_SERVER_ADMIT_H
#define QFS_KV_SERVER_ADMIT_H

#include "kv/kv.h"

struct kv_server;
struct kv__conn;

#define KV_REUSE_TICKS 10u /* The logs have this long to reuse freed space. */

/* The state of one connection. */
struct kv__applicant {
    uint64_t retry_at;   /* when its waiting change is to be considered again */
    uint64_t refused_at; /* when a change last waited for mounts in vain, or 0 */
};

enum { KV__ADMIT_WAIT = 1 };
/* Completes the decision of kv__space_admit(), whose result is `refusal`. Returns 0, an error, or KV__ADMIT_WAIT. */
int kv__admit(struct kv__conn *c, uint64_t session, const struct kv_op *op, int refusal);
/* Returns whether the change need not wait for earlier ones of its connection that wait for space. */
bool kv__admit_overtakes(const struct kv__conn *c, const struct kv_op *op);
/* Returns whether a change is waiting for the write-back credit. */
bool kv__admit_wants_credit(const struct kv_server *s);
/* So many bytes of the log have come to life, or have died if the number is negative. */
void kv__admit_note_live(struct kv_server *s, int64_t bytes);
void kv__admit_tick(struct kv_server *s);
void kv__admit_init(struct kv_server *s);
void kv__admit_free(struct kv_server *s);
/* Returns the requests for kept pages (resends.h), for which queries wait too. */
struct kv__resends *kv__admit_resends(const struct kv_server *s);

#endif
