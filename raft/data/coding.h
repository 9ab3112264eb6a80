/* coding.h - gets a range for the repair queue when its band has columns (raft/stripe.h).
 *
 *     repair queue --> data -----------------------------------+--> rebuild.c --> fetch.c
 *                 \--> parity --> encode.c --> second queue --/
 *
 * Encoding is thus the repair of a column that nobody has. Its reads need a queue of their own, or they would wait for
 * the window that their request fills. */
#ifndef QFS_RAFT_DATA_CODING_H
#define QFS_RAFT_DATA_CODING_H

#include "raft/data/data.h"

struct data_coding {
    struct list rebuilds, encodings;
    struct repair_queue *sources;
    /* The live ranges of the entry that share.c has searched last, as of the entry `applied`. Each of a thousand small
     * files in one entry would otherwise walk the rows of all. */
    struct ranges live;
    uint64_t index, applied;
};

/* Both have the form of repair_host.fetch. The first takes the file data of any entry, and the second takes parity. */
void data__rebuild(void *nd, struct repair_fetch *repair);
void data__encode(void *nd, struct repair_fetch *repair);

void data__rebuilds_free(struct data_coding *coding);
void data__encodings_free(struct data_coding *coding);

#endif
