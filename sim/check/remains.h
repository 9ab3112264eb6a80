/* remains.h - the log that a server would recover if it lost power now and no unsynced write survived. */
#ifndef QFS_SIM_REMAINS_H
#define QFS_SIM_REMAINS_H

#include "raft/stripe.h"
#include "sim/cluster.h"

/* It runs on a copy of the disk and in a world of its own, so it does not disturb the run. */
struct sim_remains {
    struct sim_world *world;
    struct sim_disk *disk;
    struct sim_stores *stores;
    struct log *log;
};

void sim_remains_copy(struct sim_remains *r, const struct sim_server *s); /* without opening the log */
void sim_remains_open(struct sim_remains *r, const struct sim_server *s);
int sim_remains_read(struct sim_remains *r, struct node_range range, uint8_t *out);
/* Returns whether the range is readable, and has the same bytes as in this entry. */
bool sim_remains_have(struct sim_remains *r, struct node_range range, const uint8_t *entry);
/* The same for one column, which is the whole range if the stripe is not split. */
bool sim_remains_have_column(struct sim_remains *r, struct stripe stripe, unsigned column, const uint8_t *entry);
void sim_remains_close(struct sim_remains *r); /* It accepts a zeroed struct. */

#endif
