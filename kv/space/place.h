/* place.h - runs the placement policy (place_plan.h) on the leader, and applies its figures to admission and to
 * changes of membership.
 *
 * A round runs every second, and sooner when a band has changed or is due. Its operations are applied before the next
 * round begins. Every node follows which members are silent, so a leader change does not restart their delay. */
#ifndef QFS_KV_SERVER_PLACE_H
#define QFS_KV_SERVER_PLACE_H

#include "kv/kv.h"

struct kv_server;
struct kv__result;

/* ---- events ---- */

void kv__place_init(struct kv_server *s);
void kv__place_free(struct kv_server *s);
void kv__place_tick(struct kv_server *s);
void kv__place_applied(struct kv_server *s);
void kv__place_reset(struct kv_server *s); /* The role has changed, or the state was replaced. */
void kv__place_band_changed(struct kv_server *s, uint64_t last);
void kv__place_data_added(struct kv_server *s, uint64_t bytes);
/* An operation that the leader proposed by itself was applied or lost. */
void kv__place_finished(struct kv_server *s, enum kv_code code);

/* ---- status ---- */

/* Describes the copies as this node sees them. It visits every band, and needs LEVEL_0_4. */
void kv__place_status(struct kv_server *s, struct kv_copies_status *out);
/* Replies to COPIES_STATUS. */
void kv__place_query(struct kv_server *s, struct kv__result *res);

/* ---- space ---- */

struct kv__place_space {
    bool bounded;            /* The number of copies limits the space. Otherwise a majority of the disks does. */
    bool placing;            /* Bands are in use, so a full log is only a reason to wait. */
    bool deleting_is_futile; /* Writes fail for lack of members or of log space, which old data does not take. */
    uint64_t available, size;
};
struct kv__place_space kv__place_space(struct kv_server *s);
/* Decides whether the logs can take `bytes` now. Returns 0, KV__ADMIT_WAIT, or -ENOSPC if waiting has been in vain. */
int kv__place_pace(struct kv_server *s, uint64_t bytes);

/* ---- members ---- */

/* Returns the error of a MEMBER_DRAIN that must be refused, and otherwise 0. */
int kv__place_admit(struct kv_server *s, const struct kv_op *op);
/* Returns 0 if the member may be removed. Otherwise it fills in `why`, and returns QE_BUSY if it is too early to tell,
 * -EBUSY if the member has last copies, or -EPERM if it is the last storage member. */
int kv__place_may_remove(struct kv_server *s, uint64_t id, bool forced, struct buf *why);

#endif
