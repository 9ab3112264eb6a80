/* ring.c - see ring.h.
 *
 * The memory file has a head of 64 KiB and then 11 MiB for payloads. The client writes two `u32` values at its
 * start: 1 when it has mapped the file, and the number of notices that it has consumed. A notice is a frame of type
 * 255 that stands for another frame. It has that frame's `u8` type, and the `u32` position, length and CRC32C of its
 * payload. */
#include "io/net/ring.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    RINGS_MAX = 64,
    PLACES_MAX = 64,
    FILE_BYTES = IO_RING_HEAD + IO_RING_BYTES,
    CACHE_LINE = 64,
    COPY_STEP = 24 * KIB, /* stays in the processor's cache between the checksum and the copy */
    SEALS = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL,
    POPULATE_WRITE = 23, /* MADV_POPULATE_WRITE of Linux 5.14, which older headers lack */
};
enum { AT_POSITION = 1, AT_LENGTH = 5, AT_CRC = 9 }; /* in a notice, after the type */

struct place {
    size_t from, to;
};

struct io__ring {
    struct io__ring_head *head; /* NULL if there is no memory */
    uint32_t notices;           /* that were sent, or consumed */

    /* Only the node has the rest. */
    struct io__rings *all;
    int offer;      /* the file until it has been sent, and then -1 */
    size_t touched; /* The bytes up to here occupy memory. */
    struct timer idle;
    struct place places[PLACES_MAX]; /* by the number of the notice */
};

/* The control data of a message with one descriptor. */
union rights {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

static uint8_t *payloads(const struct io__ring *ring) { return (uint8_t *)ring->head + IO_RING_HEAD; }
static size_t align(size_t n, size_t unit) { return (n + unit - 1) / unit * unit; }

/* A process with limited address space needs all of that for its own data. */
static struct io__ring_head *map(int file)
{
    struct rlimit space;
    if (getrlimit(RLIMIT_AS, &space) != 0 || space.rlim_cur != RLIM_INFINITY) return NULL;
    void *p = mmap(NULL, FILE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    return p == MAP_FAILED ? NULL : p;
}

static void end_offer(struct io__ring *ring)
{
    if (ring->offer >= 0) close(ring->offer);
    ring->offer = -1;
}

struct io__rings *io__rings_new(struct clock *clock)
{
    struct io__rings *all = xmalloc(sizeof *all);
    *all = (struct io__rings){.clock = clock, .idle_ns = NS_PER_S};
    return all;
}

/* The pages keep their contents, because the client may be reading them. */
void io__ring_free(struct io__ring *ring)
{
    if (!ring) return;
    if (ring->all) {
        clock_disarm(ring->all->clock, &ring->idle);
        ring->all->count--;
        ring->all->bytes -= ring->touched;
    }
    if (ring->head) munmap(ring->head, FILE_BYTES);
    end_offer(ring);
    free(ring);
}

/* ---- the node ---- */

static void postpone_idle(struct io__ring *ring)
{
    clock_arm(ring->all->clock, &ring->idle, clock_now(ring->all->clock) + ring->all->idle_ns);
}

static void on_idle(struct timer *timer)
{
    struct io__ring *ring = timer->arg;
    if (ring->head->consumed != ring->notices || madvise(payloads(ring), IO_RING_BYTES, MADV_REMOVE) != 0)
        return postpone_idle(ring);
    ring->all->bytes -= ring->touched;
    ring->touched = 0;
}

/* Exceeding the limit on file sizes would raise SIGXFSZ. */
static bool may_offer(const struct io__rings *all, int socket)
{
    struct rlimit size;
    int family = 0;
    getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &family, &(socklen_t){sizeof family});
    return family == AF_UNIX && all->count < RINGS_MAX && !getrlimit(RLIMIT_FSIZE, &size) &&
           size.rlim_cur >= FILE_BYTES;
}

struct io__ring *io__ring_new(struct io__rings *all, int socket)
{
    struct io__ring *ring = xcalloc(1, sizeof *ring);
    ring->offer = may_offer(all, socket) ? memfd_create("quorumfs-replies", MFD_CLOEXEC | MFD_ALLOW_SEALING) : -1;
    if (ring->offer >= 0 && !ftruncate(ring->offer, FILE_BYTES) && !fallocate(ring->offer, 0, 0, sizeof *ring->head) &&
        !fcntl(ring->offer, F_ADD_SEALS, SEALS))
        ring->head = map(ring->offer);
    if (ring->head) {
        ring->all = all;
        ring->idle = (struct timer){.fire = on_idle, .arg = ring};
        all->count++;
    } else {
        end_offer(ring);
    }
    return ring;
}

ssize_t io__ring_sendmsg(struct io__ring *ring, int socket, const struct msghdr *message)
{
    const int flags = MSG_NOSIGNAL | MSG_DONTWAIT;
    if (!ring || ring->offer < 0) return sendmsg(socket, message, flags);
    union rights rights = {.bytes = {0}};
    rights.header =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&rights.header), &ring->offer, sizeof ring->offer);
    struct msghdr offering = *message;
    offering.msg_control = &rights;
    offering.msg_controllen = sizeof rights;
    const ssize_t sent = sendmsg(socket, &offering, flags);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR)) return sent;
    end_offer(ring);
    return sent < 0 ? sendmsg(socket, message, flags) : sent; /* The kernel may have refused only the descriptor. */
}

static const struct place *find_overlap(const struct io__ring *ring, uint32_t consumed, struct place wanted)
{
    for (uint32_t i = consumed; i != ring->notices; i++) {
        const struct place *used = &ring->places[i % PLACES_MAX];
        if (wanted.from < used->to && used->from < wanted.to) return used;
    }
    return NULL;
}

/* If memory is short, this call fails, whereas a page fault would raise SIGBUS. */
static bool occupy(struct io__ring *ring, size_t end)
{
    if (end <= ring->touched) return true;
    const size_t more = align(end, IO_RING_HEAD) - ring->touched;
    if (end > IO_RING_BYTES || ring->all->bytes + more > IO_RINGS_BYTES) return false;
    if (madvise(payloads(ring) + ring->touched, more, POPULATE_WRITE) != 0 && errno != EINVAL) return false;
    ring->touched += more;
    ring->all->bytes += more;
    return true;
}

/* Takes the lowest free place, so that a client that keeps up needs little memory. */
static const struct place *allocate(struct io__ring *ring, size_t bytes)
{
    const uint32_t consumed = ring->head->consumed;
    if (ring->notices - consumed >= PLACES_MAX) return NULL;
    struct place place = {0, bytes};
    for (const struct place *used; (used = find_overlap(ring, consumed, place));)
        place = (struct place){used->to, used->to + bytes};
    if (!occupy(ring, place.to)) return NULL;
    struct place *slot = &ring->places[ring->notices++ % PLACES_MAX];
    *slot = place;
    return slot;
}

static uint32_t copy_with_crc(uint32_t crc, uint8_t *to, struct slice from)
{
    for (size_t at = 0; at < from.n; at += COPY_STEP) {
        const size_t step = min_u64(from.n - at, COPY_STEP);
        crc = crc32c(crc, from.p + at, step);
        memcpy(to + at, from.p + at, step);
    }
    return crc;
}

bool io__ring_put(struct io__ring *ring, uint8_t type, const struct slice *v, unsigned nv,
                  uint8_t notice[IO_RING_NOTICE_BYTES])
{
    size_t bytes = 0;
    uint32_t crc = 0;
    for (unsigned i = 0; i < nv; i++) bytes += v[i].n;
    const struct place *place = ring->all && ring->head->mapped ? allocate(ring, align(bytes, CACHE_LINE)) : NULL;
    if (!place) return false;
    check(place->from + bytes <= ring->touched);
    uint8_t *to = payloads(ring) + place->from;
    for (unsigned i = 0; i < nv; to += v[i++].n) crc = copy_with_crc(crc, to, v[i]);
    notice[0] = type;
    store_u32(notice + AT_POSITION, (uint32_t)place->from);
    store_u32(notice + AT_LENGTH, (uint32_t)bytes);
    store_u32(notice + AT_CRC, crc);
    postpone_idle(ring);
    return true;
}

/* ---- the client ---- */

static struct io__ring *accept_offer(int file)
{
    struct stat st;
    const int seals = fcntl(file, F_GET_SEALS);
    const bool fits = seals >= 0 && (seals & SEALS) == SEALS && fstat(file, &st) == 0 && st.st_size == FILE_BYTES;
    struct io__ring *ring = xmalloc(sizeof *ring);
    *ring = (struct io__ring){.head = fits ? map(file) : NULL, .offer = file};
    end_offer(ring);
    if (ring->head) ring->head->mapped = 1;
    return ring;
}

ssize_t io__ring_readv(struct io__ring **ring, int socket, struct iovec *v, size_t nv)
{
    union rights rights = {.bytes = {0}};
    int file;
    struct msghdr message = {
        .msg_iov = v, .msg_iovlen = nv, .msg_control = &rights, .msg_controllen = CMSG_LEN(sizeof file)};
    check(!*ring);
    const ssize_t got = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *header = &rights.header;
    if (header->cmsg_len != CMSG_LEN(sizeof file) || header->cmsg_level != SOL_SOCKET ||
        header->cmsg_type != SCM_RIGHTS)
        return got;
    memcpy(&file, CMSG_DATA(&rights.header), sizeof file);
    *ring = accept_offer(file);
    return got;
}

int io__ring_get(const struct io__ring *ring, struct frame *frame)
{
    const uint8_t *notice = frame->payload.p;
    check(!ring->all);
    if (!ring->head || frame->payload.n != IO_RING_NOTICE_BYTES) return QE_FRAME;
    const uint64_t position = load_u32(notice + AT_POSITION), length = load_u32(notice + AT_LENGTH);
    if (position + length > IO_RING_BYTES) return QE_FRAME;
    *frame = (struct frame){.type = notice[0], .payload = slice_of(payloads(ring) + position, length)};
    return crc32c(0, frame->payload.p, length) == load_u32(notice + AT_CRC) ? 0 : QE_CORRUPT;
}

void io__ring_consume(struct io__ring *ring) { ring->head->consumed = ++ring->notices; }
