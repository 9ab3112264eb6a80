/* disks.h - reads the disks of a node from its status, and shows them. */
#ifndef QFS_MONITOR_DISKS_H
#define QFS_MONITOR_DISKS_H

#include <jansson.h>

#include "admin/client/cluster.h"

struct disk_facts {
    unsigned number; /* 0 holds the data directory, and the others are stores */
    const char *state, *path;
    const char *note; /* the cause of a fault and the next step, or NULL */
    uint64_t size, free, used;
    bool faulty;
};

/* The texts are valid during the call. A node of release 0.3.0 has no disks. */
typedef void disk_fn(void *ctx, const struct node_facts *n, const struct disk_facts *disk);
void disks_each(const struct node_facts *n, disk_fn *visit, void *ctx);

/* Prints a table of the disks of all members, and the notes about them. */
void disks_print(FILE *to, const struct cluster_facts *f);
/* Returns a new array with an object for each disk. */
json_t *disks_json(const struct node_facts *n);
/* Appends a sentence to `problems` for each faulty disk. */
void disks_problems(json_t *problems, const struct node_facts *n);

#endif
