/* entry_change.c - changes one entry. See entries.h. */
#include "kv/store/watches/changes.h"
#include "kv/store/entries/entries.h"
#include "kv/store/entries/entry_locks.h"
#include "kv/store/entries/entry_reserve.h"
#include "kv/store/leases/kept_rows.h"
#include "kv/store/data/wrote.h"

/* See kv_entry_step_is_compared(). */
static bool has_value(const struct kv__store *st, const struct kv__found *found, const struct kv__entry_state *state)
{
    if (!found->present || found->file.attr.size != state->value.n) return false;
    if (kv__marked_by_others(st->map, found->file.attr.ino, 0)) return false; /* A mount keeps newer pages. */
    if (state->value.n > FS_INLINE_MAX) return state->equal_at == found->file.modified;
    return kv__contents_are(st, &found->file.attr, state->value) == 1;
}

/* ---- reports ---- */

static void announce(const struct kv__entry_writer *w, enum kv_event_type type, struct slice path,
                     const struct fs_attr *attr)
{
    if (w->after) kv__changes_key(w->st, type, path, attr);
}

static void feed_before(const struct kv__entry_writer *w, const struct kv_op *op, struct buf *before)
{
    if (w->before) w->before(w->st, op, before);
}

static void feed_after(const struct kv__entry_writer *w, const struct kv_op *op, int err, struct buf *before)
{
    if (w->after) w->after(w->st, op, err ? NULL : &(struct kv_reply){0}, before);
}

/* ---- changes ---- */

int kv__entry_delete(const struct kv__entry_writer *w, const struct kv__entries *v, struct slice key, struct slice path)
{
    const struct kv_op op = {.code = KV_DELETE, .name = path};
    struct buf before = {0};
    struct kv__found old = {0};
    kv__entry_retire_hold(v, key, w->st->cluster);
    if (kv__entry_reserve_load(v).keys) kv__entry_find(v, key, &old);
    buf_free(&old.path);
    feed_before(w, &op, &before);
    int err = fs_delete(&w->st->fs, &w->ctx, path);
    feed_after(w, &op, err, &before);
    if (err) return err;
    kv__entry_unhold(v, key);
    kv__entry_count_file(v, false);
    if (old.file.exists) kv__reserve_note_deletion(v, &old.file);
    announce(w, KV_EVENT_DELETE, path, NULL);
    return 0;
}

void kv__entry_release(const struct kv__entry_writer *w, const struct kv__entries *v, const struct kv__found *found)
{
    kv__entry_unhold(v, found->key);
    fs_entry_touch(&w->st->fs, found->file.attr.ino);
    announce(w, KV_EVENT_PUT, buf_slice(&found->path), &found->file.attr);
}

static int nest(const struct kv__entry_writer *w, struct slice path)
{
    struct buf moved = {0};
    struct fs_attr attr;
    int err = fs_entry_nest(&w->st->fs, &w->ctx, path);
    if (err) return err;
    put_bytes(&moved, path);
    put_bytes(&moved, slice_str("/" FS_ENTRY_VALUE));
    err = fs_walk(&w->st->fs, buf_slice(&moved), &attr);
    if (!err) announce(w, KV_EVENT_DELETE, path, NULL);
    if (!err) announce(w, KV_EVENT_PUT, buf_slice(&moved), &attr);
    buf_free(&moved);
    return err;
}

static int write_value(const struct kv__entry_writer *w, struct kv__found *found, struct slice value)
{
    const struct kv_op op = {.code = KV_REPLACE, .name = buf_slice(&found->path)};
    const struct fs_loc loc = {.index = w->index, .off = value.n ? (uint32_t)(value.p - w->entry) : 0};
    struct buf before = {0};
    feed_before(w, &op, &before);
    int err = found->file.obstacle ? nest(w, slice_of(op.name.p, found->file.obstacle)) : 0;
    if (!err) err = fs_replace(&w->st->fs, &w->ctx, op.name, value, loc, &found->file.attr);
    if (!err) kv__store_wrote_value(w->st, loc, value, &found->file.attr);
    feed_after(w, &op, err, &before);
    return err;
}

static int write_label(const struct kv__entry_writer *w, uint64_t ino, struct fs_entry_label label)
{
    int err = fs_entry_set_label(&w->st->fs, &w->ctx, ino, label);
    feed_after(w, &(struct kv_op){.code = KV_SETXATTR, .ino = ino}, err, &(struct buf){0});
    return err;
}

/* The file of an absent key goes first, so that the key gets a new create index. */
static int remove_leftover(const struct kv__entry_writer *w, const struct kv__entries *v, struct kv__found *found)
{
    if (found->present || !found->file.exists) return 0;
    int err = kv__entry_delete(w, v, found->key, buf_slice(&found->path));
    return err ? err : kv__entry_find(v, found->key, found);
}

int kv__entry_store(const struct kv__entry_writer *w, const struct kv__entries *v, struct kv__found *found,
                    const struct kv__entry_state *state)
{
    check(kv_uuid_is_set(state->holder) || !state->label.ephemeral);
    if (!kv_uuid_is_set(found->holder)) kv__entry_retire_hold(v, found->key, w->st->cluster);
    int err = remove_leftover(w, v, found);
    if (err) return err;
    bool same_value = has_value(w->st, found, state);
    bool same_label = fs_entry_label_eq(found->file.label, state->label);
    bool same_holder = kv_uuid_eq(found->holder, state->holder);
    if (same_value && same_label && same_holder) return 0;

    /* Hard links share their label, so the key needs a file of its own. */
    if (found->file.attr.nlink > 1) same_value = false;
    if (!same_value) err = write_value(w, found, state->value);
    if (!err && !same_label) err = write_label(w, found->file.attr.ino, state->label);
    if (err) return err;
    if (!found->present && state->label.ephemeral) kv__entry_count_file(v, true);
    if (same_value) fs_entry_touch(&w->st->fs, found->file.attr.ino);
    err = fs_entry_find(v->fs, v->root, found->key, &found->path, &found->file);
    if (err) return err;
    if (!kv_uuid_is_set(state->holder))
        kv__entry_unhold(v, found->key);
    else if (!same_holder)
        kv__entry_hold(v, found->key, found->file.named, state->holder);
    found->holder = state->holder;
    found->present = true;
    announce(w, KV_EVENT_PUT, buf_slice(&found->path), &found->file.attr);
    return 0;
}
