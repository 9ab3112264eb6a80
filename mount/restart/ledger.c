/* ledger.c - the memory file that outlives the mount process. See restart.h and ledger.h. */
#include "mount/ledger.h"
#include "mount/cache/cache.h"
#include "mount/caller/thread.h"
#include "util/fatal.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC     "QFSMOUNT"
#define FILE_NAME "quorumfs-ledger"
#define SLOTS_MIN 128u

_Static_assert(sizeof(struct mount_ledger) == 2968 && sizeof(struct slot) == 32, "a new layout needs a new version");

static void *map(int fd, size_t bytes, off_t offset)
{
    void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset);
    fatal_unless(p != MAP_FAILED, "map the mount's memory file");
    return p;
}

int mount_ledger_create(void)
{
    const struct mount_ledger head = {
        .magic = MAGIC, .version = MOUNT_LEDGER_VERSION, .device_fd = -1, .guard_fd = -1, .pidfile_fd = -1};
    int fd = memfd_create(FILE_NAME, MFD_CLOEXEC);
    fatal_unless(fd >= 0 && ftruncate(fd, LEDGER_HEADER_BYTES) == 0, "create the mount's memory file");
    fatal_unless(pwrite(fd, &head, sizeof head, 0) == sizeof head, "write the mount's memory file");
    return fd;
}

struct mount_ledger *mount_ledger_map(int fd)
{
    struct mount_ledger head;
    if (pread(fd, &head, sizeof head, 0) != sizeof head) return NULL;
    if (memcmp(head.magic, MAGIC, sizeof head.magic) != 0) return NULL;
    if (head.version < MOUNT_LEDGER_FLOOR || head.version > MOUNT_LEDGER_VERSION) return NULL;
    return map(fd, sizeof head, 0);
}

bool mount_has_written_back(pid_t process)
{
    struct mount_ledger head;
    const int fd = thread__open_memory_file(process, FILE_NAME);
    if (fd < 0) return false;
    const bool has_changed = pread(fd, &head, sizeof head, 0) == sizeof head && head.changed > 0;
    close(fd);
    return has_changed;
}

void mount_ledger_unmap(struct mount_ledger *ledger) { munmap(ledger, sizeof *ledger); }

off_t mount__ledger_end(const struct ledger *l) { return (off_t)(LEDGER_HEADER_BYTES + l->count * sizeof *l->slots); }

static void grow(struct ledger *l, uint32_t count)
{
    struct stat st;
    uint32_t old = l->count;
    if (old) munmap(l->slots, old * sizeof *l->slots);
    l->count = count;
    fatal_unless(fstat(l->fd, &st) == 0, "examine the mount's memory file");
    if (st.st_size < mount__ledger_end(l))
        fatal_unless(ftruncate(l->fd, mount__ledger_end(l)) == 0, "resize the mount's memory file");
    l->slots = map(l->fd, count * sizeof *l->slots, LEDGER_HEADER_BYTES);
    l->objects = xrealloc(l->objects, count * sizeof *l->objects);
    l->head->slots = count;
    for (uint32_t i = count; i-- > old;)
        if (l->slots[i].kind == SLOT_FREE) put_u32(&l->free, i);
}

void mount__ledger_open(struct ledger *l, int fd)
{
    *l = (struct ledger){.fd = fd ? fd : mount_ledger_create()};
    l->borrowed = fd != 0;
    l->head = mount_ledger_map(l->fd);
    check(l->head);
    grow(l, l->head->slots ? l->head->slots : SLOTS_MIN);
    /* The id 0 means "no slot", but a crashed process may have damaged the generation. */
    if (l->slots[0].kind != SLOT_FREE && mount__slot_id(l, 0) == 0) l->slots[0].generation = 1;
}

void mount__ledger_close(struct ledger *l)
{
    munmap(l->slots, l->count * sizeof *l->slots);
    mount_ledger_unmap(l->head);
    free(l->objects);
    buf_free(&l->free);
    buf_free(&l->closed);
    if (!l->borrowed) close(l->fd);
}

/* The kind is stored last, so that a crash leaves no half-written slot. */
uint64_t mount__slot_new(struct ledger *l, struct slot value, void *object)
{
    if (l->free.n == 0) grow(l, 2 * l->count);
    l->free.n -= sizeof(uint32_t);
    uint32_t index = load_u32(l->free.p + l->free.n);
    uint8_t kind = value.kind;
    value.kind = SLOT_FREE;
    value.generation = l->slots[index].generation % UINT32_MAX + 1; /* no id is 0 */
    l->slots[index] = value;
    atomic_signal_fence(memory_order_seq_cst);
    l->slots[index].kind = kind;
    l->objects[index] = object;
    return mount__slot_id(l, index);
}

void mount__slot_free(struct ledger *l, uint64_t id)
{
    mount__slot(l, id)->kind = SLOT_FREE;
    put_u32(&l->free, (uint32_t)id);
}

void mount__ledger_changed(struct ledger *l, enum slot_kind kind, uint64_t target, uint64_t change)
{
    const struct slot closed = {.kind = (uint8_t)kind, .target = target, .change = change};
    if (change > l->head->committed) put_u64(&l->closed, mount__slot_new(l, closed, NULL));
}

void mount__slot_close(struct ledger *l, uint64_t id)
{
    const struct slot *file = mount__slot(l, id);
    mount__ledger_changed(l, SLOT_CLOSED, file->target, file->change);
    mount__slot_free(l, id);
}

/* Returns the file of the page write that the crashed process was dispatching, or 0. */
static uint64_t dispatched_page_write(const struct ledger *l)
{
    struct fuse_in_header header;
    uint32_t flags;
    enum { FLAGS_AT = sizeof header + offsetof(struct fuse_write_in, write_flags) };
    _Static_assert(FLAGS_AT + sizeof flags <= sizeof l->head->request, "the ledger has the flags of a write");
    memcpy(&header, l->head->request, sizeof header);
    memcpy(&flags, l->head->request + FLAGS_AT, sizeof flags);
    return header.opcode == FUSE_WRITE && flags & FUSE_WRITE_CACHE ? header.nodeid : 0;
}

void mount__ledger_mark_page_writes(struct ledger *l)
{
    const uint64_t dispatched = dispatched_page_write(l);
    for (uint32_t i = 0; i < l->count; i++) {
        const struct slot s = l->slots[i];
        if (s.kind != SLOT_MAPPING || (!s.page_writes && s.target != dispatched)) continue;
        mount__slot_new(l, (struct slot){.kind = SLOT_MARK, .mark = CACHE_MARK_KEPT, .target = s.target}, NULL);
        l->slots[i].page_writes = 0;
    }
}

void mount__ledger_committed(struct ledger *l, uint64_t change)
{
    size_t kept = 0;
    l->head->committed = change;
    for (size_t at = 0; at < l->closed.n; at += sizeof(uint64_t)) {
        uint64_t id = load_u64(l->closed.p + at);
        if (mount__slot(l, id)->change <= change) {
            mount__slot_free(l, id);
        } else {
            store_u64(l->closed.p + kept, id);
            kept += sizeof id;
        }
    }
    l->closed.n = kept;
}

struct slot *mount__slot_find(const struct ledger *l, uint64_t id)
{
    uint32_t index = (uint32_t)id;
    bool live = index < l->count && l->slots[index].kind != SLOT_FREE && mount__slot_id(l, index) == id;
    return live ? &l->slots[index] : NULL;
}
