/* scene.h - what named cases on simulated clusters are made of: a cluster with values in it, calls of a client of its own, a server
 * that gets an empty disk. What does not work out fails the run (sim_fail). */
#ifndef QFS_TESTS_SIM_SCENE_H
#define QFS_TESTS_SIM_SCENE_H

#include "sim/cluster.h"

struct sim_options scene_options(uint64_t seed, const char *title);
/* Each value lies in a segment of its own, and the first, after a while, in none that a start has to read. */
struct sim_options scene_short_log(uint64_t seed, const char *title, unsigned n, unsigned members);

/* One call of a client of its own: its status. An answer has to come within 10 s, or ms. */
int scene_ask(struct sim_cluster *c, const struct kv_op *op);
int scene_ask_within(struct sim_cluster *c, const struct kv_op *op, uint64_t ms);
void scene_put(struct sim_cluster *c, const char *key, const uint8_t *bytes, uint32_t n); /* it must succeed */
/* For calls that a case makes itself: *arg (int) is 1 until the answer is there, then its error or 0. */
void scene_call_done(struct kv_call *call, const struct kv_reply *reply);
bool scene_answered(void *arg);

/* The same bytes under the keys a, b and c. */
#define SCENE_VALUES 3u
void scene_put_values(struct sim_cluster *c, const uint8_t *bytes, uint32_t n);
/* A running cluster that has these values, of random bytes. */
struct sim_cluster *scene_with_values(const struct sim_options *o, uint8_t *bytes, uint32_t nbytes);

/* A server that a replica is missing of: with an emptied disk, or a new one that is added. */
struct sim_server *scene_wipe(struct sim_cluster *c, unsigned i);
void scene_must_install(struct sim_server *s); /* a snapshot, and vote, within 30 s */
/* For sim_wait(), arg is the server: it has installed a snapshot and votes; it has installed one; it receives one. */
bool scene_installed(void *arg);
bool scene_has_installed(void *arg);
bool scene_receives(void *arg);
bool scene_caught_up(void *arg); /* with the leader, durably, and with its file data */
bool scene_refills(void *arg);   /* it has stored a part of the file data that it lacks */
/* For fs_all_ranges(), ctx is the server: it has these bytes of the log. */
void scene_must_have(void *ctx, uint64_t index, uint32_t off, uint32_t len);

/* One client's calls, one after the other or many at once: key 0, 1 ... */
struct series {
    struct kv_client *kv;
    struct kv_call calls[64];
    char names[64][100];
    struct kv_op op;
    unsigned next, end, flying, refused;
    unsigned but; /* not 0: each so-manieth key is passed over */
    const char *key; /* not NULL: all are about this one */
};
void series_begin(struct sim_cluster *c, struct series *s); /* starts the cluster's servers; the client reaches all */
void series_end(struct sim_cluster *c, struct series *s);
/* n calls, so many at once (up to 64); those that a full disk refused are counted. */
void series_run(struct sim_cluster *c, struct series *s, enum kv_code code, struct slice data, unsigned n, unsigned width);

#endif
