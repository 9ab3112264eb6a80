/* nested.c - see nested.h. */
#include "mount/nested.h"

#include <linux/fuse.h>
#include <unistd.h>

#include "mount/state.h"

void mount__nested_watch(struct request *r, const char *name)
{
    const struct fuse_in_header *header = r->m->in.mem;
    const struct slot slot = {
        .kind = SLOT_LOOKUP, .target = header->unique, .detail = nesting__hash(slice_str(name)), .pid = header->pid};
    check(header->opcode == FUSE_LOOKUP && !r->lookup_slot);
    mount__dentry_key(&r->dentry[0], r->call.op.ino, name);
    r->lookup_slot = mount__slot_new(&r->m->ledger, slot, NULL);
}

bool mount__name_may_be_cached(const struct mount *m, struct slice dentry)
{
    const struct nodes *nodes = &m->nodes;
    if (dentry.n == 0) return false;
    return nodes->incomplete || mount__dentry_get(&nodes->dentries, dentry) ||
           mount__dentry_get(&nodes->special, dentry);
}

enum nesting mount__nesting_of(const struct mount *m, struct slice dentry)
{
    if (!mount__name_may_be_cached(m, dentry)) return NESTING_NONE;
    return nesting__of(m->device, nesting__hash(mount__dentry_name(dentry)));
}

/* Many programs repeat a call after EINTR, so an error that may last becomes ENOMEM. */
int mount__nested_error(const struct mount *m, struct slice dentry, int status)
{
    bool is_gone = status == -ENOENT || status == -ENOTDIR || status == -ESTALE;
    if (is_gone || status == -EINTR || status == -ENOMEM || !mount__nesting_of(m, dentry)) return status;
    int sent = status == -ETIMEDOUT ? -EINTR : -ENOMEM;
    trace_warn(m->trace, "mount: a lookup has failed (%s); it returns %s so that a filesystem below it stays mounted",
               err_text(status), err_name(sent));
    return sent;
}

/* ---- after a crash ---- */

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
