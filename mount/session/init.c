/* init.c - negotiates features with the kernel in the FUSE INIT exchange.
 *
 * libfuse 3.14 does not know DIRECT_IO_ALLOW_MMAP and omits PARALLEL_DIROPS from its reply. This file therefore reads
 * the kernel's offer from the raw request and adds the missing flags to the raw reply through libfuse's custom I/O
 * hooks. With a libfuse that knows a flag, the capability is requested normally and the patch changes nothing. */
#include "mount/ops/ops.h"
#include "mount/state.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>

#define INIT_DIRECT_IO_ALLOW_MMAP (UINT64_C(1) << 36) /* Linux 6.6 */
#define OPCODE_TMPFILE            51u                 /* Linux 6.1 */
#define OPCODE_STATX              52u                 /* Linux 6.6 */
#define BACKGROUND_MAX            128u
#define BACKGROUND_CONGESTED      96u

#ifndef FUSE_CAP_DIRECT_IO_ALLOW_MMAP
#define FUSE_CAP_DIRECT_IO_ALLOW_MMAP 0
#endif

/* Capabilities requested through libfuse. WRITEBACK_CACHE is absent because the kernel's write buffer cannot be
 * revoked, and SPLICE because the data is already in memory. ops_dir.c explains why READDIRPLUS is absent. */
static const unsigned capabilities = FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK | FUSE_CAP_IOCTL_DIR |
                                     FUSE_CAP_ASYNC_READ | FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_EXPORT_SUPPORT |
                                     FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ASYNC_DIO | FUSE_CAP_PARALLEL_DIROPS |
                                     FUSE_CAP_DIRECT_IO_ALLOW_MMAP | FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS;

/* Protocol flags that are added to the reply if the kernel offers them. */
static const uint64_t patched_flags = FUSE_PARALLEL_DIROPS | INIT_DIRECT_IO_ALLOW_MMAP;

static void record_offer(struct mount *m, const uint8_t *request, size_t size)
{
    struct kernel_features *kernel = &m->kernel;
    struct mount_ledger *ledger = m->ledger.head;
    struct fuse_in_header header;
    struct fuse_init_in init = {0};
    if (size < sizeof header) return;
    memcpy(&header, request, sizeof header);
    if (header.opcode != FUSE_INIT) return;
    memcpy(&init, request + sizeof header, min_u64(size - sizeof header, sizeof init));
    kernel->offered = init.flags | (init.flags & FUSE_INIT_EXT ? (uint64_t)init.flags2 << 32 : 0);
    kernel->init_unique = header.unique;
    size = min_u64(size, sizeof ledger->init);
    memmove(ledger->init, request, size);
    ledger->init_size = size;
}

static void patch_reply(struct kernel_features *kernel, const struct iovec *iov, int count)
{
    const struct fuse_out_header *header = iov[0].iov_base;
    if (header->unique != kernel->init_unique) return;
    kernel->init_unique = 0;
    if (count != 2 || iov[1].iov_len < sizeof(struct fuse_init_out)) return;
    struct fuse_init_out *init = iov[1].iov_base;
    uint64_t flags = kernel->offered & (patched_flags | FUSE_INIT_EXT);
    init->flags |= (uint32_t)flags;
    init->flags2 |= (uint32_t)(flags >> 32);
}

/* libfuse rejects TMPFILE before 3.17 and STATX before 3.18. They begin like CREATE and GETATTR, so they are passed on
 * as those. The open flags mark a TMPFILE; the kernel does not set them when overlayfs sends the request. */
static void relabel(struct kernel_features *kernel, struct fuse_in_header *header, size_t size)
{
    kernel->statx = header->opcode == OPCODE_STATX;
    if (kernel->statx) header->opcode = FUSE_GETATTR;
    if (header->opcode != OPCODE_TMPFILE || size < sizeof *header + sizeof(struct fuse_create_in)) return;
    ((struct fuse_create_in *)(header + 1))->flags |= O_TMPFILE;
    if (!MOUNT_LIBFUSE_HAS_TMPFILE) header->opcode = FUSE_CREATE;
}

static ssize_t read_request(int fd, void *buffer, size_t size, void *mount)
{
    struct mount *m = mount;
    uint8_t *start = m->ledger.head->request; /* for finish_close() in a successor */
    const size_t kept = sizeof m->ledger.head->request;
    ssize_t n = readv(fd, (struct iovec[]){{start, kept}, {(uint8_t *)buffer + kept, size - kept}}, 2);
    if (n > 0) memcpy(buffer, start, kept);
    if (n > 0 && !m->inited) record_offer(m, buffer, (size_t)n);
    if (n < (ssize_t)sizeof(struct fuse_in_header)) return n;
    relabel(&m->kernel, buffer, (size_t)n);
    mount__root_translate(&m->root, buffer, (size_t)n);
    return n;
}

static ssize_t write_reply(int fd, struct iovec *iov, int count, void *mount)
{
    struct mount *m = mount;
    if (m->kernel.init_unique) patch_reply(&m->kernel, iov, count);
    return m->kernel.replaying ? 0 : writev(fd, iov, count);
}

int mount__init_intercept(struct mount *m, int device)
{
    static const struct fuse_custom_io io = {.read = read_request, .writev = write_reply};
    return fuse_session_custom_io(m->se, &io, device);
}

void mount__init_replay(struct mount *m)
{
    const struct mount_ledger *ledger = m->ledger.head;
    if (!ledger->init_size) return;
    record_offer(m, ledger->init, ledger->init_size);
    m->kernel.replaying = m->tuned = true;
    mount__replay(m, slice_of(ledger->init, ledger->init_size));
    m->kernel.replaying = false;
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
    m->inited = true;
    m->kernel.direct_mmap = (m->kernel.offered & INIT_DIRECT_IO_ALLOW_MMAP) != 0;
    if (!m->kernel.direct_mmap) warn_about_old_kernel(m);
    if (!(conn->capable & FUSE_CAP_AUTO_INVAL_DATA)) {
        trace_error(m->trace, "mount: this kernel lacks FUSE_AUTO_INVAL_DATA; upgrade the kernel to mount quorumfs");
        fuse_session_exit(m->se);
    }
}
