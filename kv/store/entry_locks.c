/* entry_locks.c - see entry_locks.h. */
#include "kv/store/entry_locks.h"

#include <sys/stat.h>

enum {
    MAINTAINED_HOLDS = 256, /* Each gateway has them checked once a second. Further ones are retired on use. */
    LISTED_HOLDS = 256,     /* in one reply */
};

static uint64_t delay_of(const struct kv__entry_session *s)
{
    return min_u64(s->is.lock_delay_ns, KV_LOCK_DELAY_MAX_NS);
}

/* The result has no path. */
static struct kv__found look_up(const struct kv__entries *v, struct slice key)
{
    struct kv__found found = {0};
    kv__entry_find(v, key, &found);
    buf_free(&found.path);
    return found;
}

/* *out borrows from `root`. */
static bool open_volume(const struct fs *fs, uint64_t volume, struct buf *root, struct kv__entries *out)
{
    buf_clear(root);
    return fs_volume_key(fs, volume, root) == 0 && kv__entries_open(fs, buf_slice(root), out) == 0;
}

/* ---- void holds ---- */

void kv__entry_retire_hold(const struct kv__entries *v, struct slice key, uint64_t now)
{
    struct kv__entry_session session;
    const struct kv_uuid id = kv__entry_claimant(v, key);
    if (v->fs->level < LEVEL_0_9 || !kv_uuid_is_set(id) || kv_uuid_is_set(look_up(v, key).holder)) return;
    if (kv__entry_session_load(v, id, &session) && delay_of(&session))
        kv__entry_delay(v, key, now + delay_of(&session));
    kv__entry_unhold(v, key);
}

bool kv__entry_locks_need_maintenance(const struct kv__entries *v)
{
    struct kv__hold_cursor cursor = {0};
    struct buf key = {0};
    if (v->fs->level < LEVEL_0_9) return false;
    bool is_needed = !kv__entry_service_load(v->fs, v->volume, &(struct kv__entry_service){0});
    for (unsigned n = 0; !is_needed && n < MAINTAINED_HOLDS && kv__entry_hold_next(v, &cursor, &key); n++)
        is_needed = !kv_uuid_is_set(look_up(v, buf_slice(&key)).holder);
    buf_free(&key);
    return is_needed;
}

void kv__entry_locks_maintain(const struct kv__entries *v, uint64_t now)
{
    struct kv__hold_cursor cursor = {0};
    struct buf key = {0};
    for (unsigned n = 0; n < MAINTAINED_HOLDS && kv__entry_hold_next(v, &cursor, &key); n++)
        kv__entry_retire_hold(v, buf_slice(&key), now);
    buf_free(&key);
}

/* ---- grace periods ---- */

/* Returns the longest delay of the locks that have moved with their volume. A new volume may have taken its place. */
static uint64_t delay_of_moved_locks(const struct fs *fs)
{
    struct buf root = {0}, key = {0};
    struct kv__entry_session holder;
    struct kv__entries v;
    uint64_t delay = 0;
    for (uint64_t volume = 0; (volume = kv__entry_rows_after(fs, volume));) {
        struct kv__hold_cursor cursor = {0};
        if (!open_volume(fs, volume, &root, &v)) continue;
        for (unsigned n = 0; n < MAINTAINED_HOLDS && kv__entry_hold_next(&v, &cursor, &key); n++) {
            const struct kv__found found = look_up(&v, buf_slice(&key));
            bool has_moved = found.file.created > max_u64(found.file.named, found.file.changed);
            if (has_moved && kv__entry_session_load(&v, found.holder, &holder))
                delay = max_u64(delay, delay_of(&holder));
        }
    }
    buf_free(&root);
    buf_free(&key);
    return delay;
}

/* A volume that has sessions already comes from an upgrade, which has kept its locks. */
void kv__entry_service_begin(const struct kv__entries *v, uint64_t now)
{
    struct kv__entry_service service;
    if (v->fs->level < LEVEL_0_9 || kv__entry_service_load(v->fs, v->volume, &service)) return;
    kv__entry_service_load(v->fs, 0, &service);
    service.stamp = kv__entry_session_next(v, &(struct kv__entry_session){0}) ? 0 : v->fs->stamp;
    service.began_at = now;
    service.opens_at = max_u64(service.opens_at, now + (service.stamp ? delay_of_moved_locks(v->fs) : 0));
    kv__entry_service_save(v->fs, v->volume, &service);
}

bool kv__entry_root_is_public(const struct fs *fs, uint64_t volume)
{
    struct fs_attr root;
    return fs_getattr(fs, volume, &root) == 0 && root.mode & S_IXOTH;
}

bool kv__entry_is_in_grace(const struct kv__entries *v, struct slice key, uint64_t now)
{
    struct kv__entry_service service;
    if (!kv__entry_service_load(v->fs, v->volume, &service)) return false;
    if (now < service.opens_at) return true;
    if (now >= service.began_at + KV_LOCK_DELAY_NS) return false;
    const struct fs_entry file = look_up(v, key).file;
    return file.exists && file.changed < service.stamp;
}

bool kv__entry_locks_prepare(const struct kv__store *st, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_step step;
    struct kv__entries v;
    bool is_in_grace = false;
    for (unsigned n = 0; n < KV_ENTRY_STEPS_MAX && kv_entry_step_next(&in, &step); n++) {
        if (step.verb != KV_VERB_LOCK || kv__entries_open(&st->fs, op->name, &v)) continue;
        kv__entry_retire_hold(&v, step.key, st->cluster);
        is_in_grace |= kv__entry_is_in_grace(&v, step.key, st->cluster);
    }
    return is_in_grace;
}

static void extend_grace(const struct kv__store *st, uint64_t delay)
{
    struct kv__entry_service unmarked;
    if (st->level < LEVEL_0_9 || !delay) return;
    kv__entry_service_load(&st->fs, 0, &unmarked);
    unmarked.opens_at = max_u64(unmarked.opens_at, st->cluster + delay);
    kv__entry_service_save(&st->fs, 0, &unmarked);
}

void kv__entry_sessions_drop_volume(const struct kv__store *st, uint64_t volume)
{
    const struct kv__entries v = {.fs = &st->fs, .volume = volume};
    uint64_t delay = 0;
    for (struct kv__entry_session s = {0}; kv__entry_session_next(&v, &s);) delay = max_u64(delay, delay_of(&s));
    extend_grace(st, delay);
    kv__entry_rows_drop(&st->fs, volume);
}

static void touch_held_files(struct kv__store *st, const struct kv__entries *v)
{
    struct buf keys = {0};
    struct kv__found found = {0};
    for (struct kv__entry_session s = {0}; kv__entry_session_next(v, &s); buf_clear(&keys)) {
        kv__entry_holds(v, s.is.id, &keys);
        for (struct reader in = reader_of(buf_slice(&keys)); reader_left(&in);)
            if (kv__entry_find(v, get_slice16(&in), &found) == 0 && kv_uuid_is_set(found.holder))
                fs_entry_touch(&st->fs, found.file.attr.ino);
    }
    buf_free(&found.path);
    buf_free(&keys);
}

void kv__entry_sessions_drop(struct kv__store *st)
{
    struct buf root = {0};
    struct kv__entries v;
    extend_grace(st, KV_LOCK_DELAY_NS);
    for (uint64_t volume = 0; (volume = kv__entry_rows_after(&st->fs, volume));) {
        if (open_volume(&st->fs, volume, &root, &v)) touch_held_files(st, &v);
        kv__entry_sessions_drop_volume(st, volume);
        kv__history_cut(&st->local.history);
    }
    buf_free(&root);
}

/* ---- the list ---- */

struct lock_list {
    struct kv__hold_cursor cursor;
    unsigned left;
    struct buf locks;
};

static void list_volume(const struct kv__entries *v, struct lock_list *list)
{
    struct buf key = {0};
    struct kv__found found = {0};
    struct kv__entry_session holder;
    for (; list->left && kv__entry_hold_next(v, &list->cursor, &key); list->left--) {
        if (kv__entry_find(v, buf_slice(&key), &found) || !kv__entry_session_load(v, found.holder, &holder)) continue;
        const struct kv_entry_lock lock = {v->root, buf_slice(&found.path), found.file.attr.ino, holder.is};
        kv_entry_lock_encode(&lock, &list->locks);
    }
    buf_free(&found.path);
    buf_free(&key);
}

/* A cursor is the u64 volume and the hash of the last hold. */
int kv__entry_locks_list(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    struct lock_list list = {.left = LISTED_HOLDS};
    struct buf root = {0};
    struct kv__entries v;
    uint8_t next[sizeof(uint64_t) + sizeof list.cursor];
    if (op->name.n || (op->data.n && op->data.n != sizeof next)) return -EINVAL;
    uint64_t volume = op->data.n ? load_u64(op->data.p) : kv__entry_rows_after(fs, 0);
    if (op->data.n) memcpy(&list.cursor, op->data.p + sizeof volume, sizeof list.cursor);
    for (; volume; volume = kv__entry_rows_after(fs, volume)) {
        if (open_volume(fs, volume, &root, &v)) list_volume(&v, &list);
        if (!list.left) break;
        list.cursor = (struct kv__hold_cursor){0};
    }
    store_u64(next, volume);
    memcpy(next + sizeof volume, &list.cursor, sizeof list.cursor);
    put_slice16(&res->data, slice_of(next, volume ? sizeof next : 0));
    put_bytes(&res->data, buf_slice(&list.locks));
    res->reply.data = buf_slice(&res->data);
    buf_free(&list.locks);
    buf_free(&root);
    return 0;
}
