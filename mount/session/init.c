/* init.c - negotiates features with the kernel in the FUSE INIT exchange.
 *
 * libfuse 3.14 does not know DIRECT_IO_ALLOW_MMAP and omits PARALLEL_DIROPS from its reply. This file therefore reads
 * the kernel's offer from the raw request, captures libfuse's reply, and adds the missing flags before the kernel sees
 * it. With a libfuse that knows a flag, the capability is requested normally and the patch changes nothing. */
#include "mount/ops/ops.h"
#include "mount/session/request_pages.h"
#include "mount/state.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <unistd.h>

#define INIT_HAS_EXPIRE_ONLY      (UINT64_C(1) << 35) /* Debian's Linux 6.1 has it too. */
#define INIT_DIRECT_IO_ALLOW_MMAP (UINT64_C(1) << 36) /* Linux 6.6 */
#define INIT_HAS_SYNCFS           (UINT64_C(1) << 44) /* protocol 7.47; it takes effect only for root */
#define PARALLEL_PROTOCOL_MINOR   40u                 /* Linux 6.9 */
#define NO_COPY_PROTOCOL_MINOR    44u                 /* Linux 6.16 */
#define PRUNE_PROTOCOL_MINOR      45u                 /* Linux 6.18 */
#define REQUEST_WAIT_MS           10000
#define READAHEAD_KIB             1024u
#define BACKGROUND_MAX            512u /* A RELEASE waits in the kernel while so much asynchronous I/O is in progress. */
#define BACKGROUND_CONGESTED      384u

#ifndef FUSE_CAP_DIRECT_IO_ALLOW_MMAP
#define FUSE_CAP_DIRECT_IO_ALLOW_MMAP 0
#endif

/* Capabilities requested through libfuse. WRITEBACK_CACHE is absent because the kernel's write buffer cannot be
 * revoked, and SPLICE because the data is already in memory. READDIRPLUS_AUTO would deny attributes to du and find,
 * which list a whole directory before they examine it. */
static const unsigned capabilities = FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK | FUSE_CAP_IOCTL_DIR |
                                     FUSE_CAP_ASYNC_READ | FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_EXPORT_SUPPORT |
                                     FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ASYNC_DIO | FUSE_CAP_PARALLEL_DIROPS |
                                     FUSE_CAP_DIRECT_IO_ALLOW_MMAP | FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS |
                                     FUSE_CAP_READDIRPLUS | FUSE_CAP_CACHE_SYMLINKS;

/* Protocol flags that are added to the reply if the kernel offers them. */
static const uint64_t patched_flags = FUSE_PARALLEL_DIROPS | INIT_DIRECT_IO_ALLOW_MMAP;

struct init_reply {
    struct fuse_out_header header;
    struct fuse_init_out init;
    uint8_t later_fields[256];
};

/* Stores the request in the ledger, where a successor finds it. */
static int receive_request(struct mount *m)
{
    struct mount_ledger *ledger = m->ledger.head;
    struct pollfd device = {.fd = mount_fd(m), .events = POLLIN};
    while (poll(&device, 1, REQUEST_WAIT_MS) < 0 && errno == EINTR) continue;
    int n = mount__receive(m);
    if (n <= 0) return n == 0 ? -ENODEV : n == -EAGAIN ? -ETIMEDOUT : n;
    mount__request_dispatched(&m->ledger);
    if (((const struct fuse_in_header *)m->in.mem)->opcode != FUSE_INIT) return -EPROTO;
    size_t size = min_u64(m->in.size, sizeof ledger->init);
    memcpy(ledger->init, m->in.mem, size);
    ledger->init_size = size;
    return 0;
}

static int read_offer(struct mount *m, struct slice request, uint64_t *offered)
{
    struct fuse_init_in init = {0};
    const size_t header = sizeof(struct fuse_in_header);
    memcpy(&init, request.p + header, min_u64(request.n - header, sizeof init));
    *offered = init.flags | (init.flags & FUSE_INIT_EXT ? (uint64_t)init.flags2 << 32 : 0);
    m->kernel = (struct kernel_features){.direct_mmap = *offered & INIT_DIRECT_IO_ALLOW_MMAP,
                                         .parallel_writes = init.minor >= PARALLEL_PROTOCOL_MINOR,
                                         .can_expire = *offered & INIT_HAS_EXPIRE_ONLY,
                                         .copies_pages = init.minor < NO_COPY_PROTOCOL_MINOR,
                                         .can_prune = init.minor >= PRUNE_PROTOCOL_MINOR};
    if (init.flags & FUSE_AUTO_INVAL_DATA) return 0;
    fuse_log(FUSE_LOG_ERR, "this kernel lacks FUSE_AUTO_INVAL_DATA; upgrade it\n");
    return -EOPNOTSUPP;
}

/* libfuse writes replies to its descriptor, so a pipe takes the place of the device while it handles this request. */
static int capture_reply(struct mount *m, struct slice request, struct init_reply *reply)
{
    int ends[2], fd = mount_fd(m);
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return -errno;
    int device = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    int err = device >= 0 && dup3(ends[1], fd, O_CLOEXEC) == fd ? 0 : -errno;
    if (!err) mount__replay(m, request);
    if (!err && dup3(device, fd, O_CLOEXEC) != fd) err = -errno;
    ssize_t length = read(ends[0], reply, sizeof *reply);
    if (!err && length != (ssize_t)reply->header.len) err = -EPROTO;
    if (device >= 0) close(device);
    close(ends[0]);
    close(ends[1]);
    return err ? err : reply->header.error;
}

static int send_reply(struct mount *m, uint64_t offered, struct init_reply *reply)
{
    uint64_t flags = offered & (patched_flags | FUSE_INIT_EXT |
                                (m->cache_config.writeback || m->ledger.head->follows_volumes ? INIT_HAS_SYNCFS : 0));
    reply->init.flags |= (uint32_t)flags;
    reply->init.flags2 |= (uint32_t)(flags >> 32);
    reply->init.max_pages = mount__request_pages(MOUNT_IO_MAX, (unsigned)getpagesize());
    if (write(mount_fd(m), reply, reply->header.len) < 0) return -errno;
    mount__place_readahead(m->point, READAHEAD_KIB);
    return 0;
}

int mount__negotiate(struct mount *m)
{
    const struct mount_ledger *ledger = m->ledger.head;
    struct init_reply reply = {0};
    uint64_t offered = 0;
    bool answered = ledger->init_size != 0;
    int flags = fcntl(mount_fd(m), F_GETFL);
    if (flags < 0 || fcntl(mount_fd(m), F_SETFL, flags | O_NONBLOCK) != 0) return -errno;
    int err = answered ? 0 : receive_request(m);
    struct slice request = slice_of(ledger->init, ledger->init_size);
    if (!err) err = read_offer(m, request, &offered);
    if (!err) err = capture_reply(m, request, &reply);
    return err || answered ? err : send_reply(m, offered, &reply);
}

static void warn_about_old_kernel(const struct mount *m)
{
    const char *effect = m->strict ? "with -o strict, mmap(MAP_SHARED) fails with ENODEV"
                                   : "readable descriptors use the page cache, so a read that overlaps a write may "
                                     "be torn; mount with -o strict to prevent that";
    trace_warn(m->trace, "mount: this kernel cannot map direct I/O files (Linux 6.6 can): %s", effect);
}

void mount__op_init(void *mount, struct fuse_conn_info *conn)
{
    struct mount *m = mount;
    conn->want = capabilities & conn->capable;
    /* A file handle can name any inode, also one outside the mounted directory. */
    if (m->root.path && !m->replays_changes) conn->want &= ~(unsigned)FUSE_CAP_EXPORT_SUPPORT;
    conn->max_write = MOUNT_IO_MAX;
    conn->max_read = MOUNT_IO_MAX;
    conn->max_readahead = MOUNT_IO_MAX;
    conn->max_background = BACKGROUND_MAX;
    conn->congestion_threshold = BACKGROUND_CONGESTED;
    conn->time_gran = 1;
    if (!m->kernel.direct_mmap) warn_about_old_kernel(m);
}
