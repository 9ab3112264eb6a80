/* stores.h - the stores of a simulated server, and their faults. */
#ifndef QFS_SIM_STORES_H
#define QFS_SIM_STORES_H

#include "sim/cluster.h"
#include "sim/store.h"

#define SIM_STORES_MAX 3u

struct sim_nemesis;

struct sim_stores {
    unsigned n;
    struct sim_store places[SIM_STORES_MAX];
    struct sim_disk *disks[SIM_STORES_MAX];
    bool unlisted[SIM_STORES_MAX]; /* The node's settings omit it. */
    struct sim_hot *hot;           /* NULL unless sim_stores_new() has made them */
};

const char *sim_store_path(unsigned i);

/* Gives a server between 0 and SIM_STORES_MAX stores of random sizes. admit() is that of struct sim_store. */
struct sim_stores *sim_stores_new(struct sim_server *s, bool (*admit)(void *server));
void sim_stores_add(struct sim_stores *stores, struct sim_server *s, uint64_t seed, uint64_t capacity,
                    bool (*admit)(void *server));
/* These accept NULL. */
void sim_stores_free(struct sim_stores *stores);
void sim_stores_end(struct sim_stores *stores, bool power_cut);
void sim_stores_configure(struct sim_stores *stores, struct log_stores_config *config);
/* Returns a copy of each disk as `copy` makes it, mounted and without faults. */
struct sim_stores *sim_stores_copy(const struct sim_stores *stores, struct clock *clock,
                                   struct sim_disk *(*copy)(const struct sim_disk *disk, struct clock *clock));

/* Unmounts, hangs, breaks, empties and retires stores. A server with a fault that hides data becomes a suspect. */
struct sim_store_faults {
    struct sim_nemesis *nemesis;
    struct prng rng;
    struct sim_event next;
};
void sim_store_faults_start(struct sim_store_faults *f, struct sim_nemesis *nemesis);
void sim_store_faults_stop(struct sim_store_faults *f); /* and repairs or replaces every store */
/* After the cluster has healed: requires that all stores work. */
void sim_stores_check(struct sim_cluster *c);

#endif
