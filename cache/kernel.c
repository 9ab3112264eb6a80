/* kernel.c - lends attributes and directory names to the kernel's cache.
 *
 * Attributes are taken back with a notification. Names are waited out, because the notification for a name can block
 * and can detach mounts below it. A kernel timeout starts only when the calling process runs again, hence the margin.
 */
#include "cache/state.h"

#include <sys/stat.h>

#define LOAN_NS      (CACHE_KERNEL_NS + 900 * NS_PER_MS)
#define BUSY_LOOKUPS 8u               /* within CACHE_KERNEL_NS */
#define RENEW_NS     (20 * NS_PER_MS) /* A name that is looked up this soon after its timeout is still busy. */

static struct entry *lendable(struct cache *c, const struct fs_attr *attr)
{
    if (attr->ino != c->kernel.lendable || !cache__valid_at(c, c->now + CACHE_KERNEL_NS)) return NULL;
    struct entry *e = cache__find(c, attr->ino);
    return e && e->level >= KV_LEASE_ATTR && !e->pins ? e : NULL;
}

bool cache_lend_attr(struct cache *c, const struct fs_attr *attr)
{
    struct entry *e = lendable(c, attr);
    /* A write clears set-id bits, and the kernel does not expect a write to change the mode. */
    if (!e || (S_ISREG(attr->mode) && attr->mode & (S_ISUID | S_ISGID))) return false;
    e->loan.attr_until = c->now + LOAN_NS;
    list_remove(&e->loan.link);
    list_push_back(&c->kernel.lent, &e->loan.link);
    c->kernel.lending = true;
    return true;
}

bool cache_lend_name(struct cache *c, const struct fs_attr *attr)
{
    struct entry *e = S_ISDIR(attr->mode) && c->now >= c->kernel.names_after ? lendable(c, attr) : NULL;
    if (!e) return false;
    bool still_busy = c->now + LOAN_NS < e->loan.name_until + CACHE_KERNEL_NS + RENEW_NS;
    if (!still_busy && cache__burst(&e->loan.lookups, c->now, CACHE_KERNEL_NS) < BUSY_LOOKUPS) return false;
    c->kernel.clear_at = c->kernel.names_until = e->loan.name_until = c->now + LOAN_NS;
    return true;
}

void cache__deliver(struct cache *c, struct kv_call *call, const struct kv_reply *reply)
{
    c->kernel.lendable = kv_is_change(call->op.code) ? 0 : reply->attr.ino;
    call->done(call, reply);
    c->kernel.lendable = 0;
    if (!c->kernel.lending) return;
    c->kernel.lending = false;
    /* The process may have been paused between checking the lease and replying. */
    if (!cache__valid_at(c, clock_now(c->clock))) cache__invalidate_all(c);
}

void cache__invalidate(struct cache *c, struct entry *e)
{
    if (list_empty(&e->loan.link)) return;
    list_remove(&e->loan.link);
    if (c->now >= e->loan.attr_until || c->config.hooks.invalidate(c->config.hooks.arg, e->ino)) e->loan.attr_until = 0;
    c->kernel.clear_at = max_u64(c->kernel.clear_at, e->loan.attr_until);
}

void cache__invalidate_all(struct cache *c)
{
    while (!list_empty(&c->kernel.lent))
        cache__invalidate(c, container_of(c->kernel.lent.next, struct entry, loan.link));
}

enum kv_lease cache__kernel_needs(const struct cache *c, const struct entry *e)
{
    if (c->now < e->loan.attr_until) return KV_LEASE_ATTR;
    return c->now < e->loan.name_until ? KV_LEASE_NAME : KV_LEASE_NONE;
}
