/* refresh.c - keeps the last known replies current, because no program may examine the mount point before an outage.
 *
 * Each second, a round asks the cache for the attributes of each directory, which costs nothing while the mount has the
 * lease. After a recall, the query would take the lease from the writer and interrupt its write-back. It therefore
 * waits, and waits longer each time that the lease is gone again at once. */
#include "kv/promise.h"
#include "mount/quickstat/state.h"

#define ROUND_NS       NS_PER_S
#define FIRST_PAUSE_NS (2 * NS_PER_S)
#define PAUSE_MAX_NS   (60 * NS_PER_S) /* also for the free space, which no lease covers */

enum { PAUSE_GROWTH = 4 };

static void begin_round(struct known_dir *known, uint64_t now)
{
    const struct mount *m = known->m;
    bool is_leased = cache_is_leased(m->cache, known->dir ? known->dir : m->root.ino);
    if (is_leased) known->refresh.pause = FIRST_PAUSE_NS;
    if (!known->refresh.due) known->refresh.due = now + known->refresh.pause;
    if (!is_leased && now < known->refresh.due) return;
    if (!is_leased)
        known->refresh.pause = min_u64(max_u64(PAUSE_GROWTH * known->refresh.pause, FIRST_PAUSE_NS), PAUSE_MAX_NS);
    known->refresh.due = 0;
    known->refresh.wanted = QUERY_BIT(ROOT_ATTR);
    if (is_leased && now < known->refresh.space_due) return;
    known->refresh.wanted |= QUERY_BIT(ROOT_STATFS);
    known->refresh.space_due = now + PAUSE_MAX_NS;
}

static void on_fetched(struct kv_call *call, const struct kv_reply *reply)
{
    struct known_dir *known = call->arg;
    enum root_query query = quickstat__query_of(&call->op);
    quickstat__note(known->m, known->dir, query, reply);
    known->refresh.calling = false;
    if (query == ROOT_ATTR && known->attr.has_xattr && known->attr.ctime != known->refresh.xattrs_ctime) {
        known->refresh.wanted |= XATTR_QUERIES;
        known->refresh.xattrs_ctime = known->attr.ctime;
    }
    if (reply->status < 0 && reply->status != -ENODATA) {
        known->refresh.wanted = 0;
        known->refresh.xattrs_ctime = 0;
    }
    if (known->refresh.wanted) clock_arm(known->m->clock, &known->m->quickstat->refresh, 0);
}

static void send_wanted(struct known_dir *known)
{
    enum root_query query = (enum root_query)__builtin_ctz(known->refresh.wanted);
    known->refresh.wanted &= ~QUERY_BIT(query);
    known->refresh.call =
        (struct kv_call){.op = quickstat__op_of(known->m, known->dir, query), .done = on_fetched, .arg = known};
    known->refresh.calling = true;
    mount__call(known->m, &known->refresh.call);
}

/* The silence is measured in advance, so that a program that examines several mounts does not wait for each. */
static void on_timer(struct timer *timer)
{
    struct mount *m = timer->arg;
    struct quickstat *q = m->quickstat;
    uint64_t now = clock_now(m->clock);
    if (!m->ledger.head->quickstat || m->ledger.head->ending) return;
    bool begins_round = now >= q->round_due;
    if (begins_round) q->round_due = now + ROUND_NS;
    clock_arm(m->clock, timer, q->round_due);
    if (begins_round && (!kv_client_traffic(m->client) || quickstat__find_known(m, 0)->refresh.calling))
        mount_silence(m);
    if (!m->root.ino) return;
    if (begins_round) quickstat__watch_bound(m);
    list_for_each(link, &q->known)
    {
        struct known_dir *known = container_of(link, struct known_dir, link);
        if (known->refresh.calling) continue;
        if (begins_round && !known->refresh.wanted) begin_round(known, now);
        if (known->refresh.wanted) send_wanted(known);
    }
}

void mount__last_known_fetch(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    if (!m->ledger.head->quickstat || m->stopping) return;
    quickstat__load(m);
    q->round_due = 0;
    q->refresh.fire = on_timer;
    q->refresh.arg = m;
    clock_arm(m->clock, &q->refresh, 0);
}
