/* queue.c - see queue.h. */
#include "mount/inotify/queue.h"

#include <sys/stat.h>

#define REVIEW_NS (QUEUE_PAUSE_NS / 8)
#define OUTAGE_NS (1500 * NS_PER_MS) /* A healthy leader replies every second. */

/* A value of queue.written. Only the used part of the name is stored. */
struct written {
    uint64_t session, dir;
    uint64_t due; /* in quiet time; 0 if a hint is expected */
    uint8_t length;
    char name[FS_NAME_MAX];
};

static struct slice key_of(const uint64_t *ino) { return slice_of(ino, sizeof *ino); }

void queue__init(struct change_queue *q) { *q = (struct change_queue){.written = omap_new()}; }

void queue__free(struct change_queue *q)
{
    buf_free(&q->changes);
    omap_free(q->written);
}

void queue__add(struct change_queue *q, const struct kv_change *change) { kv_change_encode(change, &q->changes); }

bool queue__next(struct change_queue *q, struct kv_change *out)
{
    if (q->taken == q->changes.n) return false;
    struct reader in = reader_of(slice_of(q->changes.p + q->taken, q->changes.n - q->taken));
    check(kv_change_next(&in, out));
    q->taken = q->changes.n - reader_left(&in);
    return true;
}

/* ---- files that are being written ---- */

static bool take_written(struct change_queue *q, uint64_t ino, struct written *out)
{
    struct slice value;
    if (!omap_get(q->written, key_of(&ino), &value)) return false;
    memcpy(out, value.p, value.n);
    check(!out->due || q->unhinted > 0);
    q->unhinted -= out->due != 0;
    return omap_del(q->written, key_of(&ino));
}

static bool put_written(struct change_queue *q, uint64_t ino, struct written file, struct kv_entry_name entry)
{
    if (!entry.dir) return true;
    if (omap_count(q->written) >= QUEUE_WRITTEN_MAX) return !file.due;
    file.dir = entry.dir;
    file.length = (uint8_t)entry.name.n;
    memmove(file.name, entry.name.p, entry.name.n);
    omap_put(q->written, key_of(&ino), slice_of(&file, offsetof(struct written, name) + file.length));
    q->unhinted += file.due != 0;
    return true;
}

static struct kv_entry_name entry_of(const struct written *file)
{
    return (struct kv_entry_name){file->dir, slice_of(file->name, file->length)};
}

/* Calls visit() for each file, after taking it out of the table. */
static void take_each(struct change_queue *q, bool (*selects)(const struct written *file, uint64_t arg), uint64_t arg,
                      void (*visit)(struct change_queue *q, uint64_t ino, struct written *file))
{
    struct omap_iter it;
    struct written file;
    struct buf inos = {0};
    for (omap_seek(&it, q->written, slice_str("")); it.valid; omap_next(&it)) {
        memcpy(&file, omap_iter_value(&it).p, offsetof(struct written, name));
        if (selects(&file, arg)) put_bytes(&inos, omap_iter_key(&it));
    }
    for (size_t at = 0; at < inos.n; at += sizeof(uint64_t)) {
        check(take_written(q, load_u64(inos.p + at), &file));
        visit(q, load_u64(inos.p + at), &file);
    }
    buf_free(&inos);
}

/* The session 0 stands for all. */
static bool awaits_hint(const struct written *file, uint64_t session)
{
    return !file->due && (!session || file->session == session);
}

static void await_pause(struct change_queue *q, uint64_t ino, struct written *file)
{
    file->due = q->quiet_time + QUEUE_PAUSE_NS;
    put_written(q, ino, *file, entry_of(file));
}

static bool is_due(const struct written *file, uint64_t now) { return file->due && file->due <= now; }

static void add_close(struct change_queue *q, uint64_t ino, struct written *file)
{
    queue__add(q, &(struct kv_change){.kind = KV_CHANGE_CLOSED, .ino = ino, .type = S_IFREG, .at = entry_of(file)});
}

void queue__distrust_hints(struct change_queue *q) { take_each(q, awaits_hint, 0, await_pause); }

/* Also sets change->open of a move. Returns false if a close will be missed. */
static bool track(struct change_queue *q, struct kv_change *change)
{
    struct written file = {0};
    switch (change->kind) {
    case KV_CHANGE_CREATED:
    case KV_CHANGE_MODIFIED:
        if (!change->open) return true;
        take_written(q, change->ino, &file);
        file.session = change->session;
        file.due = change->hinted ? 0 : q->quiet_time + QUEUE_PAUSE_NS;
        return put_written(q, change->ino, file, change->at);
    case KV_CHANGE_MOVED:
        take_written(q, change->replaced, &file);
        change->open = take_written(q, change->ino, &file);
        return !change->open || put_written(q, change->ino, file, change->to);
    case KV_CHANGE_DELETED:
    case KV_CHANGE_CLOSED:
        if (change->removed || change->kind == KV_CHANGE_CLOSED) take_written(q, change->ino, &file);
        return true;
    case KV_CHANGE_SESSION_ENDED:
        take_each(q, awaits_hint, change->session, await_pause);
        return true;
    default:
        return true;
    }
}

/* ---- a reply ---- */

/* All changes of a reply are visible before the first one is replayed, so a repetition adds nothing. */
static bool repeats(struct omap *latest, const struct kv_change *change)
{
    struct slice value;
    const uint64_t summary[] = {change->kind, change->at.dir, hash64(0, change->at.name.p, change->at.name.n)};
    const struct slice now = slice_of(summary, sizeof summary);
    bool mergeable = change->kind == KV_CHANGE_MODIFIED || change->kind == KV_CHANGE_ATTRIBUTES;
    if (mergeable && omap_get(latest, key_of(&change->ino), &value) && slice_eq(value, now)) return true;
    omap_put(latest, key_of(&change->ino), now);
    return false;
}

bool queue__fill(struct change_queue *q, struct slice changes, bool complete, uint64_t now)
{
    struct reader in = reader_of(changes);
    struct omap *latest = omap_new();
    bool whole = true;
    check(q->taken == q->changes.n);
    buf_clear(&q->changes);
    q->taken = 0;
    if (complete && now - q->filled_at <= OUTAGE_NS) q->quiet_time += now - q->filled_at;
    q->filled_at = now;
    for (struct kv_change change; kv_change_next(&in, &change);) {
        whole &= track(q, &change);
        if (change.kind != KV_CHANGE_SESSION_ENDED && !repeats(latest, &change)) queue__add(q, &change);
    }
    omap_free(latest);
    if (q->unhinted && q->quiet_time >= q->review_at) {
        q->review_at = q->quiet_time + REVIEW_NS;
        take_each(q, is_due, q->quiet_time, add_close);
    }
    return whole && !in.bad;
}
