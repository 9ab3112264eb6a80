/* kept_file.c - see kept_file.h. */
#include "mount/cache/kept_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define RUN_BYTES      ((size_t)1 * MIB) /* of one read or write */
#define MISMATCHES_MAX 8u                /* A flush must end, although another mount keeps writing to the file. */
#define REASON_BYTES   160u
#define PATH_WAIT_NS   (2 * NS_PER_S)

struct action {
    struct list link;
    struct kept_file *file;
    enum kept_purpose purpose;
    struct kv_call *user; /* may be NULL */
    struct buf data;      /* of the user's operation */
    struct timer deadline;
    unsigned mismatches;
    bool cannot_mark; /* The cluster has refused the mark, for example because it is demoted. */
    bool accepted;    /* The cluster has accepted a write of this action. */
};

static struct action *first_action(const struct kept_file *f)
{
    return container_of(f->actions.next, struct action, link);
}

static bool is_shortage(int status) { return status == -ENOSPC || status == -EDQUOT; }

static uint8_t error_flag(const struct kept_file *f) { return f->refusal == -EDQUOT ? KV_KEPT_QUOTA : 0; }

/* Whether the mark is missing or has another error. After a timeout, the pages can be sent as soon as a mark could. */
static bool needs_marking(const struct kept_file *f)
{
    if (!is_shortage(f->refusal)) return false;
    return !(f->mark & KV_KEPT_HELD) || (f->mark & KV_KEPT_QUOTA) != error_flag(f);
}

const char *cache__kept_path(struct kept_file *f)
{
    char space[LOGGED_PATH_BYTES];
    const char *path = cache__path(f->cache, f->ino, space, sizeof space);
    if (path[0] != '?' || f->path.n == 0) {
        buf_clear(&f->path);
        buf_append(&f->path, path, strlen(path) + 1);
    }
    return (const char *)f->path.p;
}

/* ---- the pages ---- */

uint64_t cache__kept_owned(const struct omap *owned, uint32_t owner)
{
    struct slice value;
    return omap_get(owned, slice_of(&owner, sizeof owner), &value) ? load_u64(value.p) : 0;
}

static void replace_share(struct kept_file *f, uint64_t bytes)
{
    const struct slice key = slice_of(&f->owner, sizeof f->owner);
    uint64_t total = cache__kept_owned(f->owned, f->owner);
    check(total >= f->counted);
    total = total - f->counted + bytes;
    f->counted = bytes;
    if (total)
        omap_put(f->owned, key, slice_of(&total, sizeof total));
    else
        omap_del(f->owned, key);
}

void cache__kept_count(struct kept_file *f, uint32_t owner)
{
    if (owner != f->owner) replace_share(f, 0);
    f->owner = owner;
    if (f->counted != f->pages.bytes) replace_share(f, f->pages.bytes);
}

/* Removes the pages in [off, end) up to this serial number, and returns their bytes. It must be at least f->dated,
 * because the contents are read again only under newer pages. */
static uint64_t drop(struct kept_file *f, uint64_t off, uint64_t end, uint64_t serial)
{
    check(serial >= f->dated);
    cache__overlay_clear(&f->below, off, end, UINT64_MAX);
    uint64_t bytes = cache__overlay_clear(&f->pages, off, end, serial);
    cache__kept_count(f, f->owner);
    return bytes;
}

void cache__kept_push_range(struct buf *ranges, uint64_t off, uint64_t end)
{
    if (ranges->n && load_u64(ranges->p + ranges->n - sizeof end) == off)
        ranges->n -= sizeof end;
    else
        put_u64(ranges, off);
    put_u64(ranges, end);
}

void cache__kept_add(struct kept_file *f, uint64_t off, struct slice data, int refusal)
{
    check(refusal < 0);
    drop(f, off, off + data.n, UINT64_MAX);
    cache__kept_push_range(&f->added, off, off + data.n);
    f->uncertain |= f->serial == 0; /* Writes of other pages have bypassed the queue, and may be in flight. */
    cache__overlay_put(&f->pages, (struct overlay_piece){.off = off, .serial = ++f->serial, .data = data});
    f->refusal = refusal;
    f->uncertain |= !is_shortage(refusal);
}

struct loss_report {
    struct kv_call call;
    const struct trace *trace;
    uint64_t bytes;
    char reason[REASON_BYTES];
};

static void log_loss(const struct loss_report *report, const char *prefix, struct slice path)
{
    trace_error(report->trace, "mount: lost %llu bytes that programs stored to a mapping of %s%.*s (inode %llu): %s",
                (unsigned long long)report->bytes, prefix, (int)min_u64(path.n, LOGGED_PATH_BYTES),
                (const char *)path.p, (unsigned long long)report->call.op.ino, report->reason);
}

static void on_lost_path(struct kv_call *call, const struct kv_reply *reply)
{
    const bool is_known = reply->status >= 0 && reply->data.n;
    log_loss(call->arg, is_known ? "/" : "", is_known ? reply->data : slice_str("a file whose name is unknown"));
    free(call->arg);
}

/* After a crash, the mount knows no names and has to ask the cluster. */
void cache__kept_log_loss(struct cache *c, const char *path, uint64_t ino, uint64_t bytes, const char *reason)
{
    struct loss_report *report = xmalloc(sizeof *report);
    *report = (struct loss_report){.trace = c->config.trace, .bytes = bytes};
    snprintf(report->reason, sizeof report->reason, "%s", reason);
    report->call = (struct kv_call){.op = {.code = KV_INODE_PATH, .ino = ino}, .done = on_lost_path, .arg = report};
    report->call.deadline = clock_now(c->clock) + PATH_WAIT_NS;
    if (path[0] == '?' && !c->retired) return cache__forward(cache__enter(c), &report->call);
    log_loss(report, "", slice_str(path));
    free(report);
}

static void lose(struct kept_file *f, uint64_t serial, const char *reason)
{
    struct cache *c = f->cache;
    uint64_t bytes = drop(f, 0, UINT64_MAX, serial);
    if (bytes == 0) return;
    cache__kept_log_loss(c, cache__kept_path(f), f->ino, bytes, reason);
    cache_mark(c, (struct cache_mark){CACHE_MARK_UNSYNCED, f->ino, 0}, 0);
    c->config.hooks.lost(c->config.hooks.arg, f->ino);
}

/* Stores the range [*off, *end) that the successful call has replaced. Returns false if that is empty. */
static bool replaced_by_call(const struct kept_file *f, const struct kv_reply *reply, uint64_t *off, uint64_t *end)
{
    const struct kv_op *op = &f->call.op;
    *off = *end = 0;
    if (op->code == KV_WRITE) {
        *off = reply->off;
        *end = *off + op->data.n;
    } else if (op->code == KV_COPY_RANGE) {
        *off = op->off2;
        *end = *off + reply->off;
    } else if (op->code == KV_SETATTR) {
        *off = op->len;
        *end = UINT64_MAX;
    } else if (op->code == KV_FALLOCATE && op->flags & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) {
        *off = op->off;
        *end = *off + op->len;
    }
    return *off < *end;
}

/* The mount follows its own changes without asking the cluster, which may be unable to say what they have replaced. */
static void note_change(struct kept_file *f, const struct kv_reply *reply, uint64_t serial)
{
    uint64_t off, end;
    if (!replaced_by_call(f, reply, &off, &end)) return;
    drop(f, off, end, serial);
    if (reply->attr.version == f->version + 1) f->version++;
}

static void adopt(struct kept_file *f, const struct fs_attr *attr)
{
    if (f->version == UINT64_MAX) lose(f, f->dated, "this mount has lost earlier changes of the file");
    drop(f, attr->size, UINT64_MAX, f->asked);
    f->dated = f->asked;
    f->version = attr->version;
    f->size = attr->size;
    cache__kept_count(f, attr->uid);
    if (attr->nlink == 0) f->unlinked(f);
    f->step = KEPT_READING;
}

/* ---- the end of an action ---- */

/* Returns the action's user. */
static struct kv_call *action_free(struct action *action)
{
    struct kept_file *f = action->file;
    struct kv_call *user = action->user;
    if (action == first_action(f)) {
        check(!f->calling);
        f->step = KEPT_START;
    }
    clock_disarm(f->cache->clock, &action->deadline);
    list_remove(&action->link);
    buf_free(&action->data);
    free(action);
    return user;
}

static void finish(struct action *action, const struct kv_reply *reply)
{
    struct kv_call *user = action_free(action);
    if (user) user->done(user, reply);
}

static void fail(struct action *action, int status) { finish(action, &(struct kv_reply){.status = status}); }

void cache__kept_pass(struct cache *c, enum kept_purpose purpose, struct kv_call *call)
{
    if (purpose == KEPT_CALL)
        cache_call(c, call);
    else if (purpose == KEPT_WRITE_THROUGH)
        cache_write_through(c, call);
    else if (purpose == KEPT_SYNC)
        cache_sync(c, call);
    else
        call->done(call, &(struct kv_reply){0});
}

static void hand_over(struct action *action)
{
    struct cache *c = action->file->cache;
    enum kept_purpose purpose = action->purpose;
    struct buf data = action->data;
    action->data = (struct buf){0};
    struct kv_call *user = action_free(action);
    if (user) cache__kept_pass(c, purpose, user);
    buf_free(&data);
}

/* ---- replies ---- */

/* `edits` has the ranges that the cluster can name. */
static void take_changes(struct kept_file *f, const struct fs_attr *attr, struct slice edits, bool complete)
{
    for (struct reader in = reader_of(edits); reader_left(&in) >= 2 * sizeof(uint64_t);) {
        uint64_t off = get_u64(&in);
        drop(f, off, get_u64(&in), f->dated);
    }
    if (!complete) {
        buf_clear(&f->unread);
        cache__kept_push_range(&f->unread, 0, UINT64_MAX);
    }
    adopt(f, attr);
}

static void take_attributes(struct kept_file *f, const struct fs_attr *attr)
{
    if (f->dated == 0 || attr->version == f->version) return adopt(f, attr);
    f->step = KEPT_EDITS;
}

/* The start of the range that is being read. Its end follows. */
static uint8_t *last_unread(const struct kept_file *f) { return f->unread.p + f->unread.n - 2 * sizeof(uint64_t); }

/* A page that is newer than the action has to wait for the next one, because an earlier write of it may be in flight.
 */
static void take_contents(struct kept_file *f, struct slice contents)
{
    const uint64_t start = f->call.op.off, end = start + contents.n;
    struct overlay_piece piece;
    for (uint64_t off = start; off < end && cache__overlay_next(&f->pages, off, &piece) && piece.off < end;) {
        uint64_t from = max_u64(off, piece.off);
        off = min_u64(end, overlay_end(&piece));
        if (piece.serial > f->dated) continue;
        struct overlay_piece below = {from, piece.serial, slice_sub(contents, from - start, off - from)};
        piece.data = slice_sub(piece.data, from - piece.off, off - from);
        piece.off = from;
        cache__overlay_merge(&f->pages, piece, &f->below, below.data);
        if (cache__overlay_covers(&f->pages, from, off))
            cache__overlay_put(&f->below, below);
        else
            drop(f, from, off, f->dated);
    }
    store_u64(last_unread(f), start + f->call.op.len);
}

/* The mark has ended with a session. A new one changes the version once. */
static void review_lapse(struct kept_file *f, const struct fs_attr *attr)
{
    if (attr->version != f->version + (f->call.op.code == KV_KEPT_MARK))
        lose(f, UINT64_MAX, "the file was changed while this mount was unreachable");
    cache__kept_push_range(&f->added, 0, UINT64_MAX);
}

static void take_mark(struct kept_file *f, const struct kv_reply *reply)
{
    const bool was_held = f->mark & KV_KEPT_HELD, has_row = reply->off & (KV_KEPT_HELD | KV_KEPT_VOID);
    if (f->call.op.code == KV_KEPT_MARK && !(reply->off & KV_KEPT_HELD)) f->changed(f, &reply->attr);
    f->mark = has_row ? (uint8_t)reply->off : 0;
    if (f->call.op.code == KV_KEPT_MARK)
        f->mark = (uint8_t)(KV_KEPT_HELD | f->call.op.flags | (reply->off & KV_KEPT_SHARED));
    if (!was_held) return take_attributes(f, &reply->attr);
    if (!has_row) review_lapse(f, &reply->attr);
    if (reply->off & KV_KEPT_VOID && drop(f, 0, UINT64_MAX, f->dated))
        trace_warn(f->cache->config.trace, "mount: dropped the kept pages of %s, because another client has emptied it",
                   cache__kept_path(f));
    if (f->mark & KV_KEPT_HELD) return adopt(f, &reply->attr);
    f->step = KEPT_START;
}

static void take_query(struct kept_file *f, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT || reply->status == -ESTALE) {
        if (reply->status == -ESTALE && f->mark & KV_KEPT_HELD)
            lose(f, UINT64_MAX, "the file was deleted while this mount was unreachable");
        drop(f, 0, UINT64_MAX, UINT64_MAX);
        f->step = KEPT_CURRENT;
    } else if (f->step == KEPT_READING && (reply->status >= 0 || reply->status == -EIO || is_shortage(reply->status))) {
        /* The pages can replace data that is damaged, or that another mount has marked. */
        take_contents(f, reply->status < 0 ? (struct slice){0} : reply->data);
    } else if (reply->status < 0 && f->call.op.code == KV_KEPT_MARK) {
        first_action(f)->cannot_mark = reply->status != QE_SESSION;
        f->step = KEPT_START;
    } else if (reply->status < 0) {
        fail(first_action(f), reply->status);
    } else if (f->step == KEPT_MARK) {
        take_mark(f, reply);
    } else if (f->step == KEPT_ATTRIBUTES) {
        take_attributes(f, &reply->attr);
    } else {
        take_changes(f, &reply->attr, reply->data, reply->off);
    }
}

static void take_resent(struct kept_file *f, const struct kv_reply *reply)
{
    struct action *action = first_action(f);
    bool changed = reply->status == QE_MISMATCH || reply->status == -ENOENT;
    f->step = changed ? KEPT_START : KEPT_CURRENT;
    if (reply->status >= 0) {
        note_change(f, reply, f->dated);
        f->changed(f, &reply->attr);
        action->accepted = true;
    } else if (!changed || ++action->mismatches >= MISMATCHES_MAX) {
        if (!changed) f->refusal = reply->status;
        f->uncertain |= reply->status == QE_SESSION;
        if (needs_marking(f) && !action->cannot_mark && ++action->mismatches < MISMATCHES_MAX)
            f->step = KEPT_START;
        else if (f->pages.bytes)
            fail(action, f->refusal);
    }
}

static void take_forwarded(struct kept_file *f, const struct kv_reply *reply)
{
    const struct kv_op *op = &f->call.op;
    struct kv_reply result = *reply;
    struct buf contents = {0};
    if (reply->status >= 0) note_change(f, reply, op->code == KV_WRITE ? UINT64_MAX : f->dated);
    if (reply->status >= 0 && op->code == KV_READ) {
        put_bytes(&contents, reply->data);
        cache__overlay_apply(&f->pages, op->off, &contents);
        result.data = buf_slice(&contents);
    }
    first_action(f)->user->session = f->call.session;
    first_action(f)->user->seq = f->call.seq;
    finish(first_action(f), &result);
    buf_free(&contents);
}

static void leave(struct kept_file *f);

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kept_file *f = call->arg;
    check(f->calling && !list_empty(&f->actions));
    f->calling = false;
    f->depth++;
    if (f->step == KEPT_FORWARDED) {
        take_forwarded(f, reply);
    } else if (f->step == KEPT_RESENDING) {
        take_resent(f, reply);
    } else if (f->step == KEPT_BARRIER || f->step == KEPT_UNMARKING) {
        f->uncertain |= reply->status == QE_SESSION;
        f->step = KEPT_START;
    } else {
        take_query(f, reply);
    }
    leave(f);
}

/* ---- steps ---- */

static void send_step(struct kept_file *f, enum kept_step step, struct kv_op op)
{
    check(!f->calling);
    f->step = step;
    f->calling = true;
    f->call = (struct kv_call){.op = op, .done = on_reply, .arg = f};
    if (step == KEPT_FORWARDED) f->call.deadline = first_action(f)->user->deadline;
    enum kept_purpose how = kv_is_change(op.code) ? KEPT_WRITE_THROUGH : KEPT_CALL;
    cache__kept_pass(f->cache, step == KEPT_FORWARDED ? first_action(f)->purpose : how, &f->call);
}

/* Once a later change has been answered, a write with an unknown result can no longer be applied. */
static void start(struct kept_file *f)
{
    bool uncertain = f->uncertain;
    f->uncertain = false;
    f->asked = f->serial;
    /* Without a mark, the contents under the new pages must be read. That is also so if the mark is refused. */
    const bool marks = needs_marking(f) && !first_action(f)->cannot_mark;
    if (!marks && !(f->mark & KV_KEPT_HELD)) put_bytes(&f->unread, buf_slice(&f->added));
    if (!marks) buf_clear(&f->added);
    if (uncertain) return send_step(f, KEPT_BARRIER, (struct kv_op){.code = KV_RELEASE});
    if (marks)
        return send_step(f, KEPT_MARK, (struct kv_op){.code = KV_KEPT_MARK, .ino = f->ino, .flags = error_flag(f)});
    if (f->mark & KV_KEPT_HELD) return send_step(f, KEPT_MARK, (struct kv_op){.code = KV_KEPT_STATE, .ino = f->ino});
    send_step(f, KEPT_ATTRIBUTES, (struct kv_op){.code = KV_GETATTR, .ino = f->ino});
}

static void ask_for_edits(struct kept_file *f)
{
    send_step(f, KEPT_EDITS, (struct kv_op){.code = KV_EDITS, .ino = f->ino, .off = f->version});
}

/* Reads the contents under the next run of pages in f->unread. */
static void read_below(struct kept_file *f)
{
    struct overlay_piece piece;
    for (; f->unread.n; f->unread.n -= 2 * sizeof(uint64_t)) {
        uint64_t off = load_u64(last_unread(f)), limit = load_u64(last_unread(f) + sizeof off);
        if (off >= limit || !cache__overlay_next(&f->pages, off, &piece) || piece.off >= limit) continue;
        off = max_u64(off, piece.off);
        limit = min_u64(limit, off + RUN_BYTES);
        uint64_t end = overlay_end(&piece);
        while (end < limit && cache__overlay_next(&f->pages, end, &piece) && piece.off == end)
            end = overlay_end(&piece);
        struct kv_op op = {.code = KV_READ, .ino = f->ino, .off = off, .len = min_u64(end, limit) - off};
        return send_step(f, KEPT_READING, op);
    }
    f->step = KEPT_CURRENT;
}

static void unmark(struct kept_file *f)
{
    f->mark = 0;
    send_step(f, KEPT_UNMARKING, (struct kv_op){.code = KV_KEPT_UNMARK, .ino = f->ino});
}

/* The first write is small, because it is usually refused. */
static void resend(struct kept_file *f, struct action *action)
{
    struct overlay_piece piece;
    struct buf run = {0};
    check(cache__overlay_next(&f->pages, 0, &piece));
    if (piece.serial > f->dated || f->version == UINT64_MAX) return start(f);
    uint64_t off = piece.off;
    do put_bytes(&run, piece.data);
    while (action->accepted && cache__overlay_next(&f->pages, off + run.n, &piece) && piece.off == off + run.n &&
           piece.serial <= f->dated && run.n + piece.data.n <= RUN_BYTES);
    struct kv_op op = {.code = KV_WRITE, .ino = f->ino, .off = off, .data = buf_slice(&run)};
    op.flags = kv_if_version(f->version);
    if (f->mark & KV_KEPT_HELD) op.flags = KV_IF_MARKED;
    /* Like the kernel's own write of a page, this one leaves the set-id bits alone. */
    op.caller = (struct fs_caller){.known = true, .keeps_setid = true};
    send_step(f, KEPT_RESENDING, op);
    buf_free(&run);
}

/* Any file may be described as having no holes. */
static void seek(struct kept_file *f, struct action *action)
{
    const struct kv_op *op = &action->user->op;
    if (op->off >= f->size) return fail(action, -ENXIO);
    finish(action, &(struct kv_reply){.off = op->flags & FS_SEEK_HOLE ? f->size : op->off});
}

/* A call can wait for another mount's pages only when this mount has sent its own. */
static bool must_resend(const struct kept_file *f, const struct action *action)
{
    if (action->purpose == KEPT_FLUSH || action->purpose == KEPT_SYNC) return true;
    if (action->purpose == KEPT_CATCH_UP || !action->user) return false;
    bool empties = action->user->op.code == KV_SETATTR && action->user->op.len == 0;
    return f->mark & KV_KEPT_SHARED && !empties;
}

static void take_step(struct kept_file *f, struct action *action)
{
    if (f->pages.bytes == 0) return f->mark ? unmark(f) : hand_over(action);
    if (f->step == KEPT_START) return start(f);
    if (f->step == KEPT_EDITS) return ask_for_edits(f);
    if (f->step == KEPT_READING) return read_below(f);
    check(f->step == KEPT_CURRENT);
    if (must_resend(f, action)) return resend(f, action);
    if (action->purpose == KEPT_CATCH_UP || !action->user) return fail(action, 0);
    if (action->user->op.code == KV_SEEK) return seek(f, action);
    clock_disarm(f->cache->clock, &action->deadline);
    send_step(f, KEPT_FORWARDED, action->user->op);
}

static struct action *action_new(struct kept_file *f, enum kept_purpose purpose, struct kv_call *user)
{
    struct action *action = xmalloc(sizeof *action);
    *action = (struct action){.file = f, .purpose = purpose, .user = user};
    list_push_back(&f->actions, &action->link);
    return action;
}

/* Callbacks may use the file again, so only the outermost function takes further steps. */
static void leave(struct kept_file *f)
{
    while (f->depth == 1 && !f->calling && (!list_empty(&f->actions) || (f->mark && f->pages.bytes == 0)))
        take_step(f, list_empty(&f->actions) ? action_new(f, KEPT_CATCH_UP, NULL) : first_action(f));
    if (--f->depth == 0 && list_empty(&f->actions) && f->pages.bytes == 0) f->emptied(f);
}

/* ---- the queue ---- */

static bool is_forwarded(const struct action *action)
{
    return action == first_action(action->file) && action->file->step == KEPT_FORWARDED;
}

/* The first action goes on without its user, because it may have a call in flight. */
static void dismiss(struct action *action, int status)
{
    struct kept_file *f = action->file;
    struct kv_call *user = action->user;
    check(user && !is_forwarded(action));
    f->depth++;
    action->user = NULL;
    clock_disarm(f->cache->clock, &action->deadline);
    if (action != first_action(f)) action_free(action);
    user->done(user, &(struct kv_reply){.status = status});
    leave(f);
}

static void on_deadline(struct timer *timer) { dismiss(timer->arg, -ETIMEDOUT); }

void cache__kept_enqueue(struct kept_file *f, enum kept_purpose purpose, struct kv_call *user)
{
    struct action *action = action_new(f, purpose, user);
    action->deadline = (struct timer){.fire = on_deadline, .arg = action};
    if (user && user->op.data.n) {
        put_bytes(&action->data, user->op.data);
        user->op.data = buf_slice(&action->data);
    }
    if (user && user->deadline) clock_arm(f->cache->clock, &action->deadline, user->deadline);
    f->depth++;
    leave(f);
}

bool cache__kept_cancel(struct kept_file *f, struct kv_call *user, bool withdraw)
{
    list_for_each(link, &f->actions)
    {
        struct action *action = container_of(link, struct action, link);
        if (action->user != user) continue;
        if (!is_forwarded(action)) {
            dismiss(action, -EINTR);
            return true;
        }
        user = &f->call;
        break;
    }
    if (withdraw) return cache_withdraw(f->cache, user);
    cache_cancel(f->cache, user);
    return true;
}

void cache__kept_discard(struct kept_file *f, const char *reason, bool stop)
{
    f->depth++;
    lose(f, UINT64_MAX, reason);
    if (stop) f->mark = 0; /* It ends with the session. */
    if (f->calling && (stop || f->step == KEPT_RESENDING)) cache_cancel(f->cache, &f->call);
    leave(f);
}
