/* kept.c - the table of files with kept pages, and the timer that sends them again. See kept.h. */
#include "mount/cache/kept.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/kept_file.h"
#include "kv/proto/file_effect.h"

#define RETRY_NS       NS_PER_S
#define ATTEMPTS_MIN   8u /* files in each round; every refusal costs the cluster a log entry */
#define ATTEMPTS_BONUS 4u /* further files for each one that has been emptied since the last round */

struct kept {
    struct cache *cache;
    struct omap *by_inode; /* to the address of the file */
    struct omap *owned;    /* see struct kept_file */
    struct list files;
    struct timer timer;
    uint64_t emptied;    /* files since the last round */
    struct kv_call poll; /* KV_KEPT_POLL */
    bool polling;        /* The poll is in flight, or the files that it has returned are being sent. */
    bool owes_poll;      /* even without files */
    bool armed, paused;
    void (*unlinked)(void *arg);
    void *arg;
    void (*changed)(void *arg, const struct fs_attr *attr);
    void *changed_arg;
    struct {
        void (*start)(void *arg);
        void *arg;
        struct round *round; /* that waits for it, or NULL */
    } write_back;
};

static struct kept_file *file_of(struct list *link) { return container_of(link, struct kept_file, link); }

static struct kept_file *find(const struct kept *k, uint64_t ino)
{
    struct slice value;
    struct kept_file *f = NULL;
    if (!list_empty(&k->files) && omap_get(k->by_inode, slice_of(&ino, sizeof ino), &value))
        memcpy(&f, value.p, value.n);
    return f;
}

/* Calls visit() for each file in turn, and moves it to the end. Callbacks may add and remove files. */
static void visit_files(struct kept *k, uint64_t count, void (*visit)(struct kept_file *f, void *arg), void *arg)
{
    struct buf inos = {0};
    list_for_each(link, &k->files) if (inos.n / sizeof(uint64_t) < count) put_u64(&inos, file_of(link)->ino);
    for (struct reader in = reader_of(buf_slice(&inos)); reader_left(&in);) {
        struct kept_file *f = find(k, get_u64(&in));
        if (!f) continue;
        list_remove(&f->link);
        list_push_back(&k->files, &f->link);
        visit(f, arg);
    }
    buf_free(&inos);
}

/* ---- sending several files ---- */

struct round {
    struct kept *kept;
    void (*done)(const struct round *round);
    struct kv_call *user;
    uint64_t pending;
    bool last;
};

/* The caller holds the first part. */
static struct round *round_new(struct kept *k, void (*done)(const struct round *round))
{
    struct round *round = xmalloc(sizeof *round);
    *round = (struct round){.kept = k, .done = done, .pending = 1};
    return round;
}

static void end_part(struct round *round)
{
    if (--round->pending) return;
    round->done(round);
    free(round);
}

static void on_part_flushed(struct kv_call *call, const struct kv_reply *reply)
{
    struct round *round = call->arg;
    free(call);
    end_part(round);
}

static void flush_part(struct kept_file *f, void *arg)
{
    struct round *round = arg;
    struct kv_call *call = xmalloc(sizeof *call);
    *call = (struct kv_call){.op.ino = f->ino, .done = on_part_flushed, .arg = round};
    round->pending++;
    cache__kept_enqueue(f, KEPT_FLUSH, call);
}

/* ---- the files that other clients wait for ---- */

static void start_poll(struct kept *k)
{
    bool is_due = k->owes_poll || !list_empty(&k->files);
    if (!is_due || k->polling || k->paused) return;
    k->polling = true;
    k->owes_poll = false;
    kv_call(k->cache->client, &k->poll);
}

void kept_poll(struct kept *k)
{
    k->owes_poll = true;
    start_poll(k);
}

static void write_back_part(struct kept *k, struct round *round)
{
    if (!k->write_back.start || k->write_back.round) return;
    round->pending++;
    k->write_back.round = round;
    k->write_back.start(k->write_back.arg);
}

void kept_written_back(struct kept *k)
{
    struct round *round = k->write_back.round;
    k->write_back.round = NULL;
    if (round) end_part(round);
}

void kept_watch_write_backs(struct kept *k, void (*write_back)(void *arg), void *arg)
{
    k->write_back.start = write_back;
    k->write_back.arg = arg;
    kept_written_back(k);
}

static void poll_again(const struct round *round)
{
    round->kept->polling = false;
    start_poll(round->kept);
}

/* The timer repeats a poll that has failed. */
static void on_polled(struct kv_call *call, const struct kv_reply *reply)
{
    struct kept *k = call->arg;
    k->polling = reply->status >= 0;
    if (!k->polling) return;
    struct round *round = round_new(k, poll_again);
    call->op.off = reply->off;
    for (struct reader in = reader_of(reply->data); reader_left(&in) >= sizeof(uint64_t);) {
        const uint64_t ino = get_u64(&in);
        struct kept_file *f = find(k, ino);
        k->owes_poll |= ino == KV_KEPT_DIRTY;
        if (ino == KV_KEPT_DIRTY) write_back_part(k, round);
        if (f) flush_part(f, round);
    }
    end_part(round);
}

/* ---- the timer ---- */

static void arm(struct kept *k, uint64_t delay)
{
    k->armed = true;
    clock_arm(k->cache->clock, &k->timer, clock_now(k->cache->clock) + delay);
}

/* The files are named in the order of the index, which stays the same from one report to the next. Those of waiting
 * rescues follow. Returns whether the report must be repeated. */
static bool report(struct kept *k)
{
    struct refused_data data = {.files = omap_count(k->by_inode), .bytes = kept_bytes(k, 0)};
    struct omap_iter it;
    unsigned named = 0;
    for (omap_seek(&it, k->by_inode, slice_of("", 1)); it.valid && named < KV_KEPT_PATHS_MAX; omap_next(&it), named++)
        put_slice16(&data.paths, slice_str(cache__kept_path(find(k, load_u64(omap_iter_key(&it).p)))));
    bool rescue_waits = cache__rescue_report(k->cache, &data);
    kv_client_report_kept(k->cache->client, data.files, data.bytes, buf_slice(&data.paths));
    buf_free(&data.paths);
    return rescue_waits || !list_empty(&k->files);
}

static void flush_if_idle(struct kept_file *f, void *unused)
{
    if (list_empty(&f->actions)) cache__kept_enqueue(f, KEPT_FLUSH, NULL);
}

/* The cluster remembers only its latest edits. */
static void catch_up_if_unmarked(struct kept_file *f, void *unused)
{
    if (list_empty(&f->actions) && !(f->mark & KV_KEPT_HELD)) cache__kept_enqueue(f, KEPT_CATCH_UP, NULL);
}

static void on_timer(struct timer *timer)
{
    struct kept *k = timer->arg;
    uint64_t attempts = ATTEMPTS_MIN + ATTEMPTS_BONUS * k->emptied;
    k->armed = false;
    k->emptied = 0;
    if (!report(k)) return;
    arm(k, RETRY_NS);
    if (k->paused) return;
    start_poll(k);
    visit_files(k, attempts, flush_if_idle, NULL);
    visit_files(k, UINT64_MAX, catch_up_if_unmarked, NULL);
}

/* ---- files ---- */

static void on_emptied(struct kept_file *f)
{
    struct kept *k = f->arg;
    const struct cache_config *config = &k->cache->config;
    trace_info(config->trace, "mount: no pages of %s (inode %llu) are kept any more", cache__kept_path(f),
               (unsigned long long)f->ino);
    if (f->slot) config->hooks.unmarked(config->hooks.arg, f->slot);
    check(f->counted == 0 && omap_del(k->by_inode, slice_of(&f->ino, sizeof f->ino)));
    list_remove(&f->link);
    cache__overlay_free(&f->pages);
    cache__overlay_free(&f->below);
    buf_free(&f->added);
    buf_free(&f->unread);
    buf_free(&f->path);
    free(f);
    k->emptied++;
    if (list_empty(&k->files)) arm(k, 0);
}

static void on_changed(struct kept_file *f, const struct fs_attr *attr)
{
    const struct kept *k = f->arg;
    if (k->changed) k->changed(k->changed_arg, attr);
}

static void on_unlinked(struct kept_file *f)
{
    const struct kept *k = f->arg;
    if (k->unlinked) k->unlinked(k->arg);
}

static struct kept_file *file_new(struct kept *k, uint64_t ino)
{
    const struct cache_hooks *hooks = &k->cache->config.hooks;
    struct kept_file *f = xmalloc(sizeof *f);
    *f = (struct kept_file){.cache = k->cache, .ino = ino, .owned = k->owned, .emptied = on_emptied, .arg = k};
    f->unlinked = on_unlinked;
    f->changed = on_changed;
    if (hooks->marked) f->slot = hooks->marked(hooks->arg, &(struct cache_mark){CACHE_MARK_KEPT, ino, 0});
    cache__overlay_init(&f->pages);
    cache__overlay_init(&f->below);
    list_init(&f->actions);
    list_push_back(&k->files, &f->link);
    omap_put(k->by_inode, slice_of(&ino, sizeof ino), slice_of(&f, sizeof(void *)));
    if (!k->armed) arm(k, 0);
    return f;
}

bool kept_is_temporary(int status)
{
    return status == -ENOSPC || status == -EDQUOT || status == -ETIMEDOUT || status == QE_SESSION;
}

void kept_add(struct kept *k, const struct kv_op *write, uint32_t owner, int status)
{
    check(write->code == KV_WRITE && write->data.n && kept_is_temporary(status));
    struct kept_file *known = find(k, write->ino), *f = known ? known : file_new(k, write->ino);
    bool was_full = f->pages.bytes && kept_is_full(k, f->ino, owner);
    cache__kept_add(f, write->off, write->data, status);
    cache__kept_count(f, owner);
    if (!known)
        trace_warn(k->cache->config.trace,
                   "mount: cannot write back the mapping of %s (inode %llu): %s. This mount keeps the pages in memory "
                   "and will try again; do not stop it",
                   cache__kept_path(f), (unsigned long long)f->ino, err_text(status));
    if (!was_full && kept_is_full(k, f->ino, owner))
        trace_error(k->cache->config.trace, "mount: too many pages are kept, so page faults in %s now raise SIGBUS",
                    cache__kept_path(f));
    if (list_empty(&f->actions)) cache__kept_enqueue(f, KEPT_CATCH_UP, NULL);
}

uint64_t kept_bytes(const struct kept *k, uint64_t ino)
{
    const struct kept_file *f = find(k, ino);
    uint64_t bytes = f ? f->pages.bytes : 0;
    if (ino == 0) list_for_each(link, &k->files) bytes += file_of(link)->pages.bytes;
    return bytes;
}

bool kept_is_full(const struct kept *k, uint64_t ino, uint32_t owner)
{
    return cache__kept_owned(k->owned, owner) >= KEPT_OWNER_BYTES || kept_bytes(k, ino) >= KEPT_FILE_BYTES;
}

bool kept_allows_fault(const struct kept *k, uint64_t ino, uint32_t owner, uint64_t off, uint64_t end)
{
    const struct kept_file *f = find(k, ino);
    return !kept_is_full(k, ino, owner) || (f && cache__overlay_covers(&f->pages, off, end));
}

/* ---- calls ---- */

/* Returns the file whose contents the operation reads or changes. A sync has the code 0. */
static struct kept_file *file_used_by(const struct kept *k, const struct kv_op *op)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    if (effect.contents) return find(k, effect.ino);
    return op->code == KV_READ || op->code == KV_SEEK || op->code == 0 ? find(k, op->ino) : NULL;
}

static void submit(struct kept *k, enum kept_purpose purpose, struct kv_call *call)
{
    struct kept_file *f = file_used_by(k, &call->op);
    if (call->op.code == KV_COPY_RANGE && call->op.ino && kept_bytes(k, call->op.ino))
        call->done(call, &(struct kv_reply){.status = -EOPNOTSUPP});
    else if (f)
        cache__kept_enqueue(f, purpose, call);
    else
        cache__kept_pass(k->cache, purpose, call);
}

void kept_call(struct kept *k, struct kv_call *call) { submit(k, KEPT_CALL, call); }
void kept_write_through(struct kept *k, struct kv_call *call) { submit(k, KEPT_WRITE_THROUGH, call); }
void kept_await_mark(struct kept *k, struct kv_call *call) { submit(k, KEPT_CATCH_UP, call); }
void kept_flush(struct kept *k, struct kv_call *call) { submit(k, KEPT_FLUSH, call); }
void kept_sync(struct kept *k, struct kv_call *call) { submit(k, KEPT_SYNC, call); }

void kept_cancel(struct kept *k, struct kv_call *call)
{
    struct kept_file *f = file_used_by(k, &call->op);
    if (f)
        cache__kept_cancel(f, call, false);
    else
        cache_cancel(k->cache, call);
}

bool kept_withdraw(struct kept *k, struct kv_call *call)
{
    struct kept_file *f = file_used_by(k, &call->op);
    return f ? cache__kept_cancel(f, call, true) : cache_withdraw(k->cache, call);
}

/* ---- a sync of all files ---- */

static void sync_cache(const struct round *round)
{
    struct kept *k = round->kept;
    if (round->last && kept_bytes(k, 0)) {
        cache_mark(k->cache, (struct cache_mark){CACHE_MARK_UNSYNCED, 0, 0}, 0);
        kept_discard(k, "the mount is stopping, and the cluster still refuses them");
    }
    if (round->last) kept_pause(k, true);
    cache_sync(k->cache, round->user);
}

void kept_sync_all(struct kept *k, struct kv_call *call, bool last)
{
    struct round *round = round_new(k, sync_cache);
    round->user = call;
    round->last = last;
    visit_files(k, UINT64_MAX, flush_part, round);
    end_part(round);
}

/* ---- losses ---- */

static void discard_file(struct kept_file *f, void *reason) { cache__kept_discard(f, reason, false); }

void kept_discard(struct kept *k, const char *reason) { visit_files(k, UINT64_MAX, discard_file, (void *)reason); }

static void rescue_file(struct kept_file *f, void *reason)
{
    const struct fs_attr file = {.ino = f->ino, .mode = S_IFREG, .nlink = 1, .uid = f->owner, .size = f->size};
    struct overlay_piece piece;
    for (uint64_t off = 0; cache__overlay_next(&f->pages, off, &piece); off = overlay_end(&piece))
        cache_rescue_pages(f->cache, &file, piece.off, piece.data);
    discard_file(f, reason);
}

void kept_rescue(struct kept *k, const char *reason) { visit_files(k, UINT64_MAX, rescue_file, (void *)reason); }

void kept_forget(struct kept *k, uint64_t ino)
{
    struct kept_file *f = find(k, ino);
    if (!f) return;
    cache__overlay_clear(&f->pages, 0, UINT64_MAX, UINT64_MAX);
    cache__kept_count(f, f->owner);
    cache__kept_discard(f, "no program needs them", false);
}

void kept_distrust(struct kept *k, uint64_t ino)
{
    struct kept_file *f = find(k, ino);
    if (f) f->version = UINT64_MAX;
}

uint64_t kept_log(const struct kept *k, const char *prefix)
{
    list_for_each(link, &k->files)
    {
        trace_error(k->cache->config.trace, "mount: %s the mapping of %s (inode %llu)", prefix,
                    cache__kept_path(file_of(link)), (unsigned long long)file_of(link)->ino);
    }
    return omap_count(k->by_inode);
}

void kept_log_loss(const struct kept *k, uint64_t ino, uint64_t bytes, const char *reason)
{
    char path[LOGGED_PATH_BYTES];
    cache__kept_log_loss(k->cache, cache__path(k->cache, ino, path, sizeof path), ino, bytes, reason);
}

static void on_crashed_path(struct kv_call *call, const struct kv_reply *reply)
{
    if (reply->status >= 0)
        trace_error(call->arg, "mount: inode %llu, whose stores the crash has lost, is /%.*s",
                    (unsigned long long)call->op.ino, (int)min_u64(reply->data.n, LOGGED_PATH_BYTES),
                    (const char *)reply->data.p);
    free(call);
}

/* The successor knows no names, and may be killed before the cluster replies. */
void kept_log_crash(struct kept *k, uint64_t ino)
{
    trace_error(k->cache->config.trace,
                "mount: the crash has lost what programs stored to a mapping of inode %llu; asking for its path",
                (unsigned long long)ino);
    struct kv_call *call = xmalloc(sizeof *call);
    *call = (struct kv_call){.op = {.code = KV_INODE_PATH, .ino = ino}, .done = on_crashed_path};
    call->arg = (void *)k->cache->config.trace;
    cache_call(k->cache, call);
}

/* ---- upgrades ---- */

void kept_pause(struct kept *k, bool paused)
{
    k->paused = paused;
    if (paused && k->polling) kv_cancel(k->cache->client, &k->poll);
}

bool kept_is_idle(const struct kept *k)
{
    list_for_each(link, &k->files) if (!list_empty(&file_of(link)->actions)) return false;
    return true;
}

static void save_overlay(const struct overlay *o, struct buf *out)
{
    struct overlay_piece piece;
    for (uint64_t off = 0; cache__overlay_next(o, off, &piece); off = overlay_end(&piece)) {
        put_u64(out, piece.serial);
        put_u64(out, piece.off);
        put_slice32(out, piece.data);
    }
    put_u64(out, 0);
}

static void save_file(struct kept_file *f, struct buf *out)
{
    const uint64_t numbers[] = {f->ino, f->owner, f->serial, f->dated, f->version, (uint64_t)-f->refusal, f->uncertain};
    buf_append(out, numbers, sizeof numbers);
    put_slice16(out, slice_str(cache__kept_path(f)));
    save_overlay(&f->pages, out);
    save_overlay(&f->below, out);
    put_u8(out, f->mark);
}

void kept_save(const struct kept *k, struct buf *out)
{
    check(kept_is_idle(k));
    list_for_each(link, &k->files) save_file(file_of(link), out);
    put_u64(out, 0);
}

static void load_overlay(struct overlay *o, uint64_t newest, struct reader *in)
{
    for (struct overlay_piece piece; (piece.serial = get_u64(in));) {
        piece.off = get_u64(in);
        piece.data = get_slice32(in);
        in->bad |= piece.off > FS_SIZE_MAX || piece.serial > newest;
        if (!in->bad) cache__overlay_put(o, piece);
    }
}

static void load_file(struct kept_file *f, struct reader *in)
{
    f->owner = (uint32_t)get_u64(in);
    f->serial = get_u64(in);
    f->dated = get_u64(in);
    f->version = get_u64(in);
    f->refusal = -(int)(get_u64(in) & INT32_MAX);
    f->uncertain = get_u64(in);
    put_bytes(&f->path, get_slice16(in));
    put_u8(&f->path, 0);
    load_overlay(&f->pages, f->serial, in);
    load_overlay(&f->below, f->serial, in);
    f->mark = get_u8(in);
    cache__kept_count(f, f->owner);
    cache__kept_push_range(&f->added, 0, UINT64_MAX); /* The predecessor may not have read everything. */
    in->bad |= f->dated > f->serial || f->refusal == 0 || f->pages.bytes == 0;
}

void kept_load(struct kept *k, struct reader *in)
{
    for (uint64_t ino; !in->bad && (ino = get_u64(in));) {
        in->bad = find(k, ino) != NULL;
        if (!in->bad) load_file(file_new(k, ino), in);
    }
}

/* ---- lifetime ---- */

struct kept *kept_new(struct cache *cache)
{
    struct kept *k = xmalloc(sizeof *k);
    *k = (struct kept){
        .cache = cache, .by_inode = omap_new(), .owned = omap_new(), .timer = {.fire = on_timer, .arg = k}};
    list_init(&k->files);
    k->poll = (struct kv_call){.op.code = KV_KEPT_POLL, .done = on_polled, .arg = k};
    cache->losses.reporter = &k->timer;
    return k;
}

void kept_watch_unlinks(struct kept *k, void (*unlinked)(void *arg), void *arg)
{
    k->unlinked = unlinked;
    k->arg = arg;
}

void kept_watch_changes(struct kept *k, void (*changed)(void *arg, const struct fs_attr *attr), void *arg)
{
    k->changed = changed;
    k->changed_arg = arg;
}

void kept_stop(struct kept *k)
{
    kept_pause(k, true);
    kept_written_back(k);
    while (!list_empty(&k->files)) cache__kept_discard(file_of(k->files.next), "the mount has stopped", true);
}

void kept_free(struct kept *k)
{
    kept_stop(k);
    k->cache->losses.reporter = NULL;
    clock_disarm(k->cache->clock, &k->timer);
    check(omap_count(k->owned) == 0);
    omap_free(k->owned);
    omap_free(k->by_inode);
    free(k);
}
