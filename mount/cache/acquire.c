/* acquire.c - decides which leases to ask for, and installs the rows that arrive with them.
 *
 * A lease costs a commit, and a recall if another client needs the inode. The mount therefore asks for directories and
 * their children at once, for the siblings only when a program scans the directory (scan.h), and for files in a
 * contended directory only when they are used repeatedly.
 *
 * In a crowded cache, most new leases are evicted before their second use, as when a program reads a large data set in
 * shuffled order. The requests of queries are then *postponed*, and one commit carries many. Until its lease arrives,
 * each call on a file costs a round trip, so a mount does that only if it delays a small file by less than DELAY_NS. */
#include "mount/cache/state.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/reader.h"

#define REPEATED_MISSES  16u
#define DATA_MISS_WEIGHT 4u

#define DELAY_NS          (2 * NS_PER_MS)
#define QUERIES_PER_FILE  5u       /* to open a small file and read it without a lease */
#define POSTPONED_LOOKUPS 48u      /* So many lookups earn a commit. */
#define SAVED_COMMITS     4u       /* A scan needs a few misses in a row to find its position again. */
#define POSTPONED_NS      NS_PER_S /* So long after the last commit, a request is not postponed. */

struct cache_wanted {
    struct buf requests, postponed;
    uint32_t lookups; /* that have postponed a request or used a guess */
    uint64_t sent_at;
    struct list acquisitions; /* in flight */
};

struct acquisition {
    struct list link;
    struct kv_call call;
    struct buf requests;
    uint64_t sent;
};

/* ---- what to ask for ---- */

static size_t count_of(const struct buf *requests) { return requests->n / KV_LEASE_REQUEST_BYTES; }

static bool may_ask(struct cache *c, struct entry *e, enum kv_lease level)
{
    const struct demand *d = &e->demand;
    struct fs_attr attr;
    if (level == KV_LEASE_EXCLUSIVE && !contention_may_ask(&d->exclusive, c->now)) return false;
    if (e->level >= level || d->asking || !contention_may_ask(&d->shared, c->now)) return false;
    if (e->level == KV_LEASE_ATTR && fs_getattr(c->fs, e->ino, &attr) == 0 && attr.size > KV_LEASE_ENTRIES_MAX)
        return false;
    return e->level != KV_LEASE_ATTR || !cache__listing(c, e);
}

bool cache__ask(struct cache *c, struct entry *e, enum kv_lease level)
{
    struct buf *requests = &c->leases.wanted->requests;
    if (!may_ask(c, e, level)) return false;
    if (count_of(requests) == KV_LEASE_BATCH_MAX) cache__send_wanted(c);
    e->demand.asking = true;
    kv_lease_request_encode(&(struct kv_lease_request){e->ino, level, e->level}, requests);
    return true;
}

bool cache__batches_requests(const struct cache *c)
{
    const uint64_t without_lease = QUERIES_PER_FILE * kv_client_round_trip(c->client);
    return cache__is_crowded(c) && without_lease < c->leases.commit_ns + DELAY_NS;
}

void cache__note_guess_used(struct cache *c)
{
    struct cache_wanted *w = c->leases.wanted;
    w->lookups += w->lookups < SAVED_COMMITS * POSTPONED_LOOKUPS;
}

static void ask_for_postponed(struct cache *c)
{
    struct cache_wanted *w = c->leases.wanted;
    struct kv_lease_request request;
    for (struct reader in = reader_of(buf_slice(&w->postponed)); kv_lease_request_next(&in, &request);) {
        struct entry *e = cache__find(c, request.ino);
        if (e) cache__ask(c, e, request.level);
    }
    buf_free(&w->postponed);
    w->lookups -= (uint32_t)min_u64(w->lookups, POSTPONED_LOOKUPS);
}

/* A program that lists a directory is likely to use its entries, and a scan waits for its leases. */
static bool is_urgent(const struct cache *c, const struct kv_op *op)
{
    if (kv_is_change(op->code) || op->code == KV_READDIR) return true;
    return op->code == KV_LOOKUP && cache__was_just_listed(c, cache__find(c, op->ino));
}

/* Returns whether it has queued the request. The postponed ones accompany it. */
static bool ask_or_postpone(struct cache *c, const struct kv_op *op, struct entry *e, enum kv_lease level)
{
    struct cache_wanted *w = c->leases.wanted;
    if (!may_ask(c, e, level)) return false;
    const bool is_due = c->now - w->sent_at >= POSTPONED_NS || count_of(&w->postponed) == KV_LEASE_BATCH_MAX - 1 ||
                        (op->code == KV_LOOKUP && w->lookups >= POSTPONED_LOOKUPS);
    if (!is_due && !is_urgent(c, op) && cache__batches_requests(c)) {
        kv_lease_request_encode(&(struct kv_lease_request){.ino = e->ino, .level = level}, &w->postponed);
        w->lookups += op->code == KV_LOOKUP;
        return false;
    }
    cache__ask(c, e, level);
    ask_for_postponed(c);
    return true;
}

void cache__note_saved(struct entry *e, enum kv_lease level, unsigned work)
{
    contention_saved(&e->demand.shared, work);
    if (level == KV_LEASE_EXCLUSIVE) contention_saved(&e->demand.exclusive, work);
}

void cache__note_missed(const struct cache *c, struct entry *e, enum kv_lease level, unsigned work)
{
    contention_missed(&e->demand.shared, c->now, work);
    if (level == KV_LEASE_EXCLUSIVE) contention_missed(&e->demand.exclusive, c->now, work);
}

void cache__note_attributes(struct cache *c, const struct fs_attr *attr)
{
    struct contention *shared = &cache__entry(c, attr->ino)->demand.shared;
    const int64_t time = kv_client_leader_time(c->client);
    contention_observed(shared, c->now, attr->ctime);
    if (!S_ISDIR(attr->mode) || time < attr->ctime) return;
    const uint64_t age = (uint64_t)time - (uint64_t)attr->ctime;
    contention_observed_directory(shared, c->now, cache__stream_recall_ns(c), age, attr->size);
}

uint64_t cache__asking_since(const struct cache *c)
{
    const struct list *all = &c->leases.wanted->acquisitions;
    return list_empty(all) ? c->now : container_of(all->next, struct acquisition, link)->sent;
}

static bool is_directory_of(const struct kv_op *op, uint64_t ino)
{
    switch (op->code) {
    case KV_LOOKUP:
    case KV_READDIR:
    case KV_MKNOD:
    case KV_CREATE:
    case KV_UNLINK:
    case KV_RMDIR:
        return ino == op->ino;
    case KV_RENAME:
        return ino == op->ino || ino == op->ino2;
    case KV_LINK:
        return ino == op->ino2;
    default:
        return false;
    }
}

void cache__want(struct cache *c, const struct kv_op *op, struct entry *e, enum kv_lease level)
{
    struct entry *dir = cache__find(c, e->parent);
    if (is_directory_of(op, e->ino)) {
        if (!ask_or_postpone(c, op, e, level) && e->level == KV_LEASE_ATTR && cache__listing(c, e))
            cache__want_page(c, e, op);
    } else if (dir && dir->level >= (dir->listing ? KV_LEASE_ATTR : KV_LEASE_SHARED)) {
        if (ask_or_postpone(c, op, e, level))
            cache__scan_missed(c, op, dir, e);
        else if (op->code == KV_LOOKUP && may_ask(c, e, level))
            cache__scan_postponed(c, dir);
    } else {
        e->demand.misses += op->code == KV_READ || op->code == KV_WRITE ? DATA_MISS_WEIGHT : 1;
        if (e->demand.misses >= REPEATED_MISSES || e->level != KV_LEASE_NONE) ask_or_postpone(c, op, e, level);
    }
}

/* ---- what arrives ---- */

static void install(struct cache *c, struct entry *e, const struct kv_lease_image *image)
{
    bool valid = image->inode.n == 0 || fs_import_inode(c->fs, e->ino, image->inode);
    if (valid && (e->level >= KV_LEASE_SHARED || e->listing)) valid = fs_import_entries(c->fs, e->ino, image->entries);
    if (!valid) cache__epoch_close(c);
}

/* The replica only decodes the rows. */
static void update_passage(struct cache *c, struct entry *e, const struct kv_lease_image *image)
{
    if (fs_import_inode(c->fs, e->ino, image->inode))
        cache__keep_passage(c, e);
    else
        cache__epoch_close(c);
    fs_forget(c->fs, e->ino);
}

static void leave_volume(struct cache *c, uint64_t volume)
{
    list_for_each_safe(link, next, &c->leases.exclusive)
    {
        struct entry *e = container_of(link, struct entry, aging);
        if (fs_volume_of(c->fs, e->ino) == volume) cache__release(c, e, KV_LEASE_SHARED);
    }
}

static void apply_image(struct cache *c, const struct kv_lease_image *image)
{
    struct entry *e = image->kind == KV_IMAGE_LIMIT ? NULL : cache__entry(c, image->ino);
    switch (image->kind) {
    case KV_IMAGE_LIMIT:
        c->leases.limit = image->ino;
        break;
    case KV_IMAGE_FULL:
        leave_volume(c, image->ino);
        break;
    case KV_IMAGE_MODE:
        if (cache__take_mode(c, image, cache__loss_unreported(c))) leave_volume(c, image->ino);
        break;
    case KV_IMAGE_GRANTED:
    case KV_IMAGE_CREATED:
        if (e->demand.withdrawn) break;
        if (image->level >= KV_LEASE_SHARED && image->inode.n) cache__listing_forget(c, e);
        cache__hold(c, e, image->level);
        install(c, e, image);
        break;
    case KV_IMAGE_PASSED:
        e->path.is_passed = e->level == KV_LEASE_EXCLUSIVE;
        break;
    case KV_IMAGE_CHANGED:
        cache__restart_path(&e->path, c->now);
        if (e->path.passage) update_passage(c, e, image);
        /* The replica is ahead of the image if later changes are still in the stream. */
        if (e->level != KV_LEASE_NONE && !cache__dirty(c, e)) install(c, e, image);
        break;
    case KV_IMAGE_GONE:
        if (image->level > e->held) cache__hold(c, e, image->level);
        cache__release(c, e, KV_LEASE_NONE);
        break;
    }
}

void cache__apply_update(struct cache *c, struct slice update, uint64_t sent)
{
    struct reader in = reader_of(update);
    struct kv_lease_image image;
    /* A repeated reply has no update, so the replica has missed a change. */
    if (update.n == 0) cache__epoch_close(c);
    if (c->epoch.state != EPOCH_ACTIVE || !cache__renew(c, &in, sent)) return;
    while (kv_lease_image_next(&in, &image)) apply_image(c, &image);
    if (in.bad) cache__epoch_close(c);
}

static void finish_asking(struct cache *c, struct slice requests)
{
    struct reader in = reader_of(requests);
    struct kv_lease_request request;
    while (kv_lease_request_next(&in, &request)) {
        struct entry *e = cache__entry(c, request.ino);
        e->demand.asking = e->demand.withdrawn = false;
        if (!cache__has_lease(e)) cache__recall_names(c, e->ino);
        bool awaits_entries = e->level == KV_LEASE_ATTR && request.cached < KV_LEASE_ATTR;
        if (awaits_entries) continue;
        bool guessed = request.level == KV_LEASE_EXCLUSIVE && cache__scan_answered(c, e);
        struct contention *denied = e->level >= KV_LEASE_SHARED ? &e->demand.exclusive : &e->demand.shared;
        if (e->level < request.level && !guessed)
            contention_lost(denied, c->now, CONTENTION_RECALL_COMMITS * c->leases.commit_ns);
    }
}

static void on_acquired(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = cache__enter(call->arg);
    struct acquisition *a = container_of(call, struct acquisition, call);
    contention_measure(&c->leases.commit_ns, c->now - a->sent);
    cache__apply_update(c, reply->update, a->sent);
    finish_asking(c, buf_slice(&a->requests));
    if (call->op.flags & KV_LEASE_WANT_INOS) {
        c->leases.inos = INOS_UNWANTED;
        c->epoch.next_ino = reply->off;
        c->epoch.end_ino = reply->off ? reply->off + KV_LEASE_INOS : 0;
    }
    list_remove(&a->link);
    buf_free(&a->requests);
    free(a);
    cache__scans_continue(c);
    cache__wake(c);
    cache__epoch_step(c);
}

void cache__send_wanted(struct cache *c)
{
    struct leases *l = &c->leases;
    if (l->wanted->requests.n == 0 && l->inos != INOS_WANTED) return;
    /* An earlier return of the same lease must not be applied after the grant. */
    cache__stream_flush(c);
    struct acquisition *a = xmalloc(sizeof *a);
    *a = (struct acquisition){.requests = l->wanted->requests, .sent = c->now, .call = {.done = on_acquired, .arg = c}};
    a->call.op = (struct kv_op){.code = KV_LEASE_ACQUIRE, .off = c->epoch.id, .data = buf_slice(&a->requests)};
    a->call.op.flags = KV_LEASE_VOLUMES | (l->inos == INOS_WANTED ? KV_LEASE_WANT_INOS : 0);
    a->call.op.flags |= cache__page_entries(c) << KV_LEASE_COUNT_SHIFT;
    a->call.op.flags |= KV_LEASE_PASSAGES | (c->volumes ? KV_LEASE_BY_VOLUME : 0);
    l->wanted->requests = (struct buf){0};
    l->wanted->sent_at = c->now;
    if (l->inos == INOS_WANTED) l->inos = INOS_REQUESTED;
    list_push_back(&l->wanted->acquisitions, &a->link);
    kv_call(c->client, &a->call);
}

void cache__withdraw_exclusive(struct cache *c)
{
    struct kv_lease_request request;
    list_for_each(link, &c->leases.wanted->acquisitions)
    {
        struct reader in = reader_of(buf_slice(&container_of(link, struct acquisition, link)->requests));
        while (kv_lease_request_next(&in, &request))
            if (request.level == KV_LEASE_EXCLUSIVE) cache__release(c, cache__entry(c, request.ino), KV_LEASE_SHARED);
    }
}

bool cache__is_acquiring(const struct cache *c) { return !list_empty(&c->leases.wanted->acquisitions); }

void cache__acquisitions_init(struct cache *c)
{
    c->leases.wanted = xcalloc(1, sizeof *c->leases.wanted);
    list_init(&c->leases.wanted->acquisitions);
}

void cache__acquisitions_free(struct cache *c)
{
    struct list *all = &c->leases.wanted->acquisitions;
    while (!list_empty(all)) kv_cancel(c->client, &container_of(all->next, struct acquisition, link)->call);
    buf_free(&c->leases.wanted->postponed);
    free(c->leases.wanted);
}
