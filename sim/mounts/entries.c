/* entries.c - checks the indexes, events and sessions of entries (kv/proto/entries.h) after each batch of the log.
 *
 * For some keys and prefixes, the index must never fall. If the result changes, the index must rise, and the batch must
 * have an event that wakes the query. A session may expire only twice its TTL after the last renewal was sent, by the
 * simulator's true time. check.c checks the replies. */
#include "sim/mounts/world.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/store/entries/entries.h"

enum { DRIFT_PERCENT = 7 /* of the servers' clocks, at most */ };

static const struct query {
    enum kv_verb verb;
    const char *key;
} QUERIES[] = {{KV_VERB_GET, "a"},       {KV_VERB_GET, "b"},        {KV_VERB_GET, "a/"},       {KV_VERB_GET, "a/a"},
               {KV_VERB_GET, "a/b"},     {KV_VERB_GET, "b/a/b"},    {KV_VERB_GET_TREE, ""},    {KV_VERB_GET_TREE, "a"},
               {KV_VERB_GET_TREE, "a/"}, {KV_VERB_GET_TREE, "b/a"}, {KV_VERB_GET_TREE, "b/b/"}};
#define NQUERIES (sizeof QUERIES / sizeof *QUERIES)

struct view {
    uint64_t index, digest;
};

struct sim_entries {
    struct view views[NQUERIES];
    struct omap *renewed; /* from a living session to the ms at which its last renewal was sent */
    struct buf request, path;
    struct kv__result result;
};

struct sim_entries *sim__entries_new(void)
{
    struct sim_entries *e = xcalloc(1, sizeof *e);
    e->renewed = omap_new();
    return e;
}

void sim__entries_free(struct sim_entries *e)
{
    omap_free(e->renewed);
    buf_free(&e->request);
    buf_free(&e->path);
    kv__result_free(&e->result);
    free(e);
}

/* ---- indexes and events ---- */

/* The file's version stands for its value, whose bytes may be in the log. */
static uint64_t digest_entry(struct sim_entries *e, const struct fs *fs, const struct kv_entry *entry, uint64_t digest)
{
    struct fs_attr attr;
    buf_clear(&e->path);
    put_bytes(&e->path, slice_str(TOP_NAME "/"));
    put_bytes(&e->path, entry->key);
    if (entry->key.p[entry->key.n - 1] == '/') put_bytes(&e->path, slice_str(FS_ENTRY_FOLDER));
    check(fs_walk(fs, buf_slice(&e->path), &attr) == 0);
    if (S_ISDIR(attr.mode)) check(fs_lookup(fs, attr.ino, slice_str(FS_ENTRY_VALUE), &attr) == 0);
    const uint64_t fields[] = {attr.ino,     attr.version,      entry->create_index,           entry->modify_index,
                               entry->flags, entry->lock_index, load_u64(entry->session.bytes)};
    return hash64(hash64(digest, entry->key.p, entry->key.n), fields, sizeof fields);
}

static struct view look(struct sim_entries *e, const struct kv__store *st, const struct query *query)
{
    const struct kv_entry_step step = {.verb = query->verb, .key = slice_str(query->key)};
    struct kv_entries_reply reply;
    struct kv_entry entry;
    struct kv_op op;
    check(kv_op_entries(slice_str(TOP_NAME), &step, 1, 0, &e->request, &op) == 0);
    kv__query(st, &op, &(struct kv_statfs){0}, &e->result);
    if (e->result.reply.status < 0) return (struct view){0};
    check(kv_entries_reply_decode(&e->result.reply, &reply) == 0);
    struct view view = {.index = reply.index};
    while (reply.outcome == KV_ENTRIES_DONE && kv_entry_next(&reply.items, &entry))
        view.digest = digest_entry(e, &st->fs, &entry, view.digest);
    return view;
}

static bool is_woken(const struct checker *k, const struct query *query)
{
    const struct kv__history *history = &k->store->local.history;
    const struct slice wanted = slice_str(query->key);
    struct kv__cursor cursor;
    struct kv_event event;
    struct slice raw;
    if (kv__history_seek(history, k->index, 0, &cursor)) return true;
    while (kv__history_next(history, &cursor, &event, &raw) > 0) {
        if (!kv_entry_of_event(slice_str(TOP_NAME), &event, &k->entries->path)) continue;
        struct slice key = buf_slice(&k->entries->path);
        if (query->verb == KV_VERB_GET_TREE) key.n = min_u64(key.n, wanted.n);
        if (slice_eq(key, wanted)) return true;
    }
    return false;
}

void sim__entries_after_batch(struct checker *k)
{
    for (size_t i = 0; i < NQUERIES; i++) {
        const struct view before = k->entries->views[i], now = look(k->entries, k->store, &QUERIES[i]);
        bool changed = now.digest != before.digest;
        const char *fault = now.index < before.index               ? "lowers the index of"
                            : changed && now.index == before.index ? "keeps the index but changes"
                            : changed && !is_woken(k, &QUERIES[i]) ? "has no event but changes"
                                                                   : NULL;
        if (fault)
            sim_fail(k->world->cluster, "entry %llu %s the %s '%s'", (unsigned long long)k->index, fault,
                     QUERIES[i].verb == KV_VERB_GET ? "key" : "prefix", QUERIES[i].key);
        k->world->sums->entry_wakes += changed;
        k->entries->views[i] = now;
    }
}

/* ---- sessions ---- */

/* A call whose reply was lost has no event. Its renewal is then ignored, and its expiry is not judged. */
void sim__entries_after_change(struct checker *k, const struct kv_op *op, const struct event *call)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_session named;
    struct kv__entry_session stored;
    struct kv__entries v;
    struct slice known;
    if (op->code != KV_ENTRY_SESSION_CHANGE) return;
    check(kv_entry_session_next(&in, &named) && kv__entries_open(&k->store->fs, op->name, &v) == 0);
    const struct slice id = slice_of(named.id.bytes, sizeof named.id.bytes);
    bool lives = kv__entry_session_load(&v, named.id, &stored), lived = omap_get(k->entries->renewed, id, &known);
    uint64_t renewed_ms = lived ? load_u64(known.p) : 0;
    if (lives && call && op->mode <= KV_SESSIONS_RENEW) {
        renewed_ms = max_u64(renewed_ms, call->invoked_ms);
        omap_put(k->entries->renewed, id, slice_of(&renewed_ms, sizeof renewed_ms));
    }
    if (lives || !lived) return;
    omap_del(k->entries->renewed, id);
    if (op->mode == KV_SESSIONS_DESTROY || !call) return;
    k->world->sums->expired_sessions++;
    if (call->returned_ms < renewed_ms + 2 * KV_ENTRY_TTL_MIN_NS / NS_PER_MS * (100 - DRIFT_PERCENT) / 100)
        sim_fail(k->world->cluster, "entry %llu ends a session early", (unsigned long long)k->index);
}
