/* survivors.h - lets the shipped `recover` open simulated disks. */
#ifndef QFS_TESTS_SIM_LAWS_SURVIVORS_H
#define QFS_TESTS_SIM_LAWS_SURVIVORS_H

#include <stdio.h>

#include "admin/recover/recover.h"
#include "sim/stores.h"

/* The disks of a machine whose node is not running. */
struct laws_directory {
    const struct sim_server *owner;
    struct sim_disk *disk;
    struct sim_stores *stores;
    unsigned process; /* whose clock the disks use */
};

/* One run of the command, with --yes. Its standard output is collected until laws_survivors_end(). */
struct laws_survivors {
    struct recovery command;
    struct sim_world *world;
    struct laws_directory directories[SIM_SERVERS_MAX];
    uint64_t deadline;
    FILE *terminal;
    char *output;
    size_t output_bytes;
};

struct laws_survivors *laws_survivors_begin(struct sim_world *world);
struct survivor *laws_survivors_add(struct laws_survivors *run, struct laws_directory directory);
void laws_survivors_end(struct laws_survivors *run, bool shows_output);

#endif
