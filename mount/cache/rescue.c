/* rescue.c - saves the files of a plan in lost+found, with ordinary synchronous operations.
 *
 * An item starts when its directory exists, and has one call in flight. Every step can be repeated. A rescue never
 * gives up: if the disks are full, it keeps the data in memory and tries again while the mount serves other calls. */
#include "mount/cache/rescue.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define CALLS_MAX        16u
#define RETRY_NS         (100 * NS_PER_MS)
#define RETRY_REFUSED_NS (2 * NS_PER_S)
#define COLLECT_NS       (250 * NS_PER_MS) /* The kernel passes the pages of one loss one at a time. */
#define COLLECTED_MAX    ((uint64_t)64 * MIB)
#define STEM_MAX         240 /* leaves space for a suffix */

static struct rescue *rescue_of(struct list *link) { return container_of(link, struct rescue, link); }
static struct item *item_of(struct list *link) { return container_of(link, struct item, link); }

/* Takes an item that has a parent. */
static struct item *root_of(const struct item *item)
{
    while (!cache__is_lost_found(item)) item = item->parent;
    return item->parent;
}

static const char *current_name(const struct item *item, char out[FS_NAME_MAX + 1])
{
    if (item->progress.suffix == 0) return item->name;
    snprintf(out, FS_NAME_MAX + 1, "%.*s.%u", STEM_MAX, item->name, item->progress.suffix);
    return out;
}

/* The path of the item below `top`. It is stored in `out`. */
static const char *path_below(const struct item *top, const struct item *item, char out[LOGGED_PATH_BYTES])
{
    char name[FS_NAME_MAX + 1];
    char *start = out + LOGGED_PATH_BYTES - 1;
    *start = '\0';
    while (item != top && cache__path_prepend(out, &start, current_name(item, name))) item = item->parent;
    if (item != top) *--start = '?';
    return start;
}

/* The path of the directory that has the lost+found of a root, without a final slash. */
static const char *home_path(const struct item *root, char out[LOGGED_PATH_BYTES])
{
    const struct cache *c = root->rescue->cache;
    return root->home == c->root ? "" : cache__path(c, root->home, out, LOGGED_PATH_BYTES);
}

static void rescue_free(struct rescue *rescue)
{
    list_for_each_safe(link, next, &rescue->items)
    {
        buf_free(&item_of(link)->target);
        buf_free(&item_of(link)->steps);
        buf_free(&item_of(link)->run);
        free(item_of(link));
    }
    clock_disarm(rescue->cache->clock, &rescue->retry);
    omap_free(rescue->collected);
    list_remove(&rescue->link);
    free(rescue);
}

/* ---- the steps of one item ---- */

static struct kv_op creation(const struct item *item)
{
    const struct item *root = root_of(item);
    bool is_private = item->ownership == OWNED_BY_ONE;
    struct kv_op op = {.code = KV_MKNOD, .mode = item->attr.mode & S_IFMT, .name2 = buf_slice(&item->target)};
    op.uid = is_private ? item->uid : root->attr.uid;
    op.gid = is_private ? item->gid : root->attr.gid;
    op.mode |= S_ISDIR(op.mode) ? S_IRWXU : S_IRUSR | S_IWUSR;
    if (!is_private) op.mode |= S_IXGRP | S_IXOTH;
    if (cache__is_lost_found(item)) op.mode |= S_IRGRP | S_IROTH;
    return op;
}

static struct slice next_step(const struct item *item)
{
    struct reader in = reader_of(buf_slice(&item->steps));
    get_bytes(&in, item->progress.done);
    return get_slice32(&in);
}

static struct kv_op next_op(const struct item *item, char name[FS_NAME_MAX + 1])
{
    struct kv_op op = {.code = KV_GETATTR, .ino = item->attr.ino};
    if (item->progress.ino) {
        check(kv_op_decode(next_step(item), &op) == 0);
        op.ino = item->progress.ino;
    } else if (item->parent) {
        op = item->progress.looking ? (struct kv_op){.code = KV_LOOKUP} : creation(item);
        op.ino = item->parent->progress.ino;
        op.name = slice_str(current_name(item, name));
    }
    return op;
}

static void try_next_name(struct item *item)
{
    item->progress.suffix++;
    item->progress.may_exist = false;
}

static bool can_use(const struct item *item, const struct fs_attr *found)
{
    if ((found->mode ^ item->attr.mode) & S_IFMT || found->flags & FS_FLAG_IMMUTABLE) return false;
    return cache__is_lost_found(item) || found->uid == creation(item).uid;
}

/* Returns the error that remains to be handled, or 0. */
static int advance(struct item *item, enum kv_code code, const struct kv_reply *reply)
{
    item->progress.looking = false;
    if (code == KV_MKNOD && reply->status == -EEXIST) {
        item->progress.looking = item->progress.may_exist || cache__is_lost_found(item);
        if (!item->progress.looking) try_next_name(item);
    } else if (reply->status < 0) {
        item->progress.may_exist |= code == KV_MKNOD && reply->status == QE_SESSION;
        if (item->home == item->rescue->cache->root && reply->status == -ENOENT)
            item->attr.ino = FS_ROOT_INO; /* The sub-directory is gone. */
        return reply->status;
    } else if (item->progress.ino) {
        item->progress.done += sizeof(uint32_t) + next_step(item).n;
    } else if (code == KV_LOOKUP && !can_use(item, &reply->attr)) {
        try_next_name(item);
    } else {
        item->progress.ino = reply->attr.ino;
        if (!item->parent) item->attr = reply->attr;
    }
    return 0;
}

/* ---- the whole rescue ---- */

static void pump(struct rescue *rescue);

static void item_saved(struct item *item)
{
    struct rescue *rescue = item->rescue;
    char home[LOGGED_PATH_BYTES], path[LOGGED_PATH_BYTES];
    item->progress.saved = true;
    rescue->refusal = 0;
    for (struct item *child = item->first_child; child; child = child->next_sibling)
        list_push_front(&rescue->ready, &child->waiting);
    if (item->home || S_ISDIR(item->attr.mode)) return;
    const struct item *root = root_of(item);
    trace_error(rescue->cache->config.trace, "write-back: saved %s%s%s", home_path(root, home),
                path_below(root, item, path), root->attr.ino == root->home ? "" : " at the root of the cluster");
}

/* A volume may be gone, held or far beyond its limit. Its files then go to the root of the mount, and the top gets the
 * volume's name too. */
static void leave_volume(struct item *root)
{
    struct cache *c = root->rescue->cache;
    char volume[FS_NAME_MAX + 1];
    char *top = cache__top_of(root)->name;
    const size_t length = strlen(top);
    if (cache__locate(c, root->home, volume) && length < STEM_MAX)
        snprintf(top + length, FS_NAME_MAX + 1 - length, "-%.*s", (int)(STEM_MAX - length), volume);
    root->home = root->attr.ino = c->root;
    root->rescue->restarts = true;
}

/* The mounted directory may lie in a volume that somebody else now holds, perhaps for months. The rescue then tries the
 * root of the cluster, and returns if its identity may not write there. */
static void choose_other_root(struct item *root, int status)
{
    struct rescue *rescue = root->rescue;
    const uint64_t own = root->home;
    const bool is_elsewhere = root->attr.ino != own;
    if (own == FS_ROOT_INO || rescue->restarts || (status != -EROFS && !(status == -EACCES && is_elsewhere))) return;
    root->attr.ino = is_elsewhere ? own : FS_ROOT_INO;
    rescue->restarts = true;
}

/* ENOENT means that someone has removed a part of the rescue. EIO means that the mount has had another loss. */
static void pause_after(struct item *item, int status)
{
    struct rescue *rescue = item->rescue;
    struct cache *c = rescue->cache;
    struct item *root = item->home ? item : root_of(item);
    bool refused = status != QE_SESSION && status != -ENOENT && status != -EIO;
    const bool is_unusable = refused ? status != -ENOSPC : item == root && status == -ENOENT;
    if (root->home != c->root && is_unusable) leave_volume(root);
    refused &= !rescue->restarts;
    if (refused && !rescue->refusal)
        trace_error(c->config.trace,
                    "write-back: cannot save files in lost+found: %s. This mount keeps them in memory "
                    "and will try again; do not stop it",
                    err_text(status));
    if (refused) rescue->refusal = status;
    if (refused && !rescue->has_waited && c->losses.reporter) clock_arm(c->clock, c->losses.reporter, c->now);
    rescue->has_waited |= refused;
    choose_other_root(root, status);
    rescue->restarts |= status == -ENOENT;
    rescue->paused = true;
    clock_arm(c->clock, &rescue->retry, c->now + (refused ? RETRY_REFUSED_NS : RETRY_NS));
    cache__wake(c);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct item *item = call->arg;
    struct rescue *rescue = item->rescue;
    rescue->calls--;
    if (rescue->cache->freeing) return;
    int err = advance(item, call->op.code, reply);
    if (err) pause_after(item, err);
    if (item->progress.ino && item->progress.done == item->steps.n) {
        item_saved(item);
    } else {
        list_push_front(&rescue->ready, &item->waiting);
    }
    pump(rescue);
}

/* The report only feeds the cluster's counters, so it is not repeated. */
static void on_reported(struct kv_call *call, const struct kv_reply *reply)
{
    struct rescue *rescue = call->arg;
    struct cache *c = rescue->cache;
    c->stats.rescued_changes += rescue->changes;
    c->stats.rescued_files += rescue->files;
    rescue_free(rescue);
    cache__wake(c);
}

static void pump(struct rescue *rescue)
{
    struct cache *c = rescue->cache;
    char name[FS_NAME_MAX + 1];
    if (rescue->paused) return;
    while (rescue->calls < CALLS_MAX && !list_empty(&rescue->ready)) {
        struct item *item = container_of(list_pop_front(&rescue->ready), struct item, waiting);
        item->call = (struct kv_call){.op = next_op(item, name), .done = on_reply, .arg = item};
        rescue->calls++;
        cache__forward(c, &item->call);
    }
    if (rescue->calls) return;
    const struct kv_op op = kv_op_lease_rescued(rescue->stream, rescue->files, rescue->changes);
    rescue->report = (struct kv_call){.op = op, .done = on_reported, .arg = rescue};
    cache__forward(c, &rescue->report);
}

static void restart(struct rescue *rescue)
{
    list_for_each(link, &rescue->items)
    {
        list_remove(&item_of(link)->waiting);
        memset(&item_of(link)->progress, 0, sizeof item_of(link)->progress);
    }
    rescue->restarts = false;
    for (struct item *root = rescue->roots; root; root = root->next_sibling)
        list_push_back(&rescue->ready, &root->waiting);
}

static void on_retry(struct timer *timer)
{
    struct rescue *rescue = timer->arg;
    struct cache *c = cache__enter(rescue->cache);
    if (rescue->calls) {
        clock_arm(c->clock, timer, c->now + RETRY_NS);
        return;
    }
    if (rescue->collected) cache__rescue_plan_collected(rescue);
    if (rescue->restarts) restart(rescue);
    rescue->paused = false;
    pump(rescue);
}

static struct rescue *rescue_new(struct cache *c, uint64_t stream)
{
    struct rescue *rescue = xmalloc(sizeof *rescue);
    *rescue =
        (struct rescue){.cache = c, .stream = stream, .restarts = true, .retry = {.fire = on_retry, .arg = rescue}};
    list_init(&rescue->items);
    list_init(&rescue->ready);
    list_push_back(&c->losses.rescues, &rescue->link);
    return rescue;
}

void cache__rescue_start(struct cache *c)
{
    struct rescue *rescue = rescue_new(c, c->stream.id);
    cache__rescue_plan(c, rescue);
    clock_arm(c->clock, &rescue->retry, 0);
}

void cache_rescue_pages(struct cache *c, const struct fs_attr *file, uint64_t off, struct slice data)
{
    const bool is_collecting = !list_empty(&c->losses.rescues) && rescue_of(c->losses.rescues.prev)->collected;
    struct rescue *rescue = is_collecting ? rescue_of(c->losses.rescues.prev) : rescue_new(c, 0);
    if (!is_collecting) rescue->collected = omap_new();
    cache__rescue_plan_pages(rescue, file, &(struct kv_op){.code = KV_WRITE, .off = off, .data = data});
    clock_arm(c->clock, &rescue->retry, rescue->bytes < COLLECTED_MAX ? clock_now(c->clock) + COLLECT_NS : 0);
}

bool cache__rescue_busy(const struct cache *c)
{
    list_for_each(link, &c->losses.rescues)
    {
        if (c->retired || !rescue_of(link)->refusal) return true;
    }
    return false;
}

uint64_t cache__rescue_bytes(const struct cache *c)
{
    uint64_t bytes = 0;
    list_for_each(link, &c->losses.rescues) bytes += rescue_of(link)->bytes;
    return bytes;
}

static bool is_unsaved(const struct item *item) { return item->parent && item->has_news && !item->progress.saved; }

/* The path in the mount. It is stored in `out`. */
static const char *former_path(const struct item *item, char out[LOGGED_PATH_BYTES])
{
    const struct item *root = root_of(item);
    const struct cache *c = item->rescue->cache;
    if (root->home != c->root) return cache__path(c, item->attr.ino, out, LOGGED_PATH_BYTES);
    return path_below(cache__top_of(root), item, out);
}

static void report_unsaved(const struct rescue *rescue, struct refused_data *report)
{
    char path[LOGGED_PATH_BYTES];
    report->bytes += rescue->bytes;
    list_for_each(link, &rescue->items)
    {
        if (is_unsaved(item_of(link)) && report->files++ < KV_KEPT_PATHS_MAX)
            put_slice16(&report->paths, slice_str(former_path(item_of(link), path)));
    }
}

bool cache__rescue_report(const struct cache *c, struct refused_data *report)
{
    bool found = false;
    list_for_each(link, &c->losses.rescues)
    {
        if (!rescue_of(link)->has_waited) continue;
        report_unsaved(rescue_of(link), report);
        found = true;
    }
    return found;
}

static uint64_t log_unsaved(const struct rescue *rescue, const char *prefix)
{
    char path[LOGGED_PATH_BYTES];
    uint64_t count = 0;
    list_for_each(link, &rescue->items)
    {
        const struct item *item = item_of(link);
        if (!is_unsaved(item)) continue;
        trace_error(rescue->cache->config.trace, "write-back: %s %s (inode %llu)", prefix, former_path(item, path),
                    (unsigned long long)item->attr.ino);
        count++;
    }
    return count;
}

uint64_t cache__rescue_log(const struct cache *c, const char *prefix)
{
    uint64_t count = 0;
    list_for_each(link, &c->losses.rescues) count += log_unsaved(rescue_of(link), prefix);
    return count;
}

void cache__rescues_free(struct cache *c)
{
    list_for_each_safe(link, next, &c->losses.rescues) rescue_free(rescue_of(link));
}
