/* rescue_plan.c - works out from the uncommitted chunks which files to save, where, and with what contents.
 *
 * A file is saved under its last name, unless a program has removed it. Only the bytes in the chunks are known, so the
 * other parts of an older file become holes. */
#include "mount/cache/rescue.h"
#include "base/calendar.h"
#include "kv/proto/file_effect.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define RUN_BYTES   ((size_t)256 * KIB)
#define USER_PREFIX "user."

struct planner {
    struct cache *cache;
    struct rescue *rescue;
    struct omap *by_ino;
};

static struct item *item_new(struct rescue *rescue, const struct fs_attr *attr)
{
    struct item *item = xmalloc(sizeof *item);
    *item = (struct item){.rescue = rescue, .attr = *attr};
    list_init(&item->waiting);
    list_push_back(&rescue->items, &item->link);
    return item;
}

static struct item *find(const struct planner *p, uint64_t ino)
{
    struct slice value;
    struct item *item = NULL;
    if (omap_get(p->by_ino, slice_of(&ino, sizeof ino), &value)) memcpy((void *)&item, value.p, value.n);
    return item;
}

static struct item *find_or_add(struct planner *p, const struct fs_attr *attr)
{
    struct item *item = find(p, attr->ino);
    if (item) return item;
    item = item_new(p->rescue, attr);
    omap_put(p->by_ino, slice_of(&attr->ino, sizeof attr->ino), slice_of((void *)&item, sizeof(struct item *)));
    return item;
}

/* ---- contents ---- */

static void put_step(struct item *item, const struct kv_op *op)
{
    struct buf bytes = {0};
    kv_op_encode(op, &bytes, NULL);
    put_slice32(&item->steps, buf_slice(&bytes));
    buf_free(&bytes);
}

static void end_run(struct item *item)
{
    if (item->run.n)
        put_step(item, &(struct kv_op){.code = KV_WRITE, .off = item->run_start, .data = buf_slice(&item->run)});
    buf_free(&item->run);
}

static void replay_write(struct item *item, const struct kv_op *op, int64_t time)
{
    uint64_t off = op->flags & KV_AT_END ? item->attr.size : op->off;
    if (op->data.n == 0) return;
    if (off != item->run_start + item->run.n || item->run.n >= RUN_BYTES) end_run(item);
    if (item->run.n == 0) item->run_start = off;
    put_bytes(&item->run, op->data);
    item->attr.size = max_u64(item->attr.size, off + op->data.n);
    item->attr.mtime = time;
    item->has_news = true;
}

static void replay_setattr(struct item *item, const struct kv_op *op)
{
    if (op->flags & FS_SET_UID) item->attr.uid = op->uid;
    if (op->flags & FS_SET_GID) item->attr.gid = op->gid;
    if (op->flags & FS_SET_MTIME && !(op->flags & FS_SET_MTIME_NOW)) item->attr.mtime = op->mtime;
}

static void replay_contents(struct item *item, const struct kv_op *op, int64_t time)
{
    if (op->code == KV_WRITE) {
        replay_write(item, op, time);
    } else if (op->code == KV_SETATTR) {
        end_run(item);
        put_step(item, &(struct kv_op){.code = KV_SETATTR, .flags = FS_SET_SIZE, .len = op->len});
        item->attr.size = op->len;
    } else if (!(op->flags & FALLOC_FL_KEEP_SIZE)) {
        item->attr.size = max_u64(item->attr.size, op->off + op->len);
    }
}

/* Other attributes, such as ACLs and capabilities, would give access to more people than the owner. */
static void replay_setxattr(struct item *item, const struct kv_op *op)
{
    size_t length = strlen(USER_PREFIX);
    if (op->name.n < length || memcmp(op->name.p, USER_PREFIX, length) != 0) return;
    put_step(item, &(struct kv_op){.code = KV_SETXATTR, .name = op->name, .data = op->data});
    item->has_news = true;
}

static void replay(struct planner *p, const struct kv_lease_record *record)
{
    struct kv_op op;
    check(kv_op_decode(record->op, &op) == 0);
    struct item *item = find(p, record->ino ? record->ino : op.ino);
    check(item);
    p->rescue->changes += kv_lease_changes(&op);
    if (record->ino) item->has_news = S_ISREG(item->attr.mode) || S_ISDIR(item->attr.mode) || S_ISLNK(item->attr.mode);
    if (record->ino && S_ISLNK(item->attr.mode)) put_bytes(&item->target, op.name2);
    if (kv_file_effect_of(&op).contents) replay_contents(item, &op, record->time);
    if (op.code == KV_SETATTR) replay_setattr(item, &op);
    if (op.code == KV_SETXATTR && (S_ISREG(item->attr.mode) || S_ISDIR(item->attr.mode))) replay_setxattr(item, &op);
}

static void replay_chunk(struct planner *p, const struct chunk *chunk)
{
    struct base base;
    struct kv_lease_record record;
    for (size_t at = 0; chunk_next_base(chunk, &at, &base);) find_or_add(p, &base.attr);
    for (struct reader in = reader_of(buf_slice(&chunk->records)); kv_lease_record_next(&in, &record);)
        if (record.op.n) replay(p, &record);
    p->rescue->bytes += chunk->records.n;
}

static void finish_contents(struct item *item)
{
    const struct fs_attr *attr = &item->attr;
    if (!S_ISREG(attr->mode)) return;
    end_run(item);
    put_step(item,
             &(struct kv_op){
                 .code = KV_SETATTR, .flags = FS_SET_SIZE | FS_SET_MTIME, .len = attr->size, .mtime = attr->mtime});
}

/* ---- names ---- */

static void adopt(struct item *parent, struct item *child)
{
    child->parent = parent;
    child->next_sibling = parent->first_child;
    parent->first_child = child;
}

static bool is_within(const struct item *item, const struct item *ancestor)
{
    while (item && item != ancestor) item = item->parent;
    return item != NULL;
}

/* Writes HOST-YYYYMMDDTHHMMSSZ. */
static void name_top(const struct cache *c, char name[FS_NAME_MAX + 1])
{
    int64_t wall = clock_wall(c->clock);
    struct utc t = utc_of(wall > 0 ? (uint64_t)wall / NS_PER_S : 0);
    snprintf(name, FS_NAME_MAX + 1, "%s-%04u%02u%02uT%02u%02u%02uZ", c->config.host[0] ? c->config.host : "mount",
             t.year, t.month, t.day, t.hour, t.minute, t.second);
    for (char *slash = name; (slash = strchr(slash, '/'));) *slash = '_';
}

static struct item *find_or_add_top(struct rescue *rescue, uint64_t home)
{
    for (struct item *root = rescue->roots; root; root = root->next_sibling)
        if (root->home == home) return cache__top_of(root);
    const struct fs_attr directory = {.mode = S_IFDIR};
    struct item *root = item_new(rescue, &(struct fs_attr){.ino = home});
    struct item *lost_found = item_new(rescue, &directory);
    struct item *top = item_new(rescue, &directory);
    root->home = home;
    root->next_sibling = rescue->roots;
    rescue->roots = root;
    snprintf(lost_found->name, sizeof lost_found->name, "lost+found");
    name_top(rescue->cache, top->name);
    adopt(root, lost_found);
    adopt(lost_found, top);
    return top;
}

/* Names can be unknown or out of date. An item without a usable parent goes directly into the top directory. */
static void place(struct planner *p, struct item *item)
{
    if (item->parent) return;
    const uint64_t home = cache__rescue_home(p->cache, item->attr.ino);
    struct item *top = find_or_add_top(p->rescue, home);
    for (; !item->parent; item = item->parent) {
        struct item *parent = top;
        uint64_t dir = cache__locate(p->cache, item->attr.ino, item->name);
        if (!dir) snprintf(item->name, sizeof item->name, "inode-%llu", (unsigned long long)item->attr.ino);
        if (dir && dir != home) parent = find_or_add(p, &(struct fs_attr){.ino = dir, .mode = S_IFDIR});
        adopt(is_within(parent, item) ? top : parent, item);
    }
}

static void claim_path(struct item *saved)
{
    for (struct item *item = saved; !cache__is_lost_found(item); item = item->parent) {
        if (item->ownership == OWNED_BY_NOBODY) {
            item->ownership = OWNED_BY_ONE;
            item->uid = saved->attr.uid;
            item->gid = saved->attr.gid;
        } else if (item->uid != saved->attr.uid) {
            item->ownership = OWNED_BY_MANY;
        }
    }
}

static void finish_item(struct planner *p, struct item *item)
{
    finish_contents(item);
    place(p, item);
    claim_path(item);
    p->rescue->files += !S_ISDIR(item->attr.mode);
}

void cache__rescue_plan(struct cache *c, struct rescue *rescue)
{
    struct planner p = {.cache = c, .rescue = rescue, .by_ino = omap_new()};
    list_for_each(link, &c->stream.chunks) replay_chunk(&p, chunk_of(link));
    list_for_each(link, &rescue->items)
    {
        struct item *item = container_of(link, struct item, link);
        if (!item->has_news || item->attr.nlink == 0 || cache__find(c, item->attr.ino)->unlinked) continue;
        if (item->attr.ino == c->root) continue;
        finish_item(&p, item);
    }
    omap_free(p.by_ino);
}

void cache__rescue_plan_pages(struct rescue *rescue, const struct fs_attr *file, const struct kv_op *write)
{
    struct item *item = find_or_add(&(struct planner){rescue->cache, rescue, rescue->collected}, file);
    replay_write(item, write, clock_wall(rescue->cache->clock));
    rescue->changes++;
    rescue->bytes += write->data.n;
}

void cache__rescue_plan_collected(struct rescue *rescue)
{
    struct planner p = {rescue->cache, rescue, rescue->collected};
    list_for_each(link, &rescue->items)
    {
        struct item *item = container_of(link, struct item, link);
        if (item->has_news) finish_item(&p, item);
    }
    omap_free(rescue->collected);
    rescue->collected = NULL;
}
