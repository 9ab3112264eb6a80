/* loss.c - reports changes that were not applied, and keeps programs from building on them. */
#include "mount/cache/state.h"
#include "kv/proto/file_effect.h"

#include <sys/stat.h>

/* A value in the maps of struct losses. */
struct kept {
    struct cache_mark mark;
    uint64_t id; /* of the copy that outlives the process, or 0 */
};

/* A key of losses.below. File 0 stands for lost changes of the directory itself or of one below it. */
struct below {
    uint64_t dir, file;
};

static const uint64_t any_inode = 0;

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

/* ---- marks ---- */

static bool load(const struct omap *map, struct slice key, struct kept *out)
{
    struct slice value;
    if (!omap_get(map, key, &value)) return false;
    memcpy(out, value.p, sizeof *out);
    return true;
}

static bool unmark(struct cache *c, struct omap *map, struct slice key)
{
    struct kept old;
    if (!load(map, key, &old)) return false;
    if (old.id) c->config.hooks.unmarked(c->config.hooks.arg, old.id);
    return omap_del(map, key);
}

/* The new copy is made before the old one is dropped, so a crash leaves at least one. */
void cache_mark(struct cache *c, struct cache_mark mark, uint64_t id)
{
    const struct cache_hooks *hooks = &c->config.hooks;
    const struct below below = {mark.ino, mark.detail};
    const struct kept kept = {mark, id || !hooks->marked ? id : hooks->marked(hooks->arg, &mark)};
    struct omap *map = mark.kind == CACHE_MARK_UNSYNCED ? c->losses.unsynced : c->losses.damaged;
    struct slice key = key_of(&mark.ino);
    if (mark.kind == CACHE_MARK_BELOW) {
        map = c->losses.below;
        key = below_key(&below);
    }
    unmark(c, map, key);
    omap_put(map, key, slice_of(&kept, sizeof kept));
}

/* ---- what a loss has damaged ---- */

/* Marks the directory and those above it. Names that are out of date can form a cycle, which `seen` ends. */
static void mark_directories(struct cache *c, struct below below, struct omap *seen)
{
    char name[FS_NAME_MAX + 1];
    struct slice unused;
    while (below.dir && !omap_get(seen, below_key(&below), &unused)) {
        omap_put(seen, below_key(&below), (struct slice){0});
        if (below.dir == c->root) break;
        cache_mark(c, (struct cache_mark){CACHE_MARK_BELOW, below.dir, below.file}, 0);
        below.dir = cache__locate(c, below.dir, name);
    }
}

/* A file that has lost only a change of its names is intact. */
static void mark_change(struct cache *c, const struct kv_lease_record *record, struct omap *seen)
{
    char name[FS_NAME_MAX + 1];
    struct kv_op op;
    struct slice unused;
    check(kv_op_decode(record->op, &op) == 0);
    const struct kv_file_effect effect = kv_file_effect_of(&op);
    uint64_t ino = record->ino ? record->ino : effect.ino;
    bool is_directory = omap_get(seen, below_key(&(struct below){.dir = ino}), &unused);
    bool contents = record->ino || effect.contents;
    if (is_directory || !(contents || effect.attributes)) return;
    const struct cache_mark mark = {contents ? CACHE_MARK_CONTENTS : CACHE_MARK_ATTRIBUTES, ino, 0};
    if (contents || !cache__damaged(c, ino)) cache_mark(c, mark, 0);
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
    cache_mark(c, (struct cache_mark){CACHE_MARK_UNSYNCED, any_inode, 0}, 0);
    mark_damage(c);
    cache__rescue_start(c);
    list_for_each(link, &c->entries.lru)
    {
        struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        e->unlinked = false; /* The removal was not applied either. */
        cache_mark(c, (struct cache_mark){CACHE_MARK_UNSYNCED, e->ino, 0}, 0);
        c->config.hooks.lost(c->config.hooks.arg, e->ino);
    }
    cache__fail_dependents(c);
}

bool cache__loss_unreported(const struct cache *c)
{
    struct kept unused;
    return load(c->losses.unsynced, key_of(&any_inode), &unused);
}

bool cache__take_loss(struct cache *c, uint64_t ino) { return unmark(c, c->losses.unsynced, key_of(&ino)); }

/* ---- renames and links ---- */

bool cache__damaged(const struct cache *c, uint64_t ino)
{
    struct kept unused;
    return load(c->losses.damaged, key_of(&ino), &unused);
}

void cache__forget_damage(struct cache *c, uint64_t ino) { unmark(c, c->losses.damaged, key_of(&ino)); }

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
    return unmark(c, c->losses.below, below_key(&(struct below){.dir = dir}));
}

uint64_t cache__damaged_below(struct cache *c, uint64_t dir)
{
    struct below below;
    while (first_below(c, dir, &below)) {
        if (cache__damaged(c, below.file)) return below.file;
        unmark(c, c->losses.below, below_key(&below));
    }
    return 0;
}

/* An append, or a new header in front of the old contents, keeps the damage. */
void cache__note_rewrite(struct cache *c, const struct kv_op *op, const struct kv_reply *reply)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    bool copies = op->code == KV_COPY_RANGE;
    uint64_t ino = effect.ino, off = effect.first;
    uint64_t length = copies ? reply->off : op->data.n;
    struct kept kept;
    if (!load(c->losses.damaged, key_of(&ino), &kept)) return;
    uint64_t *rewritten = &kept.mark.detail;
    bool continues = (copies || (op->code == KV_WRITE && op->flags == 0)) && length && off <= *rewritten;
    if (continues) *rewritten = max_u64(*rewritten, off + length);
    bool whole = (continues || (op->code == KV_SETATTR && effect.contents)) && *rewritten >= reply->attr.size;
    if (whole || (kept.mark.kind == CACHE_MARK_ATTRIBUTES && effect.attributes)) {
        cache__forget_damage(c, ino);
    } else if (continues) {
        cache_mark(c, kept.mark, 0);
    }
}
