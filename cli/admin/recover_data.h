/* recover_data.h - completes the file data of the copy that `recover` has chosen. The copy with the newest log may have
 * been in the middle of a refill, while a copy with an older log has the data. */
#ifndef QFS_CLI_ADMIN_RECOVER_DATA_H
#define QFS_CLI_ADMIN_RECOVER_DATA_H

#include "io/io.h"
#include "raft/raft.h"

struct recover_data {
    struct io_loop *loop;
    struct log *target, *sources[RAFT_PEERS_MAX];
    unsigned nsources;
    bool copy;            /* otherwise the bytes are only counted */
    const int *log_error; /* is set when a log fails; that also stops the loop */
    uint64_t found,
        absent; /* the result: bytes of the target's checkpoint that it lacks, and a source has or none has */
};

/* Returns 0 once the copied data is durable, or a negative error. */
int recover_data(struct recover_data *r);

#endif
