/* packing.h - decides whether a worker compresses the map outputs that it serves. It has no clock and no system call.
 *
 * A worker compresses in its only loop, so that pays only while the link is slower than the compressor. The worker
 * measures both speeds, and decides anew after each window of bytes. It compresses the first window, because that costs
 * a fast link about 0.1 s, and can save a slow one many seconds. */
#ifndef QFS_MR_WORKER_PACKING_H
#define QFS_MR_WORKER_PACKING_H

#include "base/base.h"

#define MR_PACKING_WINDOW ((uint64_t)16 * MIB) /* of bytes before compression */
#define MR_PACKING_SAMPLE ((uint64_t)256 * KIB)

struct packing_speed {
    uint64_t bytes, ns;
};

/* Start with a zeroed struct. */
struct packing {
    bool link_is_faster;
    uint64_t windows;
    uint64_t served, began;      /* of this window */
    struct packing_speed link;   /* in this window */
    struct packing_speed packer; /* since it was last measured anew */
};

/* Counts a piece that is about to be sent, and returns true if it is to be compressed. */
bool mr__packing_next(struct packing *p, uint64_t bytes, uint64_t now);
/* Notes that the compressor took `ns` for `bytes` of input. */
void mr__packing_packed(struct packing *p, uint64_t bytes, uint64_t ns);
/* Notes that a connection delivered `bytes` while it waited `ns` for the network. Connections may wait at once. */
void mr__packing_delivered(struct packing *p, uint64_t bytes, uint64_t ns);

#endif
