/* owed.c - regular files that have lost their last name and that this mount may still use.
 *
 * The store keeps such a file until every mount session has released it (KV_RELEASE). A mount uses a file for as long as
 * the kernel refers to it, from the LOOKUP reply to FORGET. That covers O_PATH descriptors and path walks that race with
 * a rename, for which there is no OPEN. UNLINK and RENAME therefore always say `held`.
 *
 * Files are released in background rounds. A round lists what the session owes (KV_OWED), marks the files in use and
 * releases the rest in one operation. It runs shortly after a removal or the last use of a marked file, and when the
 * client reports a removal elsewhere. The client learns of those only every 20 s, so a round that released something is
 * followed by others at growing intervals.
 *
 * The inode of a LOOKUP or CREATE is unknown until its reply. A round therefore releases nothing until those requests
 * have ended that were in flight when it finished listing.
 *
 * The leader also starts a round when it needs the space. A CREATE may itself be waiting for that round, so the round
 * overtakes it, and the CREATE is repeated if it finds an existing file. */
#include "mount/state.h"

#define GIVE_MAX 4096u      /* inos of one RELEASE */
#define PAUSE_MAX (8 * NS_PER_S)
#define BATCH_NS (100 * NS_PER_MS)      /* one round serves a burst of removals */
#define LARGE_FILE (8u * 1024 * 1024)   /* its space is worth a round of its own */
#define OWED_PAGE 512u                  /* inos in a full KV_OWED reply */

static void ask(struct mount *m);

static void round_end(struct mount *m)
{
    struct owed *o = &m->owed;
    bool again = o->again, backlog = o->give.n / 8 == GIVE_MAX;
    o->pause = o->give.n ? NS_PER_S : o->pause < PAUSE_MAX ? 2 * o->pause : 0;
    o->running = o->again = false;
    o->for_space &= again;
    buf_clear(&o->give);
    if (again || o->pause) mount__owed_soon(m, backlog ? 0 : again ? BATCH_NS : o->pause);
}

static void on_given(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    m->owed.calling = false;
    if (reply->status < 0 && reply->status != -EINTR)
        trace_warn(m->trace, "mount: cannot release %zu deleted files: %s", m->owed.give.n / 8,
                   err_text(reply->status));
    round_end(m);
}

static bool keep_if_used(struct mount *m, uint64_t ino)
{
    struct node *n = mount__node_find(m, ino);
    if (m->dead || !n || (!n->opens && !n->lookups)) return false;
    n->owed = true;
    mount__node_settle(m, n);
    mount__dentry_evict(m, ino);
    return true;
}

/* Keeps in `give` what is not in use. */
static void filter(struct mount *m)
{
    struct owed *o = &m->owed;
    size_t kept = 0;
    for (size_t at = 0; at < o->give.n; at += 8) {
        uint64_t ino = load_u64(o->give.p + at);
        if (keep_if_used(m, ino)) continue;
        kept_forget(m->kept, ino);
        if (kept < GIVE_MAX) {
            store_u64(o->give.p + 8 * kept++, ino);
        } else {
            o->again = true;
        }
    }
    o->give.n = 8 * kept;
}

bool mount__owed_gives(const struct mount *m, uint64_t ino)
{
    const struct owed *o = &m->owed;
    if (!o->calling || o->call.op.code != KV_RELEASE) return false;
    for (size_t at = 0; at < o->give.n; at += 8)
        if (load_u64(o->give.p + at) == ino) return true;
    return false;
}

static bool must_wait_for_lookups(struct mount *m)
{
    list_for_each(l, &m->resolving)
    {
        struct request *r = container_of(l, struct request, resolving);
        if (r->resolve_serial >= m->owed.barrier) break;
        if (!m->owed.for_space || (r->call.op.code != KV_CREATE && r->call.op.code != KV_TMPFILE)) return true;
        r->overtaken = true;
    }
    return false;
}

void mount__owed_go_on(struct mount *m)
{
    struct owed *o = &m->owed;
    if (!o->running || o->calling || must_wait_for_lookups(m)) return;
    filter(m);
    if (o->give.n == 0) return round_end(m);
    o->call = (struct kv_call){.op = {.code = KV_RELEASE, .data = buf_slice(&o->give)}, .done = on_given, .arg = m};
    o->calling = true;
    mount__call(m, &o->call);
}

static void on_answer(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    struct owed *o = &m->owed;
    struct reader r = reader_of(reply->data);
    o->calling = false;
    if (reply->status < 0) return round_end(m);
    while (reader_left(&r) >= 8) {
        o->after = get_u64(&r);
        put_u64(&o->give, o->after);
    }
    if (reply->data.n / 8 >= OWED_PAGE) return ask(m);
    o->barrier = m->resolve_serial;
    mount__owed_go_on(m);
}

static void ask(struct mount *m)
{
    struct owed *o = &m->owed;
    o->call = (struct kv_call){.op = {.code = KV_OWED, .ino = o->after, .off = kv_client_session(m->client)},
                               .done = on_answer, .arg = m};
    o->calling = true;
    mount__call(m, &o->call);
}

static void on_timer(struct timer *t)
{
    struct mount *m = t->arg;
    struct owed *o = &m->owed;
    o->due = 0;
    if (!m->client || kv_client_session(m->client) == 0 || (m->dead && !kept_bytes(m->kept, 0))) return;
    o->running = true;
    o->after = 0;
    check(o->give.n == 0);
    ask(m);
}

void mount__owed_soon(struct mount *m, uint64_t delay)
{
    struct owed *o = &m->owed;
    uint64_t at = clock_now(m->clock) + delay;
    if (o->running) {
        o->again = true;
    } else if (!o->due || at < o->due) {
        o->due = at;
        clock_arm(m->clock, &o->timer, at);
    }
}

void mount__owed_after_removal(struct mount *m, const struct node *n)
{
    mount__owed_soon(m, n && n->pages.size >= LARGE_FILE ? 0 : BATCH_NS);
}

void mount__owed_hold(struct request *r)
{
    r->resolve_serial = r->m->resolve_serial++;
    list_push_back(&r->m->resolving, &r->resolving);
}

void mount_owed(void *mount)
{
    struct mount *m = mount;
    if (m->client) mount__owed_soon(m, 0);
}

void mount_space_needed(void *mount)
{
    struct mount *m = mount;
    if (m->kept) kept_poll(m->kept); /* The leader uses the same frame when it wants dirty pages. */
    m->owed.for_space = true;
    mount__owed_go_on(m);
}

/* The new session owes nothing: what had no name is gone, and its handles give ESTALE. */
void mount__owed_forget(struct mount *m)
{
    uint64_t gone = 0;
    for (size_t i = 0; i < m->nodes.nbuckets; i++) {
        for (struct node *n = m->nodes.buckets[i], *next; n; n = next) {
            next = n->next;
            if (!n->owed) continue;
            gone++;
            n->owed = false;
            mount__node_settle(m, n);
        }
    }
    trace_warn(m->trace, "mount: the session expired; %llu deleted files that were still in use now return ESTALE",
               (unsigned long long)gone);
}

void mount__owed_init(struct mount *m) { m->owed.timer = (struct timer){.fire = on_timer, .arg = m}; }

void mount__owed_free(struct mount *m)
{
    struct owed *o = &m->owed;
    clock_disarm(m->clock, &o->timer);
    if (o->calling) mount__call_cancel(m, &o->call);
    clock_disarm(m->clock, &o->timer);
    buf_free(&o->give);
}
