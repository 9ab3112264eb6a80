/* entry_locks.c - see entry_locks.h.
 *
 * A hold records the highest stamp of the key's names within the volume. Deleting or renaming the file on a mount
 * therefore ends the lock without a look at the holds, while renaming the volume ends none.
 *
 * A promotion, recovery or restore waits for the longest possible lock delay, because a recorded delay would miss
 * the sessions that began after the last copy. */
#include "kv/store/entries/entry_locks.h"

#include <sys/stat.h>

enum {
    MAINTAINED_HOLDS = 256, /* Each gateway has them checked once a second. Further ones are retired on use. */
    LISTED_HOLDS = 256,     /* in one reply */
};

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
    if (kv__entry_session_load(v, id, &session) && kv_lock_delay_of(&session.is))
        kv__entry_delay(v, key, now + kv_lock_delay_of(&session.is));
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

static void start_grace(const struct fs *fs, struct slice tree, uint64_t now, uint64_t length)
{
    if (length) kv__entry_grace_add(fs, 0, tree, now + length);
    kv__entry_grace_sweep(fs, 0, now);
}

/* `root` is the path that the volume has lost. */
static void vacate(const struct fs *fs, uint64_t volume, struct slice root, uint64_t now)
{
    start_grace(fs, root, now, kv__entry_time_to_stop(&(struct kv__entries){fs, volume, root}, root, now));
}

static void mark(const struct fs *fs, uint64_t volume, struct kv__entry_service service)
{
    struct buf root = {0};
    if (fs_volume_key(fs, volume, &root)) { /* It is too deep to be served, and an empty path would cover all keys. */
        buf_clear(&root);
        fs_volume_alias(fs, volume, &root);
    }
    service.root = buf_slice(&root);
    kv__entry_service_save(fs, volume, &service);
    buf_free(&root);
}

static void follow_renamed_volumes(const struct fs *fs, uint64_t now)
{
    struct kv__entry_service service;
    for (uint64_t volume = 0; (volume = kv__entry_rows_after(fs, volume));) {
        if (!kv__entry_service_load(fs, volume, &service) || fs_volume_at(fs, service.root) == volume) continue;
        vacate(fs, volume, service.root, now);
        mark(fs, volume, service);
    }
}

/* A volume that has sessions already comes from an upgrade, which has kept its locks. */
void kv__entry_service_begin(const struct kv__entries *v, uint64_t now)
{
    struct kv__entry_service service;
    bool is_marked = kv__entry_service_load(v->fs, v->volume, &service);
    if (v->fs->level < LEVEL_0_9 || (is_marked && slice_eq(service.root, v->root))) return;
    follow_renamed_volumes(v->fs, now);
    if (is_marked) return;
    bool has_sessions = kv__entry_session_next(v, &(struct kv__entry_session){0});
    mark(v->fs, v->volume, (struct kv__entry_service){.stamp = has_sessions ? 0 : v->fs->stamp, .began_at = now});
}

bool kv__entry_root_is_public(const struct fs *fs, uint64_t volume)
{
    struct fs_attr root;
    return fs_getattr(fs, volume, &root) == 0 && root.mode & S_IXOTH;
}

/* A restored file keeps its time of modification, which thus precedes its birth. The mark's time bounds the wait even
 * if the wall clock has been set back. */
static bool is_newly_restored(const struct kv__store *st, const struct kv__entries *v, const struct fs_entry *file)
{
    struct kv__entry_service service;
    if (!file->exists || file->attr.mtime >= file->attr.btime) return false;
    return kv__entry_service_load(v->fs, v->volume, &service) && file->changed < service.stamp &&
           st->wall - (int64_t)KV_LOCK_DELAY_MAX_NS < file->attr.btime &&
           st->cluster < service.began_at + KV_LOCK_DELAY_MAX_NS;
}

bool kv__entry_is_in_grace(const struct kv__store *st, const struct kv__entries *v, struct slice key)
{
    struct kv__found found = {0};
    bool is_free = kv__entry_find(v, key, &found) == 0 && !kv_uuid_is_set(found.holder);
    bool is_covered = kv__entry_grace_covers(v->fs, buf_slice(&found.path), st->cluster);
    buf_free(&found.path);
    return is_free && (is_covered || is_newly_restored(st, v, &found.file));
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
        kv__entry_service_begin(&v, st->cluster);
        is_in_grace |= kv__entry_is_in_grace(st, &v, step.key);
    }
    return is_in_grace;
}

int kv__entry_locks_suspend(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply)
{
    struct buf root = {0};
    struct kv__entries v;
    uint64_t longest = 0;
    if (op->name.n || op->data.n > FS_KEY_MAX) return -EINVAL;
    kv__entry_grace_add(&st->fs, st->cur.id, op->data, UINT64_MAX);
    for (uint64_t volume = 0; (volume = kv__entry_rows_after(&st->fs, volume));)
        if (open_volume(&st->fs, volume, &root, &v))
            longest = max_u64(longest, kv__entry_time_to_stop(&v, op->data, st->cluster));
    buf_free(&root);
    put_u64(&st->draft, longest);
    reply->data = buf_slice(&st->draft);
    return 0;
}

void kv__entry_locks_resume(const struct kv__store *st, uint64_t session)
{
    check(session != 0);
    kv__entry_grace_sweep(&st->fs, session, UINT64_MAX);
}

void kv__entry_sessions_drop_volume(const struct kv__store *st, uint64_t volume)
{
    struct kv__entry_service service;
    if (kv__entry_service_load(&st->fs, volume, &service)) vacate(&st->fs, volume, service.root, st->cluster);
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
    if (st->level >= LEVEL_0_9) start_grace(&st->fs, slice_str(""), st->cluster, KV_LOCK_DELAY_MAX_NS);
    for (uint64_t volume = 0; (volume = kv__entry_rows_after(&st->fs, volume));) {
        if (open_volume(&st->fs, volume, &root, &v)) touch_held_files(st, &v);
        kv__entry_rows_drop(&st->fs, volume);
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
