/* events.c - follows the change feed, finds out what the kernel holds, and has each change replayed in turn.
 *
 * The position in the feed is in the ledger, so a successor continues there. It can repeat the change that was being
 * replayed. If the nodes no longer have the position, the mount signals a gap. */
#include "mount/inotify/replay.h"

#include <linux/fuse.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/inotify/postponed.h"

#define POLL_NS         (10 * NS_PER_MS) /* between two polls, so that a busy cluster sends changes in batches */
#define RETRY_NS        (250 * NS_PER_MS)
#define BACKLOG_BYTES   (16 * KIB) /* A reply of this size may have more changes after it. */
#define ATTEMPTS_MAX    16U
#define CLOSE_NS        (200 * NS_PER_MS) /* A change waits this long for a program to close one of its names. */
#define CLOSE_POLL_NS   (5 * NS_PER_MS)
#define CLOSE_WAITS_MAX 2U               /* waits in vain for one reply of the feed */
#define SETTLE_NS       (20 * NS_PER_MS) /* for a program to follow a directory that has moved */
#define YIELD_NS        NS_PER_S         /* the longest that a change waits for such programs */

struct inotify {
    struct mount *m;
    struct inotify_ledger *state;
    struct timer timer;
    bool stopped, advancing, yielding;
    bool signalled;      /* the queue has the events for a gap */
    struct kv_call call; /* a poll, a subscription or a lookup */
    bool calling;
    int logged_error;
    uint64_t poll_at;
    struct kv_feed_cursor polled_to;
    struct change_queue queue;
    struct kv_change upcoming; /* from the queue; its kind is 0 if there is none */
    struct postponed *postponed;
    unsigned close_waits;
    /* The names that local programs have changed since the last poll, and before it. A complete reply to a poll has all
     * the changes that preceded the second set. */
    struct omap *local_names[2];
    bool caught_up;
    enum { IDLE, LOOKING, REPLAYING } phase; /* of `change` */
    struct kv_change change;
    struct kernel_view view;
    struct name_record records[2];
    unsigned names_seen, attempts;
    unsigned alias;   /* A change is replayed in each of the kernel's inodes for its directory. */
    uint64_t used[2]; /* node ids that the gate has found in use */
    uint64_t begun, first_turn, paused_until;
    struct replay_plan plan;
    unsigned steps_given, steps_counted;
    struct replay replay;
};

static void advance(void *arg);

static void send_call(struct inotify *in, struct kv_op op, void (*done)(struct kv_call *, const struct kv_reply *))
{
    in->calling = true;
    in->call = (struct kv_call){.op = op, .done = done, .arg = in};
    if (op.code == KV_LOOKUP)
        mount__call(in->m, &in->call);
    else
        kv_call(in->m->client, &in->call);
}

/* A crash between the stores repeats changes instead of skipping them. */
static void move_cursor(struct inotify *in, struct kv_feed_cursor to)
{
    volatile struct kv_feed_cursor *cursor = &in->state->cursor;
    if (cursor->revision != to.revision) cursor->position = 0;
    cursor->revision = to.revision;
    cursor->position = to.position;
}

/* ---- what the kernel holds ---- */

/* The mount's tables miss inodes after a crash, and once they have reached their limit. The kernel then has to be
 * asked, by an invalidation that fails for an unknown inode. */
static bool kernel_holds(struct inotify *in, uint64_t id)
{
    struct mount *m = in->m;
    const struct node *n = mount__node_find(m, id);
    if (!id || id == m->root.ino || (n && n->lookups)) return id != 0;
    if (!m->nodes.incomplete || id == FUSE_ROOT_ID || replay__is_stand_in(id)) return false;
    if (fuse_lowlevel_notify_inval_inode(m->se, id, -1, 0) != 0) return false;
    mount__node_get(m, id)->lookups = 1;
    return true;
}

/* Returns one of the kernel's node ids for the directory after skipping some, or 0. */
static uint64_t held_directory(struct inotify *in, uint64_t ino, unsigned skip)
{
    if (!ino || (kernel_holds(in, ino) && skip-- == 0)) return ino;
    for (const struct node *n = mount__node_bucket(in->m, ino); n; n = n->next)
        if (n->ino != ino && mount__inode_of(n->ino) == ino && n->lookups && skip-- == 0) return n->ino;
    return 0;
}

static struct name_view *view_of(struct inotify *in, unsigned side) { return side ? &in->view.to : &in->view.at; }

static void on_looked_up(struct kv_call *call, const struct kv_reply *reply)
{
    struct inotify *in = call->arg;
    struct name_view *view = view_of(in, in->names_seen - 1);
    uint64_t truth = reply->status < 0 ? 0 : reply->attr.ino;
    char name[FS_NAME_MAX + 1];
    in->calling = false;
    if (in->stopped) return;
    if (!view->bound && kernel_holds(in, truth)) view->bound = truth;
    view->current = truth ? mount__inode_of(view->bound) == truth : reply->status != -ENOENT;
    /* An inode that has not been looked up since the crash is still where it was. */
    if (!view->bound && view == &in->view.at && in->change.kind != KV_CHANGE_CREATED &&
        kernel_holds(in, in->change.ino) && !mount__dentry_locate(&in->m->nodes.dentries, in->change.ino, name))
        view->bound = in->change.ino;
    advance(in);
}

/* Only a name that the kernel may hold is looked up, so most changes need no request and recall no lease. */
static void look_at_name(struct inotify *in, unsigned side)
{
    const struct kv_entry_name *entry = side ? &in->change.to : &in->change.at;
    struct name_view *view = view_of(in, side);
    struct name_record *record = &in->records[side];
    *view = (struct name_view){.dir = held_directory(in, entry->dir, in->alias)};
    buf_clear(&record->key);
    if (!view->dir) return;
    put_u64(&record->key, view->dir);
    put_bytes(&record->key, entry->name);
    record->node = mount__dentry_get(&in->m->nodes.dentries, buf_slice(&record->key));
    if (kernel_holds(in, record->node)) view->bound = record->node;
    const struct node *n = mount__node_find(in->m, record->node);
    record->lookups = n ? n->lookups : 0;
    if (view->bound ? plan__needs_truth(&in->change, view->bound) : in->m->nodes.incomplete)
        send_call(in, (struct kv_op){.code = KV_LOOKUP, .ino = entry->dir, .name = entry->name}, on_looked_up);
}

static void look_at_users(struct inotify *in, unsigned side)
{
    struct name_view *view = view_of(in, side);
    struct slice key = buf_slice(&in->records[side].key), unused;
    if (!view->bound) return;
    view->in_use = gate__has_handles(in->m, view->bound) || view->bound == in->used[0] || view->bound == in->used[1];
    view->local = omap_get(in->local_names[0], key, &unused) || omap_get(in->local_names[1], key, &unused);
    if (mount__inode_of(view->bound) == mount__inode_of(in->change.ino)) in->change.ino = view->bound;
}

static void note_local_name(struct inotify *in, struct slice key)
{
    struct reader fields = reader_of(key);
    if (!key.n) return;
    uint64_t dir = mount__inode_of(get_u64(&fields));
    postponed__supersede(in->postponed, (struct kv_entry_name){dir, get_bytes(&fields, reader_left(&fields))});
    if (in->polled_to.revision) omap_put(in->local_names[0], key, (struct slice){0});
}

static void age_local_names(struct inotify *in)
{
    omap_free(in->local_names[1]);
    in->local_names[1] = in->local_names[0];
    in->local_names[0] = omap_new();
    in->caught_up = false;
}

/* ---- one change ---- */

static void begin_attempt(struct inotify *in)
{
    in->phase = LOOKING;
    in->names_seen = in->steps_given = in->steps_counted = 0;
    in->attempts++;
}

/* Returns false if no change waits. Postponed changes get one turn for each reply of the feed. */
static bool begin_change(struct inotify *in)
{
    struct postponed_change item;
    in->begun = clock_now(in->m->clock);
    in->view = (struct kernel_view){.repeated = true};
    if (!in->upcoming.kind && !queue__next(&in->queue, &in->upcoming)) {
        if (!postponed__take_due(in->postponed, in->queue.filled_at, &item)) return false;
    } else if (postponed__take_before(in->postponed, &in->upcoming, &item)) {
        in->view.last_turn = true;
    } else {
        item = (struct postponed_change){in->upcoming, in->begun};
        in->upcoming = (struct kv_change){0};
        in->view.repeated = false;
    }
    in->change = item.change;
    in->first_turn = item.since;
    in->attempts = in->alias = 0;
    in->used[0] = in->used[1] = 0;
    begin_attempt(in);
    return true;
}

static void end_change(struct inotify *in)
{
    const struct postponed_change rest = {in->plan.rest, in->first_turn};
    in->m->ledger.head->inotify_weakened += in->plan.weakened && !in->view.repeated;
    if (rest.change.kind) {
        in->state->closes_pending = true;
        in->state->missed += !postponed__add(in->postponed, rest, clock_now(in->m->clock));
    }
    in->alias++;
    if (!rest.change.kind &&
        (held_directory(in, in->change.at.dir, in->alias) || held_directory(in, in->change.to.dir, in->alias))) {
        in->view.must_split = in->change.at.dir != in->change.to.dir;
        return begin_attempt(in);
    }
    if (in->change.next.revision) move_cursor(in, in->change.next);
    in->phase = IDLE;
}

static void look(struct inotify *in)
{
    if (in->names_seen < 2) return look_at_name(in, in->names_seen++);
    for (unsigned side = 0; side < 2; side++) look_at_users(in, side);
    in->view.holds_inode = kernel_holds(in, in->change.ino);
    in->view.holds_replaced = kernel_holds(in, in->change.replaced);
    if (S_ISDIR(in->change.type) && !in->view.holds_inode && held_directory(in, in->change.ino, 0)) {
        in->change.ino = held_directory(in, in->change.ino, 0);
        in->view.holds_inode = true;
    }
    struct name_view *at = &in->view.at;
    if (!at->current && at->bound == in->change.ino && replay__is_elsewhere(in->m, at->bound, at->dir)) at->bound = 0;
    in->plan = plan__change(&in->change, &in->view);
    in->phase = REPLAYING;
}

/* ESTALE and ENOENT mean that the kernel has dropped the inode, so nobody watches it. */
static void count_step(struct inotify *in)
{
    int result = in->replay.result;
    if (result == ETIMEDOUT) {
        in->steps_given--;
        return;
    }
    enum replay_action action = in->plan.steps[in->steps_counted++].action;
    if (action == REPLAY_RESTORE) return;
    if (result == EAGAIN && in->replay.used) in->used[in->used[0] != 0] = in->replay.used;
    if (result == EAGAIN && in->attempts < ATTEMPTS_MAX) return begin_attempt(in);
    if (result && action == REPLAY_MOVE) {
        in->view.must_split = true;
        return begin_attempt(in);
    }
    in->state->events += !result;
    if (!result || result == ESTALE || result == ENOENT) return;
    in->state->missed++;
    if (in->m->debug)
        trace_debug(in->m->trace, "inotify: missed a change of inode %llu: %s", (unsigned long long)in->change.ino,
                    err_text(-result));
}

/* The kernel can move a directory's entry during a lookup only while the helper holds none of its locks (moves.h). A
 * lookup of a directory that has just been moved therefore goes first. */
static bool must_yield(const struct inotify *in, uint64_t now)
{
    const struct mount *m = in->m;
    bool moves_directory = in->change.kind == KV_CHANGE_MOVED && S_ISDIR(in->change.type) && in->view.holds_inode;
    if (now >= in->begun + YIELD_NS) return false;
    if (moves_directory && now < in->queue.filled_at + SETTLE_NS) return true;
    for (const struct move_attempt *a = m->moves.attempts; a < m->moves.attempts + MOVE_ATTEMPTS_MAX; a++)
        if (a->id && now < a->since + SETTLE_NS) return true;
    list_for_each(l, &m->resolving)
    {
        const struct request *r = container_of(l, struct request, resolving);
        if (r->call.op.code != KV_LOOKUP) continue;
        if (r->phase == REQUEST_PARKED || (moves_directory && r->call.op.ino == in->change.to.dir)) return true;
    }
    return false;
}

/* Most programs that find a name first are scanning, and soon close it. A short wait keeps the events in order. */
static bool awaits_close(struct inotify *in, uint64_t now)
{
    const struct kernel_view *view = &in->view;
    bool blocked = (view->at.in_use && view->at.current) || (view->to.in_use && view->to.current) || in->plan.rest.kind;
    if (!blocked || !plan__changes_names(&in->change)) return false;
    if ((view->repeated && !view->last_turn) || in->close_waits >= CLOSE_WAITS_MAX) return false;
    if (now >= in->begun + CLOSE_NS) in->close_waits++;
    return now < in->begun + CLOSE_NS;
}

static void pause_attempt(struct inotify *in)
{
    in->used[0] = in->used[1] = 0;
    in->attempts = 0;
    begin_attempt(in);
    in->paused_until = clock_now(in->m->clock) + CLOSE_POLL_NS;
}

/* The plan may be out of date after the wait, so a change that has not begun is planned again. */
static bool yield(struct inotify *in)
{
    uint64_t now = clock_now(in->m->clock);
    bool waited = in->yielding;
    in->yielding = must_yield(in, now);
    if (in->yielding) clock_arm(in->m->clock, &in->timer, now + MOVE_POLL_NS);
    if (waited && !in->yielding && !in->steps_given) {
        in->attempts--;
        begin_attempt(in);
    }
    return in->yielding;
}

/* Returns false if it has to wait. */
static bool replay(struct inotify *in)
{
    if (in->replay.step) return false;
    if (in->steps_counted < in->steps_given) {
        count_step(in);
    } else if (in->steps_given == in->plan.count) {
        end_change(in);
    } else if (yield(in)) {
        return false;
    } else if (in->phase == REPLAYING) {
        if (!replay__offer(&in->replay, &in->plan.steps[in->steps_given], in->records)) return false;
        in->steps_given++;
    }
    return true;
}

/* ---- the feed ---- */

static void add_directory(struct inotify *in, uint64_t id)
{
    queue__add(&in->queue, &(struct kv_change){.kind = KV_CHANGE_ATTRIBUTES, .ino = id, .type = S_IFDIR});
}

static void signal_gap(struct inotify *in)
{
    const struct mount *m = in->m;
    in->state->gaps++;
    trace_warn(m->trace, "inotify: some changes were missed; the watched directories get IN_ATTRIB");
    queue__distrust_hints(&in->queue);
    add_directory(in, m->root.ino);
    for (size_t i = 0; i < m->nodes.nbuckets; i++)
        for (const struct node *n = m->nodes.buckets[i]; n; n = n->next)
            if (n->lookups && S_ISDIR(n->attr.mode) && n->ino != m->root.ino) add_directory(in, n->ino);
}

static void retry_later(struct inotify *in, int err)
{
    if (err != in->logged_error)
        trace_warn(in->m->trace, "inotify: cannot follow the changes: %s",
                   err == -EOPNOTSUPP ? "that needs release 0.4.0 on all nodes" : err_text(err));
    in->logged_error = err;
    in->poll_at = clock_now(in->m->clock) + RETRY_NS;
}

static void on_subscribed(struct kv_call *call, const struct kv_reply *reply)
{
    struct inotify *in = call->arg;
    in->calling = false;
    if (in->stopped) return;
    if (reply->status < 0) {
        in->state->gap = true;
        retry_later(in, reply->status);
    } else {
        in->polled_to = (struct kv_feed_cursor){reply->index + 1, 0};
    }
    advance(in);
}

static void on_polled(struct kv_call *call, const struct kv_reply *reply)
{
    struct inotify *in = call->arg;
    struct reader data = reader_of(reply->data);
    in->calling = false;
    if (in->stopped) return;
    if (reply->status == QE_GONE) {
        in->state->gap = true;
        in->polled_to.revision = 0;
    } else if (reply->status < 0) {
        retry_later(in, reply->status);
    } else {
        bool complete = reply->data.n < BACKLOG_BYTES;
        in->polled_to.revision = get_u64(&data);
        in->polled_to.position = get_u64(&data);
        if (!queue__fill(&in->queue, get_bytes(&data, reader_left(&data)), complete, clock_now(in->m->clock)))
            in->state->gap = true;
        in->state->closes_pending |= in->queue.unhinted != 0;
        if (in->state->gap) signal_gap(in);
        in->signalled = in->state->gap;
        in->logged_error = 0;
        in->caught_up = complete;
        in->close_waits = 0;
        if (!complete) in->poll_at = 0;
    }
    advance(in);
}

/* Runs when all received changes have been replayed. */
static void poll_feed(struct inotify *in)
{
    struct mount *m = in->m;
    uint64_t now = clock_now(m->clock), session = kv_client_session(m->client);
    move_cursor(in, in->polled_to);
    in->state->closes_pending = in->queue.unhinted || postponed__count(in->postponed);
    if (in->caught_up) age_local_names(in);
    if (in->signalled) in->state->gap = false;
    in->signalled = false;
    if (now < in->poll_at) return clock_arm(m->clock, &in->timer, in->poll_at);
    in->poll_at = now + POLL_NS;
    if (!in->polled_to.revision)
        send_call(in, (struct kv_op){.code = KV_FEED_SUBSCRIBE}, on_subscribed);
    else if (session && m->root.ino)
        send_call(in, kv_op_feed_poll(session, m->root.ino, in->polled_to), on_polled);
    else
        clock_arm(m->clock, &in->timer, now + RETRY_NS);
}

/* Returns whether another step may be possible. For an upgrade, the replay stops between two changes. */
static bool step(struct inotify *in)
{
    if (in->stopped || in->calling) return false;
    if (in->m->upgrade.phase != UPGRADE_NONE && in->phase == IDLE) {
        clock_arm(in->m->clock, &in->timer, clock_now(in->m->clock) + RETRY_NS);
        return false;
    }
    if (clock_now(in->m->clock) < in->paused_until) {
        clock_arm(in->m->clock, &in->timer, in->paused_until);
        return false;
    }
    if (in->phase == REPLAYING) return replay(in);
    if (in->phase == LOOKING) {
        look(in);
        if (in->phase == REPLAYING && awaits_close(in, clock_now(in->m->clock))) pause_attempt(in);
    } else if (!begin_change(in)) {
        poll_feed(in);
        return false;
    }
    return true;
}

/* A lookup can complete inside step(). */
static void advance(void *arg)
{
    struct inotify *in = arg;
    if (in->advancing) return;
    in->advancing = true;
    while (step(in)) continue;
    in->advancing = false;
}

static void on_timer(struct timer *timer) { advance(timer->arg); }

/* ---- the interface ---- */

int mount__inotify_check(const struct mount_options *o, struct buf *why)
{
    if (o->readonly) {
        mount__say(why, "-o inotify needs a writable mount and identity; give programs a read-only bind mount instead");
        return -EROFS;
    }
    if (helper__permitted()) return 0;
    mount__say(why, "-o inotify needs Linux 5.12, and root with the capabilities SYS_ADMIN and DAC_READ_SEARCH");
    return -EPERM;
}

void mount__inotify_start(struct mount *m)
{
    struct inotify *in = m->inotify = xcalloc(1, sizeof *in);
    in->m = m;
    in->state = &m->ledger.head->inotify;
    in->state->gap |= in->state->closes_pending;
    in->polled_to = in->state->cursor;
    in->timer = (struct timer){.fire = on_timer, .arg = in};
    queue__init(&in->queue);
    in->postponed = postponed__new();
    for (unsigned i = 0; i < 2; i++) in->local_names[i] = omap_new();
    replay__init(&in->replay, m, advance, in);
    advance(in);
}

bool mount__inotify_intercept(struct mount *m) { return replay__intercept(&m->inotify->replay, m->in.mem); }

void mount__inotify_note_reply(const struct request *r, const struct kv_reply *reply)
{
    struct inotify *in = r->m->inotify;
    const struct kv_op *op = &r->call.op;
    if (reply->status < 0) return mount__hints_change_failed(r);
    if (!in) return;
    if (op->code == KV_LOOKUP) gate__note_lookup(in->replay.gate, fuse_req_ctx(r->req)->pid, reply->attr.ino);
    if (!kv_is_change(op->code)) return;
    for (unsigned side = 0; side < 2; side++) note_local_name(in, buf_slice(&r->dentry[side]));
}

bool mount__inotify_allows_loans(const struct mount *m)
{
    return !m->inotify || clock_now(m->clock) >= m->inotify->replay.loans_after;
}

bool mount__inotify_postpone(struct request *r, const struct kv_reply *reply)
{
    return r->m->inotify && replay__postpone(&r->m->inotify->replay, r, reply);
}

void mount__inotify_stop(struct mount *m)
{
    struct inotify *in = m->inotify;
    if (!in || in->stopped) return;
    in->stopped = true;
    clock_disarm(m->clock, &in->timer);
    if (in->calling && in->call.op.code == KV_LOOKUP) mount__call_cancel(m, &in->call);
    if (in->calling) kv_cancel(m->client, &in->call);
    replay__stop(&in->replay);
}

void mount__inotify_free(struct mount *m)
{
    struct inotify *in = m->inotify;
    if (!in) return;
    replay__free(&in->replay);
    queue__free(&in->queue);
    postponed__free(in->postponed);
    for (unsigned i = 0; i < 2; i++) omap_free(in->local_names[i]);
    for (unsigned side = 0; side < 2; side++) buf_free(&in->records[side].key);
    free(in);
}
