/* store.h - a mount point behind struct store_door (base/doors.h), on which simulated disks are mounted. */
#ifndef QFS_SIM_STORE_H
#define QFS_SIM_STORE_H

#include "sim/disk.h"

struct sim_store {
    struct store_door door;
    struct sim_disk *mounted; /* NULL: the path leads to `bare`. The caller may change it at any time. */
    struct sim_disk *bare;    /* the mount point's own directory, on the root filesystem */
    uint64_t filesystem;      /* of a mounted disk; 0: one of its own */
    bool with_data;           /* a mounted disk counts as the filesystem of the data directory */
    bool slower;              /* see struct disk_probe */
    bool (*admit)(void *arg); /* is asked before each operation, which is dropped if it returns false; may be NULL */
    void *arg;

    struct clock *clock;
    struct sim_disk *open;
    struct disk_io *request; /* a probe, listing or release */
    struct timer timer;
};

void sim_store_init(struct sim_store *s, struct clock *clock, struct sim_disk *mounted);
void sim_store_free(struct sim_store *s); /* The mounted disk is the caller's. */
/* The process ends, as in sim_disk_crash() or sim_disk_kill(). */
void sim_store_end(struct sim_store *s, bool power_cut);
/* Creates an empty file in the directory that the path leads to. */
void sim_store_touch(struct sim_store *s, const char *name);

#endif
