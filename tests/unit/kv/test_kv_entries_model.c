/* Random requests for entries against a model of Consul's rules, which has a flat list of keys and knows no files. */
#include "entry_rig.h"

enum { SEEDS = 5, REQUESTS = 250, STEPS_MAX = 6, SESSIONS = 4, LONG_VALUE = 300 };

/* In the order of a listing. */
static const char *const KEYS[] = {"a", "a-b", "a.b", "a/", "a/.lock", "a/b", "a/b/c", "a0", "d/", "d/e/z", "d/x"};
static const char *const PREFIXES[] = {"", "a", "a/", "a/.", "a/b", "a/b/", "d", "d/", "d/e/", "none/", "a//"};
static const char *const SEPARATORS[] = {"", "/", ".", "/e"};
#define COUNT(array) (sizeof(array) / sizeof *(array))

struct item {
    bool present;
    struct slice value;
    uint64_t created, modified, flags, lock_index;
    struct kv_uuid holder;
};

struct model {
    struct item items[COUNT(KEYS)];
    bool delayed[COUNT(KEYS)];
    struct kv_entry_session sessions[SESSIONS]; /* An ended one has no create index. */
};

/* What a query has last shown. */
struct seen {
    uint64_t index, digest;
};

struct trial {
    struct entry_rig rig;
    struct prng rng;
    struct model model;
    struct buf results, failures;
    struct seen keys[COUNT(KEYS)], prefixes[COUNT(PREFIXES)];
};

static const uint8_t LONG[LONG_VALUE] = "a value that lies in the log";
static unsigned causes[KV_CAUSE_FILE_ERROR + 1];

/* ---- the model ---- */

static bool has_prefix(size_t key, struct slice prefix)
{
    return strlen(KEYS[key]) >= prefix.n && memcmp(KEYS[key], prefix.p, prefix.n) == 0;
}

static size_t number_of(struct slice key)
{
    size_t i = 0;
    while (!slice_eq(slice_str(KEYS[i]), key)) i++;
    return i;
}

static void put_result(struct buf *out, unsigned step, size_t key, const struct item *item, bool with_value)
{
    const struct kv_entry entry = {step,
                                   slice_str(KEYS[key]),
                                   item->created,
                                   item->modified,
                                   item->lock_index,
                                   item->flags,
                                   item->holder,
                                   with_value ? item->value : (struct slice){0}};
    kv_entry_encode(&entry, out);
    put_bytes(out, entry.value);
}

static void list_names(const struct model *m, unsigned at, const struct kv_entry_step *step, struct buf *out)
{
    struct slice last = {0};
    for (size_t i = 0; i < COUNT(KEYS); i++) {
        if (!m->items[i].present || !has_prefix(i, step->key)) continue;
        struct slice name = slice_str(KEYS[i]);
        const char *cut = step->separator.n ? strstr(KEYS[i] + step->key.n, (const char *)step->separator.p) : NULL;
        if (cut) name.n = (size_t)(cut - KEYS[i]) + step->separator.n;
        if (!slice_eq(name, last)) kv_entry_encode(&(struct kv_entry){.step = at, .key = name}, out);
        last = name;
    }
}

static void write_item(struct item *item, const struct kv_entry_step *step, uint64_t lock_index, struct kv_uuid holder,
                       uint64_t stamp)
{
    bool same = item->present && slice_eq(item->value, step->value) && step->value.n < LONG_VALUE &&
                item->flags == step->flags && item->lock_index == lock_index && kv_uuid_eq(item->holder, holder);
    if (same) return;
    *item =
        (struct item){true, step->value, item->present ? item->created : stamp, stamp, step->flags, lock_index, holder};
}

static bool is_alive(const struct model *m, struct kv_uuid id)
{
    for (unsigned i = 0; i < SESSIONS; i++)
        if (m->sessions[i].create_index && kv_uuid_eq(m->sessions[i].id, id)) return true;
    return false;
}

static enum kv_cause cause_of(const struct model *m, const struct kv_entry_step *step, const struct item *item)
{
    enum kv_verb verb = step->verb;
    bool holds = kv_uuid_eq(item->holder, step->session);
    if (verb == KV_VERB_CHECK_ABSENT || (verb == KV_VERB_CAS && !step->index))
        return item->present ? KV_CAUSE_PRESENT : 0;
    if (verb == KV_VERB_LOCK && !is_alive(m, step->session)) return KV_CAUSE_INVALID_SESSION;
    if (verb == KV_VERB_LOCK) return kv_uuid_is_set(item->holder) && !holds ? KV_CAUSE_HELD : 0;
    if (verb == KV_VERB_SET || verb == KV_VERB_DELETE) return 0;
    if (!item->present) return verb == KV_VERB_DELETE_CAS ? 0 : KV_CAUSE_ABSENT;
    if (verb == KV_VERB_UNLOCK || verb == KV_VERB_CHECK_SESSION) return holds ? 0 : KV_CAUSE_NOT_HOLDER;
    return verb == KV_VERB_GET || step->index == item->modified ? 0 : KV_CAUSE_STALE_INDEX;
}

static enum kv_cause model_step(struct model *m, unsigned at, const struct kv_entry_step *step, uint64_t stamp,
                                struct buf *out)
{
    if (step->verb == KV_VERB_LIST) list_names(m, at, step, out);
    if (kv_verb_takes_prefix(step->verb)) {
        for (size_t i = 0; i < COUNT(KEYS); i++) {
            if (!m->items[i].present || !has_prefix(i, step->key)) continue;
            if (step->verb == KV_VERB_GET_TREE) put_result(out, at, i, &m->items[i], true);
            if (step->verb == KV_VERB_DELETE_TREE) m->items[i] = (struct item){0};
        }
        return 0;
    }
    size_t key = number_of(step->key);
    struct item *item = &m->items[key];
    enum kv_cause cause = cause_of(m, step, item);
    if (cause) return cause;
    if (step->verb == KV_VERB_SET || step->verb == KV_VERB_CAS) write_item(item, step, 0, item->holder, stamp);
    if (step->verb == KV_VERB_LOCK)
        write_item(item, step, item->lock_index + !kv_uuid_is_set(item->holder), step->session, stamp);
    if (step->verb == KV_VERB_UNLOCK) write_item(item, step, item->lock_index, NO_SESSION, stamp);
    if (step->verb == KV_VERB_DELETE || step->verb == KV_VERB_DELETE_CAS) *item = (struct item){0};
    if (item->present) put_result(out, at, key, item, step->verb == KV_VERB_GET);
    return 0;
}

static void add_failure(struct trial *t, unsigned at, enum kv_cause cause)
{
    causes[cause]++;
    if (cause) kv_entry_failure_encode(&(struct kv_entry_failure){.step = at, .cause = cause}, &t->failures);
}

/* ---- comparing ---- */

static void compare(struct trial *t, const struct kv_entry_step *steps, unsigned count)
{
    struct model next = t->model;
    assert_int_equal(rig_steps(&t->rig, steps, count, 0), 0);
    uint64_t stamp = kv_stamp_of(t->rig.sync.reply.index, 0);
    buf_clear(&t->results);
    buf_clear(&t->failures);
    for (unsigned i = 0; i < count; i++)
        if (steps[i].verb == KV_VERB_LOCK && next.delayed[number_of(steps[i].key)])
            add_failure(t, i, KV_CAUSE_LOCK_DELAY);
    for (unsigned i = t->failures.n ? count : 0; i < count; i++)
        add_failure(t, i, model_step(&next, i, &steps[i], stamp, &t->results));
    const struct buf *expected = t->failures.n ? &t->failures : &t->results;
    assert_int_equal(t->rig.reply.outcome, t->failures.n ? KV_ENTRIES_FAILED : KV_ENTRIES_DONE);
    assert_int_equal(reader_left(&t->rig.reply.items), expected->n);
    assert_memory_equal(t->rig.reply.items.p, expected->p, expected->n);
    if (!t->failures.n) t->model = next;
}

/* An index may also rise if nothing matches, or after a deletion. */
static void check_index(struct trial *t, enum kv_verb verb, const char *key, struct seen *seen, bool deleted)
{
    compare(t, &(struct kv_entry_step){.verb = verb, .key = slice_str(key)}, 1);
    const struct seen now = {t->rig.reply.index, t->results.n ? hash64(0, t->results.p, t->results.n) : 0};
    assert_true(now.index >= seen->index && now.index > 0);
    if (now.digest != seen->digest) assert_true(now.index > seen->index);
    if (now.digest && now.digest == seen->digest && !deleted) assert_int_equal(now.index, seen->index);
    struct kv_entry entry;
    while (!t->failures.n && kv_entry_next(&t->rig.reply.items, &entry))
        assert_true(verb == KV_VERB_GET ? now.index == entry.modify_index : now.index >= entry.modify_index);
    *seen = now;
}

/* ---- random requests ---- */

static size_t below(struct trial *t, size_t n) { return prng_below(&t->rng, n); }

static struct kv_entry_step draw_step(struct trial *t)
{
    static const enum kv_verb common[] = {KV_VERB_SET, KV_VERB_SET, KV_VERB_LOCK, KV_VERB_UNLOCK};
    const struct slice values[] = {slice_str(""), slice_str("x"), slice_str("x"), slice_of(LONG, sizeof LONG)};
    struct kv_entry_step step = {.verb = below(t, 2) ? common[below(t, COUNT(common))]
                                                     : (enum kv_verb)(1 + below(t, KV_VERB_DELETE_TREE))};
    const struct item *item = &t->model.items[below(t, COUNT(KEYS))];
    bool takes_prefix = kv_verb_takes_prefix(step.verb);
    step.key = slice_str(takes_prefix ? PREFIXES[below(t, COUNT(PREFIXES))] : KEYS[item - t->model.items]);
    step.separator = slice_str(SEPARATORS[below(t, COUNT(SEPARATORS))]);
    step.value = values[below(t, COUNT(values))];
    step.flags = below(t, 4) ? 0 : UINT64_MAX;
    step.index = below(t, 3) ? item->modified : below(t, 2);
    step.session =
        kv_uuid_is_set(item->holder) && below(t, 2) ? item->holder : t->model.sessions[below(t, SESSIONS)].id;
    return step;
}

static void create_session(struct trial *t, struct kv_entry_session *s)
{
    *s = (struct kv_entry_session){.deletes = below(t, 2), .lock_delay_ns = below(t, 6) ? 0 : KV_LOCK_DELAY_MAX_NS};
    s->id = rig_create(&t->rig, *s);
    s->create_index = 1;
}

static void end_session(struct trial *t, struct kv_entry_session *s)
{
    assert_int_equal(rig_act(&t->rig, KV_SESSIONS_DESTROY, s->id), 0);
    s->create_index = 0;
    for (size_t i = 0; i < COUNT(KEYS); i++) {
        struct item *item = &t->model.items[i];
        if (!kv_uuid_eq(item->holder, s->id)) continue;
        item->holder = NO_SESSION;
        item->modified = kv_stamp_of(t->rig.sync.reply.index, 0);
        if (s->deletes) *item = (struct item){0};
        t->model.delayed[i] |= s->lock_delay_ns > 0;
    }
}

/* Returns whether it may have deleted a key. */
static bool random_request(struct trial *t)
{
    struct kv_entry_step steps[STEPS_MAX];
    struct kv_entry_session *session = &t->model.sessions[below(t, SESSIONS)];
    if (below(t, 10) == 0) {
        (session->create_index ? end_session : create_session)(t, session);
        return true;
    }
    bool deletes = false;
    unsigned count = below(t, 3) ? 1 : 1 + (unsigned)below(t, STEPS_MAX);
    for (unsigned i = 0; i < count; i++) {
        steps[i] = draw_step(t);
        deletes |= steps[i].verb >= KV_VERB_DELETE;
    }
    compare(t, steps, count);
    return deletes;
}

static void requests_match_the_model(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct trial t = {0};
        rig_open(&t.rig);
        prng_seed(&t.rng, seed);
        for (unsigned i = 0; i < SESSIONS; i++) create_session(&t, &t.model.sessions[i]);
        for (unsigned n = 0; n < REQUESTS; n++) {
            bool deleted = random_request(&t);
            for (size_t i = 0; i < COUNT(KEYS); i++) check_index(&t, KV_VERB_GET, KEYS[i], &t.keys[i], false);
            for (size_t i = 0; i < COUNT(PREFIXES); i++)
                check_index(&t, KV_VERB_GET_TREE, PREFIXES[i], &t.prefixes[i], deleted);
        }
        rig_close(&t.rig);
        buf_free(&t.results);
        buf_free(&t.failures);
    }
    for (unsigned cause = 0; cause <= KV_CAUSE_INVALID_SESSION; cause++) assert_true(causes[cause] > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(requests_match_the_model)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
