/* entries.c - runs the steps of a request for entries, with the rules of Consul. See kv/proto/entries.h.
 *
 * The cursor of a listing is the key at which it continues, as a text16, and then the last name that it has returned.
 * That of a deletion is only the key.
 *
 * Indexes are *stamps*, which name the command that made a change (fs/keys/stamp.h). A key's create index is the
 * highest stamp of the names on its path, so renaming a directory costs nothing. Its modify index also counts the
 * stamp of its file. An absent key or a prefix also counts the directories that have or could have it, which are
 * stamped when they lose a name. Its index therefore never falls, and needs no tombstones.
 *
 * The stamp of a name is in its directory entry. If it were in the inode, a new hard link would change the indexes
 * of the other names and end their locks. */
#include "kv/store/entries/entries.h"

#include <stdlib.h>

#include "base/format.h"
#include "kv/store/entries/entry_locks.h"
#include "kv/store/entries/entry_reserve.h"

enum {
    READ_LOOKS = 128 * 1024, /* the files and directories that the listings of one request may visit */
    CHANGE_LOOKS = 16 * 1024,
    ENTRY_BYTES = 64,                /* of a result without its key and value, at most */
    NAMED_FAILURES_BYTES = 32 * KIB, /* Further failures name no key, so that a stored reply fits into a row. */
    DRAFT_LIST_MAX = 60000,
};
_Static_assert(KV_ENTRY_RESULTS_MAX + DRAFT_LIST_MAX < OMAP_VALUE_MAX - KIB, "a draft fits into a row");

/* A unit of work is about a microsecond: a look at a short key, or one extent of a value. */
enum { FIRST_SLICE_WORK = 512, SLICE_WORK = 1536, SEEK_WORK = 8, KEY_BYTES_PER_WORK = 64, PATH_BYTES_PER_WORK = 16 };
/* A listing with a separator visits this many of the keys that it hides, so that a small tree has an exact index. */
enum { HIDDEN_PER_NAME = 64, HIDDEN_PER_REQUEST = 2048 };

struct run {
    const struct kv__store *st;
    const struct kv__entry_writer *writer; /* NULL in a read */
    struct kv__entries entries;
    struct kv__result *res;
    bool in_parts, uses_reserve, may_skip;
    bool more, overflowed, pruned, has_skipped;
    struct reader steps; /* those after `step` */
    int64_t work_left;   /* in this slice */
    struct buf resume;   /* If the listing of `step` has been interrupted, the key at which it continues. */
    unsigned hidden, hidden_in_name;
    unsigned at, results;
    struct kv_entry_step step;
    struct kv__found found;
    uint32_t looks;
    struct kv__tree_budget trees;
    uint64_t index;
    struct buf failures, last_name, cursor;
    int refusal; /* of the whole request */
};

/* ---- failures ---- */

static void fail_at(struct run *r, enum kv_cause cause, int err, struct slice key)
{
    if (r->failures.n > NAMED_FAILURES_BYTES) key.n = 0;
    kv_entry_failure_encode(&(struct kv_entry_failure){r->at, cause, err, key}, &r->failures);
}

static void fail(struct run *r, enum kv_cause cause) { fail_at(r, cause, 0, (struct slice){0}); }

/* Returns true if there is no error. */
static bool succeeded(struct run *r, int err, struct slice key)
{
    if (err == -EDQUOT || err == -EUCLEAN)
        r->refusal = err;
    else if (err)
        fail_at(r, KV_CAUSE_FILE_ERROR, err, key);
    return !err;
}

static void overflow(struct run *r)
{
    if (!r->overflowed) fail(r, KV_CAUSE_RESULTS_TOO_BIG);
    r->overflowed = true;
}

/* ---- results ---- */

/* A read always has room for one result. */
static bool has_room(const struct run *r, uint64_t bytes)
{
    if (!r->writer) return !r->results || r->res->data.n + bytes <= KV_DATA_MAX;
    return r->res->data.n + bytes <= KV_ENTRY_RESULTS_MAX;
}

static bool returns_values(const struct run *r)
{
    return r->step.verb == KV_VERB_GET || r->step.verb == KV_VERB_GET_TREE;
}

static uint64_t result_bytes(const struct run *r, struct slice key, const struct fs_entry *file)
{
    return ENTRY_BYTES + key.n + (returns_values(r) ? file->attr.size : 0);
}

/* A later step may delete the value, and the bounds of its stripes are then no longer known. */
static void announce_pieces(const struct run *r, uint32_t from)
{
    const struct kv__store *st = r->st;
    for (uint32_t i = from; st->cb.replies_with && i < r->res->npieces; i++)
        if (r->res->pieces[i].index < kv__bands_open_first(st))
            st->cb.replies_with(st->cb.arg, kv__piece_range(&r->res->pieces[i]));
}

static bool add_value(struct run *r, struct slice key, const struct fs_entry *file)
{
    uint32_t pieces = r->res->npieces;
    if (!succeeded(r, kv__query_range(r->entries.fs, file->attr.ino, 0, (uint32_t)file->attr.size, r->res), key))
        return false;
    r->work_left -= 1 + r->res->npieces - pieces;
    if (r->writer && r->writer->after) announce_pieces(r, pieces);
    if (!r->writer || kv__draft_list_bytes(r->res) <= DRAFT_LIST_MAX) return true;
    fail_at(r, KV_CAUSE_VALUE_TOO_BIG, 0, key);
    return false;
}

/* Returns false if the step has failed. */
static bool add_result(struct run *r, struct slice key, const struct fs_entry *file, struct kv_uuid holder)
{
    uint64_t size = returns_values(r) ? file->attr.size : 0;
    if (size > KV_DATA_MAX) {
        fail_at(r, KV_CAUSE_VALUE_TOO_BIG, 0, key);
        return false;
    }
    if (!has_room(r, result_bytes(r, key, file))) {
        overflow(r);
        return false;
    }
    const struct kv_entry entry = {.step = r->at,
                                   .key = key,
                                   .create_index = r->step.verb == KV_VERB_LIST ? 0 : file->created,
                                   .modify_index = file->modified,
                                   .lock_index = file->label.lock_index,
                                   .flags = file->label.flags,
                                   .session = holder,
                                   .value.n = size};
    kv_entry_encode(&entry, &r->res->data);
    r->results++;
    return !size || add_value(r, key, file);
}

static void return_entry(struct run *r)
{
    add_result(r, r->found.key, r->found.present ? &r->found.file : &(struct fs_entry){0}, r->found.holder);
}

/* ---- listings ---- */

static bool end_page(struct run *r, struct slice next)
{
    if (r->in_parts) {
        put_slice16(&r->cursor, next);
        put_bytes(&r->cursor, buf_slice(&r->last_name));
        r->more = true;
    } else {
        overflow(r);
    }
    return false;
}

static const uint8_t *find_separator(const struct kv_entry_step *step, struct slice key)
{
    struct slice rest = slice_after(key, step->key.n), separator = step->separator;
    return separator.n ? memmem(rest.p, rest.n, separator.p, separator.n) : NULL;
}

static struct slice listed_name(const struct kv_entry_step *step, struct slice key)
{
    const uint8_t *found = find_separator(step, key);
    return found ? slice_of(key.p, (size_t)(found - key.p) + step->separator.n) : key;
}

/* Returns true if the listing continues after the last name instead of at this key. That name is from a valid key, so
 * its last byte can be raised. */
static bool skips(struct run *r, struct slice key)
{
    if (!r->may_skip || !r->results || !find_separator(&r->step, key)) return false;
    if (!slice_eq(listed_name(&r->step, key), buf_slice(&r->last_name))) return false;
    if (!r->has_skipped && ++r->hidden <= HIDDEN_PER_REQUEST && ++r->hidden_in_name <= HIDDEN_PER_NAME) return false;
    r->has_skipped = true;
    put_bytes(&r->resume, buf_slice(&r->last_name));
    r->resume.p[r->resume.n - 1]++;
    return true;
}

static bool list_entry(void *ctx, struct slice key, struct slice path, const struct fs_entry *file)
{
    struct run *r = ctx;
    if (r->looks == 0) return end_page(r, key);
    if (r->work_left <= 0 && key.n) {
        put_bytes(&r->resume, key);
        return false;
    }
    r->looks--;
    r->work_left -= 1 + (int64_t)(key.n / KEY_BYTES_PER_WORK);
    if (skips(r, key)) return false;
    if (!file) return true;
    bool needs_holder = returns_values(r) || file->label.ephemeral;
    const struct kv_uuid holder = needs_holder ? kv__entry_holder(&r->entries, key, file) : (struct kv_uuid){0};
    struct slice name = listed_name(&r->step, key);
    if (!kv__entry_is_present(file, holder) || slice_eq(name, buf_slice(&r->last_name))) return true;
    if (r->in_parts && !has_room(r, result_bytes(r, name, file))) return end_page(r, key);
    buf_clear(&r->last_name);
    put_bytes(&r->last_name, name);
    r->hidden_in_name = 0;
    return add_result(r, name, file, holder);
}

/* Returns the index of what it has visited. */
static uint64_t list_from(struct run *r, struct slice from)
{
    const struct kv__entries *v = &r->entries;
    uint64_t index;
    succeeded(r, fs_entry_list(v->fs, v->root, r->step.key, from, list_entry, r, &index), (struct slice){0});
    r->work_left -= SEEK_WORK;
    return index;
}

static void resume_listing(struct run *r)
{
    struct buf from = r->resume;
    r->resume = (struct buf){0};
    r->index = max_u64(r->index, list_from(r, buf_slice(&from)));
    buf_free(&from);
}

static void list(struct run *r)
{
    struct reader cursor = reader_of(r->step.cursor);
    struct slice from = r->step.cursor.n ? get_slice16(&cursor) : (struct slice){0};
    if (cursor.bad || reader_left(&cursor) > FS_KEY_MAX) {
        r->refusal = -EINVAL;
        return;
    }
    buf_clear(&r->last_name);
    put_bytes(&r->last_name, get_bytes(&cursor, reader_left(&cursor)));
    r->index = list_from(r, from);
}

/* ---- changes ---- */

static void delete_tree(struct run *r)
{
    struct buf files = {0};
    int complete = kv__entries_collect(&r->entries, &r->step, &r->trees, &files, r->in_parts ? &r->cursor : NULL);
    bool proceeds = complete < 0 ? succeeded(r, complete, (struct slice){0}) : complete || r->in_parts;
    r->more = !complete;
    if (!complete && !proceeds) fail(r, KV_CAUSE_TOO_MANY_KEYS);
    for (struct reader in = reader_of(buf_slice(&files)); proceeds && reader_left(&in);) {
        struct slice key = get_slice16(&in), path = get_slice16(&in);
        proceeds = succeeded(r, kv__entry_delete(r->writer, &r->entries, key, path), key);
    }
    buf_free(&files);
}

static void delete_key(struct run *r)
{
    const struct kv__found *found = &r->found;
    if (found->file.exists)
        succeeded(r, kv__entry_delete(r->writer, &r->entries, found->key, buf_slice(&found->path)), found->key);
}

static void store(struct run *r, struct fs_entry_label label, struct kv_uuid holder)
{
    struct kv__entry_writer w = *r->writer;
    const struct fs_entry before = r->found.file;
    w.ctx.overdraws =
        r->st->level >= LEVEL_0_9 ? r->uses_reserve : !kv__entry_step_needs_space(&r->entries, &r->step, &r->found);
    label.flags = r->step.flags;
    const struct kv__entry_state state = {r->step.value, label, holder, r->step.equal_at};
    if (!succeeded(r, kv__entry_store(&w, &r->entries, &r->found, &state), r->step.key)) return;
    /* A new label takes space too, but only a new file shows that the quotas have some. */
    bool has_new_file = r->found.file.attr.ino != before.attr.ino;
    if (has_new_file || (r->uses_reserve && r->found.file.changed != before.changed))
        kv__reserve_note_put(&r->entries, &r->step, &before, r->uses_reserve);
    return_entry(r);
}

static void set(struct run *r)
{
    bool ephemeral = r->found.present && r->found.file.label.ephemeral;
    store(r, (struct fs_entry_label){.ephemeral = ephemeral}, r->found.holder);
}

/* A mount can delete held keys, whose holds must not count for ever. */
static void drop_void_holds(struct run *r)
{
    struct buf keys = {0};
    struct kv__found other = {0};
    kv__entry_holds(&r->entries, r->step.session, &keys);
    for (struct reader in = reader_of(buf_slice(&keys)); reader_left(&in);) {
        if (kv__entry_find(&r->entries, get_slice16(&in), &other) || kv_uuid_is_set(other.holder)) continue;
        kv__entry_retire_hold(&r->entries, other.key, r->st->cluster);
        kv__entry_unhold(&r->entries, other.key);
    }
    r->pruned = true;
    buf_free(&other.path);
    buf_free(&keys);
}

static bool may_hold_more(struct run *r)
{
    if (kv__entry_holds(&r->entries, r->step.session, NULL) < KV_ENTRY_HOLDS_MAX) return true;
    if (!r->pruned) drop_void_holds(r);
    return kv__entry_holds(&r->entries, r->step.session, NULL) < KV_ENTRY_HOLDS_MAX;
}

static void lock(struct run *r)
{
    struct kv__entry_session session;
    const struct kv__found *found = &r->found;
    if (!kv__entry_session_load(&r->entries, r->step.session, &session)) return fail(r, KV_CAUSE_INVALID_SESSION);
    bool holds = kv_uuid_eq(found->holder, r->step.session);
    if (!holds && kv_uuid_is_set(found->holder)) return fail(r, KV_CAUSE_HELD);
    if (!holds && !may_hold_more(r)) return fail(r, KV_CAUSE_TOO_MANY_HOLDS);
    uint64_t lock_index = (found->present ? found->file.label.lock_index : 0) + !holds;
    store(r, (struct fs_entry_label){.lock_index = lock_index, .ephemeral = session.is.deletes}, r->step.session);
}

static void unlock(struct run *r)
{
    store(r, (struct fs_entry_label){.lock_index = r->found.file.label.lock_index}, (struct kv_uuid){0});
}

/* ---- steps ---- */

/* Returns the cause for which a step on one key fails before it does anything, or 0. */
static enum kv_cause unmet_condition(const struct kv_entry_step *step, const struct kv__found *found)
{
    enum kv_cause by_index = step->index == found->file.modified ? 0 : KV_CAUSE_STALE_INDEX;
    bool by_holder = kv_uuid_eq(step->session, found->holder);
    switch (step->verb) {
    case KV_VERB_GET:
        return found->present || step->or_empty ? 0 : KV_CAUSE_ABSENT;
    case KV_VERB_CHECK_ABSENT:
        return found->present ? KV_CAUSE_PRESENT : 0;
    case KV_VERB_CAS:
        if (step->index == 0) return found->present ? KV_CAUSE_PRESENT : 0;
        return found->present ? by_index : KV_CAUSE_ABSENT;
    case KV_VERB_CHECK_INDEX:
        return found->present ? by_index : KV_CAUSE_ABSENT;
    case KV_VERB_DELETE_CAS:
        return found->present ? by_index : 0;
    case KV_VERB_UNLOCK:
    case KV_VERB_CHECK_SESSION:
        if (!found->present) return KV_CAUSE_ABSENT;
        return by_holder && (step->verb != KV_VERB_UNLOCK || kv_uuid_is_set(step->session)) ? 0 : KV_CAUSE_NOT_HOLDER;
    default:
        return 0;
    }
}

static void run_step(struct run *r)
{
    if (r->step.verb == KV_VERB_DELETE_TREE) return delete_tree(r);
    if (kv_verb_takes_prefix(r->step.verb)) return list(r);
    if (!succeeded(r, kv__entry_find(&r->entries, r->step.key, &r->found), r->step.key)) return;
    r->index = r->found.file.modified;
    r->work_left -= 1 + (int64_t)(r->step.key.n / PATH_BYTES_PER_WORK);
    enum kv_cause cause = unmet_condition(&r->step, &r->found);
    if (cause) return fail(r, cause);
    switch (r->step.verb) {
    case KV_VERB_SET:
    case KV_VERB_CAS:
        return set(r);
    case KV_VERB_LOCK:
        return lock(r);
    case KV_VERB_UNLOCK:
        return unlock(r);
    case KV_VERB_DELETE:
    case KV_VERB_DELETE_CAS:
        return delete_key(r);
    case KV_VERB_CHECK_ABSENT:
        return;
    default:
        return return_entry(r);
    }
}

/* Returns the number of steps, or -EINVAL. */
static int count_steps(enum format_level level, const struct kv_op *op)
{
    uint32_t flags = level >= LEVEL_0_9 || op->code == KV_ENTRY_READ ? KV_ENTRIES_FLAGS : KV_ENTRIES_IN_PARTS;
    struct reader in = reader_of(op->data);
    struct kv_entry_step step = {0};
    unsigned count = 0;
    for (; count <= KV_ENTRY_STEPS_MAX && kv_entry_step_next_at(level, &in, &step); count++)
        if (kv_verb_writes(step.verb) && op->code == KV_ENTRY_READ) return -EINVAL;
    if (in.bad || count > KV_ENTRY_STEPS_MAX || op->flags & ~flags) return -EINVAL;
    bool has_parts =
        count == 1 && kv_verb_takes_prefix(step.verb) && kv_verb_writes(step.verb) == (op->code == KV_ENTRY_CHANGE);
    return op->flags & KV_ENTRIES_IN_PARTS && !has_parts ? -EINVAL : (int)count;
}

static void check_delays(struct run *r, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    for (r->at = 0; kv_entry_step_next(&in, &r->step); r->at++)
        if (r->step.verb == KV_VERB_LOCK && (kv__entry_is_delayed(&r->entries, r->step.key, r->st->cluster) ||
                                             kv__entry_is_in_grace(r->st, &r->entries, r->step.key)))
            fail(r, KV_CAUSE_LOCK_DELAY);
}

/* The footprint covers the trees only as far as one budget reaches before the first step. Earlier steps may then add to
 * them. */
static void check_trees(struct run *r, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv__tree_budget budget = KV__TREE_BUDGET;
    for (r->at = 0; !r->failures.n && kv_entry_step_next(&in, &r->step); r->at++)
        if (r->step.verb == KV_VERB_DELETE_TREE && kv__entries_collect(&r->entries, &r->step, &budget, NULL, NULL) == 0)
            fail(r, KV_CAUSE_TOO_MANY_KEYS);
    r->trees.keys += KV_ENTRY_STEPS_MAX;
    r->trees.looks *= 2;
}

int kv__entries_begin(const struct kv__store *st, const struct kv_op *op, struct kv__entries *out)
{
    /* A new cluster gets its level only with its first change, and has no volume until then. */
    if (st->level < LEVEL_0_8) return st->born ? -EOPNOTSUPP : -ENODEV;
    return st->site == KV_SITE_PRIMARY ? kv__entries_open(&st->fs, op->name, out) : QE_STANDBY;
}

/* ---- requests ---- */

static void begin_run(struct run *r, const struct kv__store *st, const struct kv__entry_writer *writer,
                      const struct kv_op *op, struct kv__result *res)
{
    int count = count_steps(st->level, op);
    *r = (struct run){.st = st,
                      .writer = writer,
                      .res = res,
                      .in_parts = op->flags & KV_ENTRIES_IN_PARTS,
                      .uses_reserve = op->flags & KV_ENTRIES_RESERVE,
                      .may_skip = op->flags & KV_ENTRIES_SKIPS && !writer && count == 1,
                      .looks = writer ? CHANGE_LOOKS : READ_LOOKS,
                      .trees = KV__TREE_BUDGET,
                      .index = 1};
    r->refusal = count < 0 ? count : kv__entries_begin(st, op, &r->entries);
    kv_entries_reply_begin(&res->data);
    if (!r->refusal && writer) check_delays(r, op);
    if (!r->refusal && writer && count > 1) check_trees(r, op);
    r->steps = reader_of(r->failures.n ? slice_str("") : op->data);
    r->at = 0;
}

/* Fills in the reply, except for its index. */
static void end_run(struct run *r)
{
    struct kv__result *res = r->res;
    res->reply.off = r->failures.n ? KV_ENTRIES_FAILED : r->more ? KV_ENTRIES_MORE : KV_ENTRIES_DONE;
    if (r->has_skipped) res->reply.off |= KV_ENTRIES_SKIPPED;
    if (r->failures.n || r->refusal) {
        res->npieces = 0;
        kv_entries_reply_begin(&res->data);
        put_bytes(&res->data, buf_slice(&r->failures));
    }
    kv_entries_reply_end(r->index, buf_slice(&r->cursor), &res->data);
    res->reply.data = buf_slice(&res->data);
    res->reply.status = r->refusal;
}

/* Returns false if the request needs more work. */
static bool run_slice(struct run *r, int64_t work)
{
    for (r->work_left = work; !r->refusal && (r->resume.n || reader_left(&r->steps)); r->at += !r->resume.n) {
        if (r->work_left <= 0) return false;
        if (r->resume.n) {
            resume_listing(r);
        } else {
            check(kv_entry_step_next(&r->steps, &r->step));
            run_step(r);
        }
    }
    end_run(r);
    return true;
}

static void free_run(struct run *r)
{
    buf_free(&r->found.path);
    buf_free(&r->resume);
    buf_free(&r->failures);
    buf_free(&r->last_name);
    buf_free(&r->cursor);
}

static int run_request(const struct kv__store *st, const struct kv__entry_writer *writer, const struct kv_op *op,
                       struct kv__result *res)
{
    struct run r;
    begin_run(&r, st, writer, op, res);
    check(run_slice(&r, INT64_MAX));
    free_run(&r);
    return r.refusal;
}

int kv__entries_read(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    return run_request(st, NULL, op, res);
}

/* ---- reads in slices ---- */

struct kv__reading {
    struct run run;
    struct fs fs;
    struct kv__result res;
};

struct kv__reading *kv__reading_start(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct run r;
    begin_run(&r, st, NULL, op, res);
    if (run_slice(&r, FIRST_SLICE_WORK)) {
        free_run(&r);
        return NULL;
    }
    struct kv__reading *reading = xmalloc(sizeof *reading);
    *reading = (struct kv__reading){r, {.map = omap_snapshot(st->map), .level = st->level, .extended = true}, *res};
    *res = (struct kv__result){0};
    reading->run.st = NULL;
    reading->run.entries.fs = &reading->fs;
    reading->run.res = &reading->res;
    return reading;
}

struct kv__result *kv__reading_continue(struct kv__reading *reading)
{
    check(reading->fs.map);
    if (!run_slice(&reading->run, SLICE_WORK)) return NULL;
    omap_free(reading->fs.map);
    reading->fs.map = NULL;
    return &reading->res;
}

void kv__reading_free(struct kv__reading *reading)
{
    omap_free(reading->fs.map);
    kv__result_free(&reading->res);
    free_run(&reading->run);
    free(reading);
}

/* ---- drafts ---- */

static void append_pieces(struct kv__result *res)
{
    kv__draft_seal(res);
    res->reply.off |= KV__ENTRIES_DRAFT;
}

bool kv__entries_change(const struct kv__entry_writer *w, const struct kv_op *op, struct kv_reply *reply)
{
    struct kv__result res = {0};
    reply->status = run_request(w->st, w, op, &res);
    if (res.npieces) append_pieces(&res);
    buf_clear(&w->st->draft);
    put_bytes(&w->st->draft, buf_slice(&res.data));
    reply->off = res.reply.off;
    reply->data = buf_slice(&w->st->draft);
    kv__result_free(&res);
    return reply->status == 0 && reply->off != KV_ENTRIES_FAILED;
}

int kv__entries_reply(const struct kv_reply *draft, struct kv__result *res)
{
    if (kv__draft_open(draft->data, res)) return QE_FRAME;
    res->reply = *draft;
    res->reply.off &= ~(uint64_t)KV__ENTRIES_DRAFT;
    res->reply.data = buf_slice(&res->data);
    return 0;
}
