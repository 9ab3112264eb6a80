/* lookups.c - the guard answers the lookups of a crashed process that lead to nested filesystems. */
#include <linux/fuse.h>
#include <unistd.h>

#include "mount/nested.h"
#include "mount/state.h"

/* The kernel ignores the reply if the request has already been answered. */
static void interrupt(int device, uint64_t unique)
{
    const struct fuse_out_header reply = {.len = sizeof reply, .error = -EINTR, .unique = unique};
    while (write(device, &reply, sizeof reply) < 0 && errno == EINTR) continue;
}

/* The mounts of a caller outside the PID namespace are unknown. */
static void spare(const struct mount *m, int device, const struct slot *lookup)
{
    if (!lookup->pid || nesting__of(m->device, lookup->detail)) interrupt(device, lookup->target);
}

/* The table of slots may have grown since the guard mapped it. */
void mount__nested_after_crash(const struct mount *m, int device)
{
    const struct mount_ledger *head = m->ledger.head;
    struct fuse_in_header last;
    struct slot slot;
    memcpy(&last, head->request, sizeof last);
    const struct slice name = {head->request + sizeof last, sizeof head->request - sizeof last};
    slot = (struct slot){.target = last.unique, .pid = last.pid};
    slot.detail = nesting__hash(slice_of(name.p, strnlen((const char *)name.p, name.n)));
    if (last.opcode == FUSE_LOOKUP) spare(m, device, &slot);
    for (size_t i = 0; i < head->slots; i++) {
        off_t at = (off_t)(LEDGER_HEADER_BYTES + i * sizeof slot);
        if (pread(m->ledger.fd, &slot, sizeof slot, at) == sizeof slot && slot.kind == SLOT_LOOKUP)
            spare(m, device, &slot);
    }
}
