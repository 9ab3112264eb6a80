/* ring.h - shared memory for the large frames that a node sends to a client on its own machine. Private to io/.
 *
 * The node attaches a sealed memory file to some bytes on the unix socket. A client that maps the file says so in its
 * first page; for any other, such as one of an earlier release, the kernel discards it. The node then puts each large
 * payload there, if it fits, and sends a notice with its place and checksum instead.
 *
 * Each connection has its own file, which the client cannot shorten. The node reads only two numbers from it, and wrong
 * ones cost the client its own replies. ring.c has the layout. */
#ifndef QFS_IO_RING_H
#define QFS_IO_RING_H

#include <sys/socket.h>

#include "base/base.h"

enum {
    IO_RING_FRAME = 255, /* the type of a notice */
    IO_RING_NOTICE_BYTES = 13,
    IO_RING_HEAD = 64 * KIB, /* the largest size of a page */
    IO_RING_BYTES = 11 * MIB,
    IO_RINGS_BYTES = 18 * MIB,     /* that the rings of a node occupy together */
    IO_RING_OFFER_AFTER = 2 * MIB, /* sent on the connection */
};

/* Only the client writes this. */
struct io__ring_head {
    _Atomic uint32_t mapped;
    _Atomic uint32_t consumed; /* notices */
};

/* What the rings of a node have in common. */
struct io__rings {
    struct clock *clock;
    uint64_t idle_ns; /* after which a ring frees its pages */
    unsigned count;
    size_t bytes;
};

struct io__ring;

struct io__rings *io__rings_new(struct clock *clock); /* Release it with free(). */
void io__ring_free(struct io__ring *ring);            /* accepts NULL */

/* ---- the node ---- */

/* If the socket is no unix socket, or resources are short, the ring never takes a payload. */
struct io__ring *io__ring_new(struct io__rings *all, int socket);
/* Like sendmsg(), but it offers the ring if that has not happened yet. `ring` may be NULL. */
ssize_t io__ring_sendmsg(struct io__ring *ring, int socket, const struct msghdr *message);
/* Returns false if the socket must carry the payload. Otherwise the caller must send the notice. */
bool io__ring_put(struct io__ring *ring, uint8_t type, const struct slice *v, unsigned nv,
                  uint8_t notice[IO_RING_NOTICE_BYTES]);

/* ---- the client ---- */

/* Like readv(), but it stores an offered ring in `*ring`, which must be NULL. */
ssize_t io__ring_readv(struct io__ring **ring, int socket, struct iovec *v, size_t nv);
/* Replaces a notice with its frame, which stays valid until io__ring_consume(). Returns 0, QE_FRAME or QE_CORRUPT. */
int io__ring_get(const struct io__ring *ring, struct frame *frame);
void io__ring_consume(struct io__ring *ring);

#endif
