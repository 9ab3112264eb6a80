/* pair.h - two simulated clusters whose worlds advance together, and the service between them. */
#ifndef QFS_TESTS_STANDBY_PAIR_H
#define QFS_TESTS_STANDBY_PAIR_H

#include "sim/swarm.h"
#include "admin/standby/transfer/transfer.h"

enum { USER_PROC = SIM_CLIENT_PROC, SERVICE_PROC };

struct place {
    struct sim_cluster *cluster;
    struct standby_site user, service;
};

struct pair {
    struct place places[2], *source, *standby;
    struct standby_link link;
    struct prng rng;
    uint64_t waits_left;            /* The service crashes when it has waited so often. */
    struct kv_snapshot_ref checked; /* the last origin that was compared with its copy */
    uint64_t crashes, copies;
};

void pair_start(struct pair *p, const struct sim_options *source, const struct sim_options *standby);
void pair_stop(struct pair *p);
/* Makes the source a standby of the other cluster, which must have been promoted. */
void pair_reverse(struct pair *p);
/* Makes the promoted standby follow its source again. */
void pair_again(struct pair *p);

/* Runs standby_update() once, and checks the law that a published snapshot equals its origin. The service crashes in
 * its nth wait, which gives -EINTR. */
int pair_attempt(struct pair *p, uint64_t nth);
/* Repeats that until the standby has the newest snapshot. */
void pair_sync(struct pair *p);

/* These repeat an operation whose session was lost. */
int place_ask(struct place *place, struct kv_op op);
struct kv_site_status place_status(struct place *place);
void place_snapshot(struct place *place);
void place_delete_snapshot(struct place *place, uint32_t id);
/* Also deletes the hidden snapshot that a standby's base becomes. */
void place_destroy_snapshot(struct place *place, uint32_t id);
/* These two are for a lone node. The first damages the block with this byte of a file, and empties the caches. */
void place_flip(struct place *place, uint64_t ino, uint64_t off);
void place_restart(struct place *place);
void place_mutate(struct place *place, struct prng *rng, uint64_t changes);
uint64_t place_digest(struct place *place, uint32_t snapshot);
/* Returns the state of the server that has applied the most. It is valid until time passes. */
const struct fs *place_fs(struct place *place);

#endif
