/* forward.c - sends the calls that the cache cannot answer to the cluster.
 *
 * A forwarded call first waits until the local changes that precede it are committed. A forwarded change latches its
 * inodes until the reply brings their new rows: other clients can see the change before that, so the cache must not
 * answer for those inodes in the meantime. A change that meets another mount's lease fails without effect, waits for
 * the recall with LEASE_WAIT, and is sent again. */
#include "base/scoped.h"
#include "kv/proto/volume_changes.h"
#include "mount/cache/request.h"

#include "kv/proto/file_effect.h"
#include "kv/proto/programs.h"
#include "mount/cache/programs.h"

/* ---- new files ----
 *
 * A creation in a directory that other clients share is synchronous, but a write-back mount asks for an exclusive lease
 * on the file, so the writes that follow are local. The file is *new* while it has that lease and is named (paths.h).
 *
 * A client that reads each file at once would pay for a recall every time. The recalls of a directory's new files
 * therefore count as the losses of one lease, which decides whether a creation asks. */

static bool wants_new_file(const struct request *r)
{
    const struct cache *c = r->cache;
    if (!cache_may_write_back(c, r->op.ino)) return false;
    if (r->internal || !c->epoch.credit || c->epoch.state != EPOCH_ACTIVE) return false;
    list_for_each(link, &c->requests.sent)
    {
        if (request_of(link)->slow) return false;
    }
    if (!r->latched.n) return false;
    const struct contention *new_files = r->latched.entry[0]->new_files;
    return !new_files || contention_may_ask(new_files, c->now);
}

static void note_new_file(struct request *r, struct entry *e)
{
    struct cache *c = r->cache;
    if (e->level != KV_LEASE_EXCLUSIVE) return;
    cache__request_unlatch(r); /* The creation itself is no longer in flight. */
    cache__seen_at(c, e, r->op.ino, r->op.name);
    cache__protect_name(c, e);
    if (cache__is_named(c, e)) cache__begin_new(c, e);
}

/* A program renames a new file when it is complete. Its lease goes first, so that the file's reader needs no recall. */
static void end_names(struct cache *c, const struct kv_op *op)
{
    struct entry *e = cache__find_named(c, op->ino, op->name);
    if (e && e->path.is_new && op->code == KV_RENAME) {
        cache__release(c, e, KV_LEASE_SHARED);
        cache__stream_flush(c);
    }
    cache__unname(c, e);
    cache__unname(c, cache__find_named(c, op->ino2, op->name2));
}

/* ---- latches ---- */

static bool removes_names(const struct kv_op *op)
{
    return op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_RENAME;
}

static void make_blind(struct request *r)
{
    /* A CREATE may find an existing file, whose attributes must include all local changes. */
    bool reads_child = r->op.code == KV_CREATE && cache_may_write_back(r->cache, r->op.ino);
    if (r->blind || !(reads_child || removes_names(&r->op))) return;
    r->blind = true;
    r->cache->requests.blind++;
    r->chunk = r->cache->stream.last_change;
    if (!reads_child) cache__invalidate_all(r->cache);
}

static void blind_users_of(struct list *requests, uint64_t dir)
{
    list_for_each(link, requests)
    {
        struct request *r = request_of(link);
        if (r->latched.n && (r->op.ino == dir || r->op.ino2 == dir)) make_blind(r);
    }
}

void cache__names_uncertain(struct cache *c, const struct entry *dir)
{
    if (dir->latches == 0) return;
    blind_users_of(&c->requests.draining, dir->ino);
    blind_users_of(&c->requests.sent, dir->ino);
}

static void latch(struct request *r)
{
    struct footprint f = cache__footprint(r->cache, &r->op);
    for (unsigned i = 0; i < f.n; i++) {
        struct entry *e = f.entry[i];
        if (f.access[i] == KV_ACCESS_WRITE && (e->level < KV_LEASE_SHARED || e->latches)) make_blind(r);
        if (f.access[i] >= KV_ACCESS_WRITE) cache__invalidate(r->cache, e);
        if (f.access[i] >= KV_ACCESS_WRITE) cache__disturb(r->cache, e);
        if (f.access[i] >= KV_ACCESS_WRITE) e->path.own_change = r->cache->now;
        if (f.access[i] >= KV_ACCESS_RIGHTS) e->path.latches++;
        if (r->internal) cache__recall_names(r->cache, e->ino);
        if (r->op.code != KV_WRITE) cache__names_uncertain(r->cache, e);
    }
    for (unsigned i = 0; i < f.n; i++) f.entry[i]->latches++;
    r->latched = f;
}

void cache__request_unlatch(struct request *r)
{
    for (unsigned i = 0; i < r->latched.n; i++)
        r->latched.entry[i]->path.latches -= r->latched.access[i] >= KV_ACCESS_RIGHTS;
    while (r->latched.n) r->latched.entry[--r->latched.n]->latches--;
    r->cache->requests.blind -= r->blind;
    r->blind = false;
}

/* ---- forwarding ---- */

static void on_shrunk(struct kv_call *call, size_t savings)
{
    struct request *r = call->arg;
    r->savings = savings;
    cache__turn_shrink(r->cache->requests.turns, &r->turn, savings);
    cache__wake(r->cache);
}

static void send_op(struct request *r, const struct kv_op *op, void (*done)(struct kv_call *, const struct kv_reply *))
{
    r->in_flight = true;
    r->sent = cache__pace_mark(r->cache->stream.pace, r->cache->now);
    r->call = (struct kv_call){.op = *op, .deadline = r->user->deadline, .done = done, .arg = r};
    if (op->code == KV_WRITE && kv_is_if_leased(op->flags) &&
        !cache__meets_tenure(cache__find(r->cache, op->ino), op->flags))
        r->call.op.flags = kv_if_leased(0);
    r->savings = 0;
    request_move(r, &r->cache->requests.sent);
    if (op->code == KV_WRITE)
        kv_call_in_place(r->cache->client, &r->call, on_shrunk);
    else
        kv_call(r->cache->client, &r->call);
}

void cache__request_end_turn(struct request *r, bool committed)
{
    struct cache *c = r->cache;
    if (committed) cache__turns_committed(c->requests.turns, r->op.data.n - r->savings, r->sent.time, c->now);
    const bool writes = r->op.code == KV_WRITE;
    const bool others_queued = cache__turn_end(c->requests.turns, &r->turn, committed, c->now);
    if (others_queued || (writes && !list_empty(&c->requests.stalled))) cache__wake(c);
}

static void on_recalled(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    cache__enter(r->cache);
    r->in_flight = false;
    if (reply->status < 0) {
        cache__request_end(r, reply->status);
    } else {
        cache__request_forward(r);
    }
}

/* A writer that came before the program goes on (programs.h). Returns whether it has taken the request over. */
static bool outlast_program(struct request *r, const struct kv_reply *reply)
{
    SCOPED_BUF bytes = {0};
    const uint64_t ino = kv_file_effect_of(&r->op).ino;
    if (reply->status != -ETXTBSY || r->abandoned || !cache__is_being_written(r->cache, ino)) return false;
    const struct kv_op awaited = kv_wait_for_programs(ino, KV_WAIT_ENDS_PROGRAMS);
    cache__request_unlatch(r);
    kv_op_encode(&awaited, &bytes, NULL);
    send_op(r, &(struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&bytes)}, on_recalled);
    return true;
}

static void on_awaited(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    cache__enter(r->cache);
    if (!outlast_program(r, reply)) on_recalled(call, reply);
}

static void await_recall(struct request *r)
{
    struct kv_op outline = r->op;
    SCOPED_BUF bytes = {0};
    r->cache->stats.conflicts++;
    for (unsigned i = 0; i < r->latched.n; i++)
        cache__note_missed(r->cache, r->latched.entry[i], KV_LEASE_EXCLUSIVE, CONTENTION_RECALL);
    cache__request_unlatch(r);
    outline.data = (struct slice){0};
    kv_op_encode(&outline, &bytes, NULL);
    send_op(r, &(struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&bytes)}, on_awaited);
}

/* A program can go on using a renamed file or directory without looking it up, and a rescue needs its path. */
static void note_new_names(const struct request *r)
{
    const struct footprint *f = &r->latched;
    const struct kv_op *op = &r->op;
    bool knows_source = f->n > 1 && f->access[1] == KV_ACCESS_MOVE;
    bool knows_target = f->access[f->n - 1] == KV_ACCESS_MOVE;
    for (unsigned i = 0; i < f->n; i++) cache__disturb(r->cache, f->entry[i]); /* The rename may have taken long. */
    if (knows_source) cache__seen_at(r->cache, f->entry[1], op->ino2, op->name2);
    if (knows_target && op->flags & FS_RENAME_EXCHANGE) cache__seen_at(r->cache, f->entry[f->n - 1], op->ino, op->name);
}

/* A removal ends the lease of an inode only by taking its last name. A rename may have moved a lent name into a
 * directory whose lease has not arrived. */
static void settle_loans(const struct request *r, struct slice update)
{
    struct cache *c = r->cache;
    struct reader in = reader_of(update);
    for (unsigned i = 0; i < r->latched.n; i++)
        if (!cache__has_lease(r->latched.entry[i])) cache__recall_names(c, r->latched.entry[i]->ino);
    if (r->internal || kv_lease_renewal_decode(&in).epoch != c->epoch.id) return;
    for (struct kv_lease_image image; kv_lease_image_next(&in, &image);)
        if (image.kind == KV_IMAGE_GONE) loans_removed(c->kernel.names, image.ino);
}

static void take_outcome(struct request *r, const struct kv_reply *reply)
{
    struct cache *c = r->cache;
    bool unknown = reply->status == -EINTR || reply->status == -ETIMEDOUT || reply->status == QE_SESSION;
    if (unknown && !r->withdrawing) cache__epoch_close(c);
    if (reply->status < 0) return;
    c->stats.synchronous_changes++;
    cache__stream_measure(c, r->sent, r->op.data.n - r->savings);
    if (r->traffic == TRAFFIC_LARGE) cache__gaps_committed(c->requests.gaps, c->stream.pace, r->sent);
    if (removes_names(&r->op)) settle_loans(r, reply->update);
    const struct fs_attr before = cache__data_before(c, &r->op);
    cache__apply_update(c, reply->update, r->sent.time);
    cache__learn_modes(&r->latched, reply->update);
    cache__data_changed(c, &r->op, &before, reply);
    cache__note_rewrite(c, &r->op, reply);
    if (r->op.code == KV_RENAME) note_new_names(r);
    if (kv_created(&r->op, reply))
        r->latched.entry[0]->demand.child_misses.count = 0; /* Writing new files is no scan. */
    if (r->op.code == KV_CREATE && kv_created(&r->op, reply)) note_new_file(r, cache__entry(c, reply->attr.ino));
}

/* Completes the reply to a LOOKUP that has overtaken the stream. The name is current if the directory is clean, and
 * the replica has the child's newer attributes, which a lease has protected since before the reply. Returns false if
 * the LOOKUP must be repeated after the stream. */
static bool complete_lookup(struct request *r, struct kv_reply *reply)
{
    struct cache *c = r->cache;
    const struct entry *child = cache__find(c, reply->attr.ino);
    const struct entry *dir = cache__find(c, r->op.ino);
    if (reply->status < 0 || !child || !cache__dirty(c, child)) return true;
    if ((dir && (cache__dirty(c, dir) || dir->latches)) || child->latches || c->requests.blind) return false;
    return child->level >= KV_LEASE_ATTR && cache__valid_at(c, c->now) &&
           fs_getattr(c->fs, child->ino, &reply->attr) == 0;
}

/* If a local change has overtaken a GETATTR, the mount would take the older attributes for another client's change. */
static const struct kv_reply *complete_getattr(const struct request *r, const struct kv_reply *reply,
                                               struct kv_reply *copy)
{
    struct cache *c = r->cache;
    const struct entry *e = reply->status < 0 || r->internal ? NULL : cache__find(c, r->op.ino);
    if (!e || e->chunk <= r->chunk || e->level < KV_LEASE_ATTR || !cache__valid_at(c, c->now)) return reply;
    *copy = *reply;
    return fs_getattr(c->fs, e->ino, &copy->attr) == 0 ? copy : reply;
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct cache *c = cache__enter(r->cache);
    r->in_flight = false;
    cache__request_end_turn(r, reply->status >= 0 && kv_is_change(r->op.code));
    if (reply->status == QE_LEASED && !r->abandoned) {
        await_recall(r);
        return;
    }
    if (outlast_program(r, reply)) return;
    struct kv_reply completed;
    if (r->op.code == KV_GETATTR) reply = complete_getattr(r, reply, &completed);
    if (r->overtakes) {
        completed = *reply;
        reply = &completed;
        r->overtakes = false;
        if (!complete_lookup(r, &completed)) {
            r->chunk = c->stream.last_change;
            cache__request_proceed(r);
            return;
        }
    }
    if (r->latched.n) take_outcome(r, reply);
    if (reply->update.n && !kv_is_change(r->op.code))
        cache__wall_observe(&c->wall, kv_lease_update_time(reply->update), r->sent.time, c->now);
    if (reply->status >= 0 && r->op.code == KV_GETATTR) cache__note_attributes(c, &reply->attr);
    if (reply->status >= 0 && (r->op.code == KV_LOOKUP || kv_created(&r->op, reply)))
        cache__seen_at(c, cache__entry(c, reply->attr.ino), r->op.ino, r->op.name);
    if (r->op.code == KV_SEEK) cache__holes_learn(c, &r->op, reply);
    cache__paths_learn(c, &r->op, reply, r->ordered_at);
    r->user->session = call->session;
    r->user->seq = call->seq;
    cache__epoch_step(c);
    cache__request_finish(r, reply);
}

static void on_uncached_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    cache__enter(r->cache);
    /* A creation times a bare commit. */
    cache__request_end_turn(r, reply->status >= 0 && (r->op.code == KV_WRITE || r->op.code == KV_CREATE));
    r->in_flight = false;
    if (reply->status == QE_LEASED && !r->abandoned) return await_recall(r); /* The session has had a lease. */
    if (outlast_program(r, reply)) return;
    r->user->session = call->session;
    r->user->seq = call->seq;
    cache__request_finish(r, reply);
}

static void on_snapshot_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct cache *c = cache__enter(r->cache);
    r->in_flight = false;
    if (!c->retired && !c->paused) cache__snapshots_learn(c->snapshots, &r->op, r->sent.time, reply);
    cache__request_finish(r, reply);
}

/* After a RELEASE the store may free these unlinked files without a recall. */
static void release_orphans(struct cache *c, struct slice inos)
{
    for (struct reader in = reader_of(inos); reader_left(&in) >= sizeof(uint64_t);) {
        struct entry *e = cache__find(c, get_u64(&in));
        if (e) cache__release(c, e, KV_LEASE_NONE);
    }
    cache__stream_flush(c);
}

/* ---- damaged files ---- */

static void refuse(struct request *r, uint64_t ino, const char *reason)
{
    char path[LOGGED_PATH_BYTES];
    trace_error(r->cache->config.trace, "write-back: refused a rename or link, because %s %s",
                cache__path(r->cache, ino, path, sizeof path), reason);
    r->failure = -EIO;
}

static void refuse_damaged(struct request *r, uint64_t ino)
{
    refuse(r, ino, "has lost changes; write it again or remove it");
}

static void vet_name(struct request *r, const struct kv_reply *reply)
{
    r->vetted++;
    r->vetting = reply->status < 0 ? 0 : reply->attr.ino;
    if (cache__damaged(r->cache, r->vetting)) refuse_damaged(r, r->vetting);
    if (cache__take_incomplete(r->cache, r->vetting))
        refuse(r, r->vetting, "or a directory in it has lost changes; check its contents and repeat the rename");
}

static void on_vetted(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct cache *c = cache__enter(r->cache);
    r->in_flight = false;
    if (reply->status == -EINTR || reply->status == -ETIMEDOUT) {
        r->failure = reply->status;
    } else if (call->op.code == KV_LOOKUP) {
        vet_name(r, reply);
    } else if (reply->status >= 0 && reply->attr.nlink) {
        refuse_damaged(r, call->op.ino);
    } else {
        cache__forget_damage(c, call->op.ino);
    }
    cache__request_proceed(r);
}

/* Asks for the next file that a RENAME would move. Returns false if there is nothing to check. */
static bool vet_rename(struct request *r)
{
    const struct losses *losses = &r->cache->losses;
    unsigned names = r->op.flags & FS_RENAME_EXCHANGE ? 2 : 1;
    if (r->op.code != KV_RENAME || omap_count(losses->damaged) + omap_count(losses->below) == 0) return false;
    struct kv_op op = {.code = KV_GETATTR, .ino = r->vetted ? cache__damaged_below(r->cache, r->vetting) : 0};
    if (!op.ino && r->vetted == names) return false;
    if (!op.ino)
        op = (struct kv_op){
            .code = KV_LOOKUP, .ino = r->vetted ? r->op.ino2 : r->op.ino, .name = r->vetted ? r->op.name2 : r->op.name};
    send_op(r, &op, on_vetted);
    return true;
}

/* ---- the border of volumes that write back (modes.h) ---- */

static void on_located(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    r->in_flight = false;
    if (reply->status == -EINTR || reply->status == -ETIMEDOUT) return cache__request_end(r, reply->status);
    r->is_outside = cache__is_outside(cache__enter(r->cache), reply);
    if (r->is_outside) r->failure = 0;
    cache__request_proceed(r);
}

/* Before a request reports a loss, this asks whether it is outside. Returns false if there is nothing to ask. */
static bool locate(struct request *r)
{
    const struct cache *c = r->cache;
    const bool syncs_after_loss = r->op.code == 0 && (r->op.flags & CACHE_SYNC_LOCATES || cache__loss_unreported(c));
    if (!r->border || !(r->failure || syncs_after_loss)) return false;
    const struct kv_op op = kv_op_volume_settings(r->border);
    r->border = 0;
    send_op(r, &op, on_located);
    return true;
}

static void finish_sync(struct request *r)
{
    struct cache *c = r->cache;
    bool lost = r->op.flags & CACHE_SYNC_PEEK ? cache__loss_unreported(c) : cache__take_loss(c, r->op.ino);
    if (!(r->op.flags & CACHE_SYNC_PEEK) && !r->is_outside) lost |= cache__take_loss(c, 0);
    cache__request_finish(r, &(struct kv_reply){.status = lost || r->failure ? -EIO : 0, .off = r->is_outside});
}

/* ---- waiting for the stream ---- */

/* No lease can be returned while a slow write occupies the link, so readers must not need one back. */
static void give_up_exclusive(struct cache *c)
{
    cache__share_unchanged(c, 0);
    cache__withdraw_exclusive(c);
    cache__stream_flush(c);
}

static void send_request(struct request *r)
{
    struct cache *c = r->cache;
    check(r->chunk <= c->stream.committed);
    if (r->op.code == KV_RELEASE) release_orphans(c, r->op.data);
    const bool has_stream = c->config.writeback || cache_writeback_volumes(c);
    r->slow = r->op.code == KV_WRITE && has_stream && cache__stream_too_slow(c, &r->op);
    if (r->slow) give_up_exclusive(c);
    struct kv_op op = r->op;
    if (op.code == KV_CREATE && wants_new_file(r)) op.flags |= KV_LEASE_NEW_FILE;
    send_op(r, &op, c->config.bytes || c->epoch.state == EPOCH_ACTIVE ? on_reply : on_uncached_reply);
}

static void send_in_turn(struct request *r)
{
    struct cache *c = r->cache;
    if (r->op.code != KV_WRITE ||
        cache__turn_begin(c->requests.turns, &r->turn, r->op.caller.uid, r->op.data.n, c->now))
        send_request(r);
    else
        cache__request_wait(r, &c->requests.sent);
}

void cache__request_send_uncached(struct request *r)
{
    if (r->op.code == KV_WRITE)
        send_in_turn(r);
    else
        send_op(r, &r->op, on_uncached_reply);
}

void cache__send_queued(struct cache *c)
{
    for (struct cache_turn *turn; (turn = cache__turns_next(c->requests.turns, c->now));)
        send_request(container_of(turn, struct request, turn));
}

void cache__request_proceed(struct request *r)
{
    struct cache *c = r->cache;
    if (r->chunk <= c->stream.committed && locate(r)) return;
    if (r->chunk > c->stream.committed || (r->op.code == 0 && !r->is_outside && cache__rescue_busy(c))) {
        if (r->chunk > c->stream.sent) cache__stream_flush(c);
        cache__request_wait(r, &c->requests.draining);
    } else if (r->op.code == 0) {
        finish_sync(r);
    } else if (r->failure) {
        cache__request_end(r, r->failure);
    } else if (r->op.code == KV_LINK && cache__damaged(c, r->op.ino)) {
        refuse_damaged(r, r->op.ino);
        cache__request_end(r, r->failure);
    } else if (!vet_rename(r)) {
        send_in_turn(r);
    }
}

/* Finds the last chunk whose changes the query could observe. A LOOKUP whose child is unknown does not wait for the
 * whole stream, or every path through a contended directory would cost a commit. */
static void order_query(struct request *r)
{
    struct cache *c = r->cache;
    struct footprint f = cache__footprint(c, &r->op);
    r->chunk = f.n ? 0 : c->stream.last_change;
    for (unsigned i = 0; i < f.n; i++) r->chunk = max_u64(r->chunk, f.entry[i]->chunk);
    if (r->op.code == KV_STATFS || r->op.code == KV_VOLUME_STATFS) r->chunk = cache__stream_last_removal(c);
    if (r->op.code == KV_PEEK) r->chunk = cache__entry(c, r->op.ino)->chunk;
    r->overtakes = r->op.code == KV_LOOKUP;
    r->ordered_at = c->now;
}

void cache__request_forward(struct request *r)
{
    if (kv_reads_snapshot(&r->op)) {
        send_op(r, &r->op, on_snapshot_reply);
        return;
    }
    if (kv_is_change(r->op.code)) {
        end_names(r->cache, &r->op);
        latch(r);
        r->border = r->internal ? 0 : cache__border_inode(r->cache, &r->op);
        r->chunk = r->border && cache__is_beside_stream(r->cache, r->border) ? 0 : r->cache->stream.last_change;
        r->vetted = 0;
    } else {
        order_query(r);
    }
    cache__request_proceed(r);
}
