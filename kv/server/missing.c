/* missing.c - has this node all the bytes of its files?
 *
 * It may lack some that others have: its disk was damaged, or it was installed from a snapshot while the only member that had
 * them could not read them. Who reads them gets them from that member, and then they are here, too; until then there is one
 * copy less than there should be. So after each start, and each snapshot that came without some, all extents are gone through,
 * some at a time, and what is not here is read. What nobody gives, or has no space here, is tried again, ever more rarely. */
#include <stdlib.h>

#include "kv/server/server.h"

#define LOOK_MAX     4096u /* extents and files in one step */
#define LOOK_GAP_NS  (10 * NS_PER_MS)
#define READ_MAX     (1u * MIB)
#define AGAIN_NS     (1 * NS_PER_S) /* and twice as late each time, */
#define AGAIN_NS_MAX (3600 * NS_PER_S)
#define TOLD_NS      (4 * NS_PER_S) /* by then it is no matter of entries that are yet to be applied here */

static void look_in(struct kv_server *s, uint64_t ns) { clock_arm(s->clock, &s->missing.timer, clock_now(s->clock) + ns); }

static void was_read(struct log_read *r, int err)
{
    struct kv_server *s = r->arg;
    struct kv__missing *m = &s->missing;
    struct kv__piece piece = {.index = r->index, .off = r->off, .len = r->n};
    free(m->bytes);
    m->bytes = NULL;
    m->left = true; /* or it is here now, unless there is no space: the next round sees */
    if ((err == QE_GONE || err == QE_CORRUPT) && m->again_ns >= TOLD_NS) kv__lost_read(s, m->at.ino, m->at.off, &piece);
    m->at.off += r->n;
    look_in(s, 0);
}

static bool is_here(void *ctx, uint64_t ino, uint64_t off, struct fs_loc loc, uint32_t len)
{
    struct kv_server *s = ctx;
    struct kv__missing *m = &s->missing;
    if (node_has(s->node, loc.index, loc.off, len)) return true;
    m->at = (struct fs_extent_at){.ino = ino, .off = off};
    m->read = (struct log_read){
        .index = loc.index, .off = loc.off, .n = (uint32_t)min_u64(len, READ_MAX), .done = was_read, .arg = s};
    m->read.p = m->bytes = xmalloc(m->read.n);
    return false;
}

static void look(struct timer *t)
{
    struct kv_server *s = t->arg;
    struct kv__missing *m = &s->missing;
    if (node_installing(s->node)) {
        look_in(s, AGAIN_NS);
        return;
    }
    bool more = fs_some_extents(&s->store->fs, &m->at, LOOK_MAX, is_here, s);
    if (m->bytes) {
        node_payload(s->node, &m->read);
    } else if (more) {
        look_in(s, LOOK_GAP_NS);
    } else if (m->left) {
        m->at = (struct fs_extent_at){0};
        m->left = false;
        m->again_ns = min_u64(2 * m->again_ns, AGAIN_NS_MAX);
        look_in(s, m->again_ns);
    }
}

void kv__missing_look(struct kv_server *s)
{
    struct kv__missing *m = &s->missing;
    m->timer.fire = look;
    m->timer.arg = s;
    m->at = (struct fs_extent_at){0};
    m->again_ns = AGAIN_NS / 2;
    if (!m->bytes) look_in(s, 0);
}

void kv__missing_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->missing.timer);
    free(s->missing.bytes);
}
