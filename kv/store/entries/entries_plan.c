/* entries_plan.c - finds out which files and how much space a request for entries needs. See entries.h. */
#include "kv/store/entries/entries.h"
#include "kv/store/entries/entry_reserve.h"

enum { SMALL_VALUE = 1024 };

/* ---- trees ---- */

struct collection {
    struct kv__tree_budget *budget;
    struct buf *files, *cursor; /* Both may be NULL. */
    bool complete;
};

static bool collect_file(void *ctx, struct slice key, struct slice path, const struct fs_entry *file)
{
    struct collection *c = ctx;
    c->complete = c->budget->looks > 0 && (!file || c->budget->keys > 0);
    if (!c->complete && c->cursor) put_bytes(c->cursor, key);
    if (!c->complete) return false;
    c->budget->looks--;
    c->budget->keys -= file != NULL;
    if (!file || !c->files) return true;
    put_slice16(c->files, key);
    put_slice16(c->files, path);
    return true;
}

int kv__entries_collect(const struct kv__entries *v, const struct kv_entry_step *step, struct kv__tree_budget *budget,
                        struct buf *files, struct buf *cursor)
{
    struct collection c = {budget, files, cursor, true};
    uint64_t index;
    if (step->keys_max) budget->keys = (uint32_t)min_u64(budget->keys, step->keys_max);
    int err = fs_entry_list(v->fs, v->root, step->key, step->cursor, collect_file, &c, &index);
    return err ? err : c.complete;
}

/* ---- paths ---- */

struct survey {
    struct kv__entries entries;
    kv__path_fn *visit;
    const void *ctx;
    struct buf path, list;
};

static void visit_key(struct survey *s, enum kv_code code, struct slice key, bool alone)
{
    struct fs_entry file;
    fs_entry_find(s->entries.fs, s->entries.root, key, &s->path, &file);
    if (code == KV_REPLACE && file.obstacle) s->visit(s->ctx, KV_REPLACE, slice_of(s->path.p, file.obstacle), alone);
    if (code == KV_REPLACE && file.label.ephemeral) code = KV_DELETE; /* It may be a leftover, which goes first. */
    s->visit(s->ctx, code, buf_slice(&s->path), alone);
}

static void visit_tree(struct survey *s, const struct kv_entry_step *step, struct kv__tree_budget *budget)
{
    buf_clear(&s->list);
    kv__entries_collect(&s->entries, step, budget, &s->list, NULL);
    for (struct reader in = reader_of(buf_slice(&s->list)); reader_left(&in);) {
        get_slice16(&in);
        s->visit(s->ctx, KV_DELETE, get_slice16(&in), false);
    }
}

/* What a prefix only reads is found from the leases (lease_conflict.c). */
static void visit_steps(struct survey *s, struct slice request)
{
    struct reader in = reader_of(request);
    struct kv__tree_budget budget = KV__TREE_BUDGET;
    struct kv_entry_step step;
    for (unsigned n = 0; n < KV_ENTRY_STEPS_MAX && kv_entry_step_next_at(s->entries.fs->level, &in, &step); n++) {
        enum kv_code code = kv_verb_stores(step.verb) ? KV_REPLACE : kv_verb_writes(step.verb) ? KV_DELETE : KV_GET;
        if (step.verb == KV_VERB_DELETE_TREE) visit_tree(s, &step, &budget);
        if (!kv_verb_takes_prefix(step.verb)) visit_key(s, code, step.key, n == 0 && reader_left(&in) == 0);
    }
}

static void visit_holds(struct survey *s, struct slice request)
{
    struct reader in = reader_of(request);
    struct kv_entry_session named;
    struct kv__entry_session session;
    if (!kv_entry_session_next(&in, &named) || !kv__entry_session_load(&s->entries, named.id, &session)) return;
    unsigned count = kv__entry_holds(&s->entries, named.id, &s->list);
    for (in = reader_of(buf_slice(&s->list)); reader_left(&in);)
        visit_key(s, session.is.deletes ? KV_DELETE : KV_GET, get_slice16(&in), count == 1);
}

void kv__entries_paths(const struct fs *fs, const struct kv_op *op, kv__path_fn *visit, const void *ctx)
{
    struct survey s = {.visit = visit, .ctx = ctx};
    bool ends_session =
        op->code == KV_ENTRY_SESSION_CHANGE && kv_sessions_action_of(fs->level, op) >= KV_SESSIONS_DESTROY;
    bool has_steps = op->code == KV_ENTRY_READ || op->code == KV_ENTRY_CHANGE;
    if ((!ends_session && !has_steps) || kv__entries_open(fs, op->name, &s.entries)) return;
    (has_steps ? visit_steps : visit_holds)(&s, op->data);
    buf_free(&s.path);
    buf_free(&s.list);
}

/* ---- undo ---- */

/* A plain put has no label to write or to remove, and no file in its way, so it is one fs_replace(). */
bool kv__entries_may_need_undo(const struct fs *fs, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_step step;
    struct fs_entry file;
    struct buf path = {0};
    if (!kv_entry_step_next(&in, &step) || !reader_done(&in) || step.flags) return true;
    if (step.verb != KV_VERB_SET && step.verb != KV_VERB_CAS) return true;
    int err = fs_entry_find(fs, op->name, step.key, &path, &file);
    buf_free(&path);
    return err || file.obstacle || file.attr.has_xattr;
}

/* ---- space below LEVEL_0_9, which has exceptions in place of the reserve ---- */

/* A database must keep or regain its leader on a full cluster, so a few small locks need no space, unless they would
 * leave a new file behind. A lock that is going to fail needs none either. */
static bool lock_needs_space(const struct kv__entries *v, const struct kv_entry_step *step,
                             const struct kv__found *found)
{
    struct kv__entry_session session;
    if (step->value.n > SMALL_VALUE) return true;
    if (kv_uuid_is_set(found->holder) || !kv__entry_session_load(v, step->session, &session)) return false;
    bool may_create = session.is.deletes && kv__entry_key_is_shallow(step->key) && kv__entry_lock_files_are_few(v);
    return !(found->file.exists || may_create) || !kv__entry_locks_are_few(v);
}

static bool unlock_needs_space(const struct kv_entry_step *step, const struct kv__found *found)
{
    bool holds = kv_uuid_is_set(found->holder) && kv_uuid_eq(found->holder, step->session);
    return step->value.n > max_u64(SMALL_VALUE, holds ? found->file.attr.size : 0);
}

bool kv__entry_step_needs_space(const struct kv__entries *v, const struct kv_entry_step *step,
                                const struct kv__found *found)
{
    if (step->verb == KV_VERB_LOCK) return lock_needs_space(v, step, found);
    return step->verb == KV_VERB_UNLOCK ? unlock_needs_space(step, found) : kv_verb_stores(step->verb);
}

/* ---- space ---- */

static bool step_needs_space(const struct kv__entries *v, const struct kv_entry_step *step)
{
    struct kv__found found = {0};
    if (v->fs->level >= LEVEL_0_9 || (step->verb != KV_VERB_LOCK && step->verb != KV_VERB_UNLOCK))
        return kv_verb_stores(step->verb);
    int err = kv__entry_find(v, step->key, &found);
    buf_free(&found.path);
    return err || kv__entry_step_needs_space(v, step, &found);
}

bool kv__entries_need_space(const struct fs *fs, const struct kv_op *op)
{
    struct kv__entries v;
    struct kv_entry_step step;
    if (op->code == KV_ENTRY_SESSION_CHANGE && kv_sessions_action_of(fs->level, op) != KV_SESSIONS_CREATE) return false;
    if (kv__entries_open(fs, op->name, &v)) return op->data.n > SMALL_VALUE;
    if (op->code == KV_ENTRY_SESSION_CHANGE) return !kv__entry_locks_are_few(&v);
    if (op->flags & KV_ENTRIES_RESERVE) return false;
    struct reader in = reader_of(op->data);
    for (unsigned n = 0; kv_entry_step_next(&in, &step); n++)
        if (n == KV_ENTRY_STEPS_MAX || step_needs_space(&v, &step)) return true;
    return in.bad;
}

static bool has_verb(const struct kv_op *op, enum kv_verb verb)
{
    struct kv_entry_step step;
    for (struct reader in = reader_of(op->data); op->code == KV_ENTRY_CHANGE && kv_entry_step_next(&in, &step);)
        if (step.verb == verb) return true;
    return false;
}

bool kv__entries_return_values(const struct kv_op *op)
{
    return has_verb(op, KV_VERB_GET) || has_verb(op, KV_VERB_GET_TREE);
}
