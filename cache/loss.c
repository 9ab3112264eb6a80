/* loss.c - reports changes that were not applied, and keeps programs from building on them. */
#include "cache/state.h"

#include <sys/stat.h>

/* A value of losses.damaged. It has no padding, because a handover copies its bytes. */
struct damage {
    uint64_t contents;  /* 0 if the file has lost only a change of attributes */
    uint64_t rewritten; /* how many bytes at its start have been written again */
};

/* A key of losses.below. File 0 stands for lost changes of the directory itself or of one below it. */
struct below {
    uint64_t dir, file;
};

static struct slice key_of(const uint64_t *ino) { return slice_of(ino, sizeof *ino); }
static struct slice below_key(const struct below *below) { return slice_of(below, sizeof *below); }

void cache__losses_init(struct cache *c)
{
    c->losses = (struct losses){.unsynced = omap_new(), .damaged = omap_new(), .below = omap_new()};
    list_init(&c->losses.rescues);
}

void cache__losses_free(struct cache *c)
{
    cache__rescues_free(c);
    omap_free(c->losses.unsynced);
    omap_free(c->losses.damaged);
    omap_free(c->losses.below);
}

static uint64_t log_dirty(const struct cache *c, const char *prefix)
{
    char path[LOGGED_PATH_BYTES];
    uint64_t count = 0;
    list_for_each(link, &c->entries.lru)
    {
        const struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        trace_error(c->config.trace, "write-back: %s %s (inode %llu)", prefix,
                    cache__path(c, e->ino, path, sizeof path), (unsigned long long)e->ino);
        count++;
    }
    return count;
}

uint64_t cache_log_uncommitted(const struct cache *c, const char *prefix)
{
    uint64_t count = log_dirty(c, prefix);
    return count + cache__rescue_log(c, prefix);
}

/* ---- what a loss has damaged ---- */

static bool load_damage(const struct cache *c, uint64_t ino, struct damage *out)
{
    struct slice value;
    if (!omap_get(c->losses.damaged, key_of(&ino), &value)) return false;
    memcpy(out, value.p, sizeof *out);
    return true;
}

static void save_damage(struct cache *c, uint64_t ino, const struct damage *damage)
{
    omap_put(c->losses.damaged, key_of(&ino), slice_of(damage, sizeof *damage));
}

void cache_mark_damaged(struct cache *c, uint64_t ino) { save_damage(c, ino, &(struct damage){.contents = 1}); }

/* Marks the directory and those above it. Names that are out of date can form a cycle, which `seen` ends. */
static void mark_directories(struct cache *c, struct below below, struct omap *seen)
{
    char name[FS_NAME_MAX + 1];
    struct slice unused;
    while (below.dir && !omap_get(seen, below_key(&below), &unused)) {
        omap_put(seen, below_key(&below), (struct slice){0});
        if (below.dir == c->root) break;
        omap_put(c->losses.below, below_key(&below), (struct slice){0});
        below.dir = cache__locate(c, below.dir, name);
    }
}

static bool changes_attributes(const struct kv_op *op)
{
    return op->code == KV_SETATTR || op->code == KV_SETXATTR || op->code == KV_REMOVEXATTR;
}

static bool sets_size(const struct kv_op *op) { return op->code == KV_SETATTR && op->flags & FS_SET_SIZE; }

/* A file that has lost only a change of its names is intact. */
static void mark_change(struct cache *c, const struct kv_lease_record *record, struct omap *seen)
{
    char name[FS_NAME_MAX + 1];
    struct kv_op op;
    struct slice unused;
    struct damage earlier;
    check(kv_op_decode(record->op, &op) == 0);
    uint64_t ino = record->ino ? record->ino : op.ino;
    bool is_directory = omap_get(seen, below_key(&(struct below){.dir = ino}), &unused);
    bool contents = record->ino || op.code == KV_WRITE || sets_size(&op);
    if (is_directory || !(contents || changes_attributes(&op))) return;
    if (contents || !load_damage(c, ino, &earlier)) save_damage(c, ino, &(struct damage){.contents = contents});
    mark_directories(c, (struct below){cache__locate(c, ino, name), ino}, seen);
}

static void mark_chunk(struct cache *c, const struct chunk *chunk, struct omap *seen)
{
    struct base base;
    struct kv_lease_record record;
    for (size_t at = 0; chunk_next_base(chunk, &at, &base);)
        if (S_ISDIR(base.attr.mode)) mark_directories(c, (struct below){.dir = base.attr.ino}, seen);
    for (struct reader in = reader_of(buf_slice(&chunk->records)); kv_lease_record_next(&in, &record);)
        if (record.op.n) mark_change(c, &record, seen);
}

static void mark_damage(struct cache *c)
{
    struct omap *seen = omap_new();
    list_for_each(link, &c->stream.chunks) mark_chunk(c, chunk_of(link), seen);
    omap_free(seen);
}

/* ---- reports ---- */

void cache__lose_changes(struct cache *c, const char *reason)
{
    uint64_t count = log_dirty(c, "could not apply changes to");
    trace_error(c->config.trace,
                "write-back: changes to %llu files and directories were not applied: %s. The data that programs wrote "
                "is being saved in lost+found. The affected files cannot be renamed until they are written again",
                (unsigned long long)count, reason);
    c->stats.losses++;
    c->losses.unreported = true;
    mark_damage(c);
    cache__rescue_start(c);
    list_for_each(link, &c->entries.lru)
    {
        struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        e->unlinked = false; /* The removal was not applied either. */
        omap_put(c->losses.unsynced, key_of(&e->ino), (struct slice){0});
        c->config.hooks.lost(c->config.hooks.arg, e->ino);
    }
    cache__fail_dependents(c);
}

bool cache__take_loss(struct cache *c, uint64_t ino)
{
    bool lost = omap_del(c->losses.unsynced, key_of(&ino)) || c->losses.unreported;
    c->losses.unreported = false;
    return lost;
}

/* ---- renames and links ---- */

bool cache__damaged(const struct cache *c, uint64_t ino)
{
    struct damage unused;
    return load_damage(c, ino, &unused);
}

void cache__forget_damage(struct cache *c, uint64_t ino) { omap_del(c->losses.damaged, key_of(&ino)); }

static bool first_below(const struct cache *c, uint64_t dir, struct below *out)
{
    struct omap_iter it;
    if (!omap_seek(&it, c->losses.below, key_of(&dir))) return false;
    memcpy(out, omap_iter_key(&it).p, sizeof *out);
    return out->dir == dir;
}

bool cache__above_loss(const struct cache *c, uint64_t dir)
{
    struct below unused;
    return first_below(c, dir, &unused);
}

bool cache__take_incomplete(struct cache *c, uint64_t dir)
{
    return omap_del(c->losses.below, below_key(&(struct below){.dir = dir}));
}

uint64_t cache__damaged_below(struct cache *c, uint64_t dir)
{
    struct below below;
    while (first_below(c, dir, &below)) {
        if (cache__damaged(c, below.file)) return below.file;
        omap_del(c->losses.below, below_key(&below));
    }
    return 0;
}

/* An append, or a new header in front of the old contents, keeps the damage. */
void cache__note_rewrite(struct cache *c, const struct kv_op *op, const struct kv_reply *reply)
{
    bool copies = op->code == KV_COPY_RANGE;
    uint64_t ino = copies ? op->ino2 : op->ino;
    uint64_t off = copies ? op->off2 : op->off;
    uint64_t length = copies ? reply->off : op->data.n;
    struct damage damage;
    if (!load_damage(c, ino, &damage)) return;
    bool continues = (copies || (op->code == KV_WRITE && op->flags == 0)) && length && off <= damage.rewritten;
    if (continues) damage.rewritten = max_u64(damage.rewritten, off + length);
    bool whole = (continues || sets_size(op)) && damage.rewritten >= reply->attr.size;
    if (whole || (!damage.contents && changes_attributes(op))) {
        cache__forget_damage(c, ino);
    } else {
        save_damage(c, ino, &damage);
    }
}

/* ---- handing over to another process on this machine ---- */

static void save_rows(const struct omap *map, struct buf *out)
{
    struct omap_iter it;
    put_u64(out, omap_count(map));
    for (omap_seek(&it, map, slice_str("")); it.valid; omap_next(&it)) {
        put_bytes(out, omap_iter_key(&it));
        put_bytes(out, omap_iter_value(&it));
    }
}

static void load_rows(struct omap *map, size_t key_bytes, size_t value_bytes, struct reader *in)
{
    for (uint64_t n = get_u64(in); n > 0 && !in->bad; n--) {
        struct slice key = get_bytes(in, key_bytes);
        struct slice value = get_bytes(in, value_bytes);
        if (!in->bad) omap_put(map, key, value);
    }
}

void cache_save_losses(const struct cache *c, struct buf *out)
{
    put_u8(out, c->losses.unreported);
    save_rows(c->losses.unsynced, out);
    save_rows(c->losses.damaged, out);
    save_rows(c->losses.below, out);
}

void cache_load_losses(struct cache *c, struct reader *in)
{
    c->losses.unreported = get_u8(in);
    load_rows(c->losses.unsynced, sizeof(uint64_t), 0, in);
    load_rows(c->losses.damaged, sizeof(uint64_t), sizeof(struct damage), in);
    load_rows(c->losses.below, sizeof(struct below), 0, in);
}
