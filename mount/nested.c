/* nested.c - see nested.h. */
#include "mount/nested.h"

#include <linux/fuse.h>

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
