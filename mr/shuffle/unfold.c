/* unfold.c - see unfold.h. */
#include "mr/shuffle/unfold.h"

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/job/types.h"
#include "mr/shuffle/arena.h"
#include "mr/shuffle/collect.h"
#include "mr/shuffle/fold.h"
#include "mr/shuffle/groups.h"
#include "mr/util.h"
#include "util/processors.h"

#define THREADS_MAX      8U
#define THREAD_BYTES_MIN (16UL * MIB)
#define MARGIN           32U /* Copies move whole words, also beyond the end. */
#define AHEAD            16U
#define TOUCH_GROUPS     65536U

/* One thread's share of the buckets. */
struct share {
    struct mr_unfold *u;
    struct mr_groups *table;
    pthread_t thread;
    struct buf chunks, best; /* `best` has the figures that may be within --limit */
    size_t start, kept;      /* the position of this bucket in the heap, and the groups before it */
    bool is_whole;           /* No group of this bucket has been spilled. */
    bool had_twins, has_bound;
    struct mr_term bound;
    uint64_t *items, mask; /* of mr__groups_sort() */
    size_t items_n, at;
    uint64_t read;
};

struct mr_unfold {
    struct sorted pairs;
    const struct job *job;
    struct mr_shape shape;
    const struct merge_options *space;
    const struct mr_figure *ranked; /* NULL: all groups are needed */
    int better;
    struct mr_field_types *types; /* NULL unless it prints a summary with a --type */
    struct share *shares;
    size_t shares_n;
    uint64_t read, members;

    pthread_mutex_t lock; /* for the error and all the rest */
    struct sorted *stored;
    struct slice key, value; /* its next pair */
    bool more;
    struct collect *counts; /* takes the members, during the first round */
    char *counted;          /* the file for the second */
    struct merge *second, *spilled;
    struct run_source *spills;
    size_t spills_n;
    struct slice own_key, own_value; /* of the next group */
    bool has_own, gave_own, gave_stored;
    struct buf text;
};

static void keep_error(struct mr_unfold *u, int rc)
{
    if (rc < 0 && !u->pairs.err) u->pairs.err = rc;
}

static void touch(const struct mr_unfold *u)
{
    if (u->space->touch) u->space->touch(u->space->arg);
}

static void read_stored(struct mr_unfold *u)
{
    u->more = u->stored->next(u->stored, &u->key, &u->value);
    keep_error(u, u->more && !u->key.n ? QE_CORRUPT : u->stored->err);
}

static bool is_at(const struct mr_unfold *u, enum mr_fold_kind kind)
{
    return u->more && !u->pairs.err && u->key.p[0] == kind;
}

/* ---- sorting and spilling ---- */

static size_t items_bytes(const struct share *s) { return (2 * s->items_n + AHEAD) * GROUP_WORD; }

static void sort_share(struct share *s)
{
    s->items_n = s->kept + s->table->count;
    s->items = mr__pages_new(items_bytes(s));
    s->mask = mr__groups_sort(s->table, s->items, s->items_n);
    s->at = 0;
}

MR_INLINE const uint64_t *head_of(const struct share *s) { return s->table->heap + (s->items[s->at] & s->mask); }

MR_INLINE const uint64_t *take_head(struct share *s)
{
    const uint64_t *later = s->table->heap + (s->items[s->at + AHEAD] & s->mask), *g = head_of(s);
    __builtin_prefetch(later);
    __builtin_prefetch(later + GROUP_FIRST - 1);
    s->at++;
    return g;
}

/* The caller holds the lock. */
static void spill(struct share *s)
{
    struct mr_unfold *u = s->u;
    struct run_writer *w;
    char *path = str_printf("%s/%s-groups-%zu", u->space->dir, u->space->name, u->spills_n);
    u->spills = xrealloc(u->spills, (u->spills_n + 1) * sizeof *u->spills);
    u->spills[u->spills_n++] = (struct run_source){.path = path, .parts = 1};
    if (!s->items) sort_share(s);
    int rc = mr__run_create(path, 1, &w);
    while (rc == 0 && s->at < s->items_n) {
        const uint64_t *g = take_head(s);
        mr__run_add(w, 0, group_key(g), mr__group_value(&u->job->format, &u->shape, g, &u->text));
    }
    keep_error(u, rc < 0 ? rc : mr__run_finish(w, NULL, NULL));
    mr__pages_free(s->items, items_bytes(s));
    mr__groups_forget(s->table, s->start = GROUP_FIRST);
    s->items = NULL;
    s->items_n = s->at = s->kept = 0;
    s->is_whole = false;
    touch(u);
}

/* Frees the tables, and removes nothing that was spilled. */
static void close_shares(struct mr_unfold *u)
{
    for (size_t i = 0; i < u->shares_n; i++) {
        struct share *s = &u->shares[i];
        mr__pages_free(s->items, items_bytes(s));
        mr__groups_free(s->table);
        buf_free(&s->chunks);
        buf_free(&s->best);
        u->read += u->second ? 0 : s->read;
    }
    free(u->shares);
    u->shares = NULL;
    u->shares_n = 0;
}

/* Returns NULL after an error. */
static struct sorted *merge_spills(struct mr_unfold *u)
{
    close_shares(u);
    if (!u->pairs.err) keep_error(u, mr__merge_open(u->spills, u->spills_n, u->space, &u->spilled, NULL));
    return u->pairs.err ? NULL : mr__merge_sorted(u->spilled);
}

static void remove_spills(struct mr_unfold *u)
{
    mr__merge_close(u->spilled);
    u->spilled = NULL;
    for (; u->spills_n; free(u->spills[--u->spills_n].path)) unlink(u->spills[u->spills_n - 1].path);
}

/* ---- one bucket ---- */

static void settle(struct share *s, bool is_locked)
{
    struct mr_groups *t = s->table;
    s->read += t->batch_n;
    if (!mr__groups_settle(t, 2 * GROUP_WORD * (s->kept + t->count + t->batch_n))) return;
    if (!is_locked) pthread_mutex_lock(&s->u->lock);
    spill(s);
    if (!is_locked) pthread_mutex_unlock(&s->u->lock);
}

/* Every length is checked against the end, and the margin covers what is read beyond it. */
MR_INLINE bool decode_as(struct share *s, struct mr_shape shape, bool is_locked)
{
    const uint8_t *at = s->chunks.p, *end = at + s->chunks.n;
    uint64_t head_mask = group_mask(shape.head_bytes, 0);
    while (at < end) {
        uint64_t *row = groups_next_row(s->table);
        size_t key_bytes = load_u16(at), state = 1 + group_key_words(key_bytes);
        if (shape.head_bytes + key_bytes > (size_t)(end - at)) return false;
        row[0] = load_u64(at) & head_mask;
        group_put_key(row, slice_of(at + shape.head_bytes, key_bytes), true);
        at += shape.head_bytes + key_bytes;
        for (size_t i = 0; i < shape.words; i++, at += 1 + *at) {
            if (at >= end || *at > GROUP_WORD) return false;
            uint64_t n = load_u64(at + 1) & group_mask(*at, 0);
            row[state + i] = n >> 1 ^ -(n & 1);
        }
        if (groups_push(s->table, row, state + shape.words)) settle(s, is_locked);
    }
    return at == end;
}

static bool decode(struct share *s, bool is_locked)
{
    struct mr_shape shape = s->table->shape, one_word = {.words = 1, .head_bytes = shape.head_bytes};
    if (shape.values > GROUP_VALUES_MAX) return false;
    buf_reserve(&s->chunks, MARGIN);
    bool ok = shape.words == 1 ? decode_as(s, one_word, is_locked) : decode_as(s, shape, is_locked);
    buf_clear(&s->chunks);
    return ok;
}

static int by_rank(const void *a, const void *b, void *better)
{
    return -*(int *)better * mr__term_compare(*(const struct mr_term *)a, *(const struct mr_term *)b);
}

/* Drops the groups of this bucket that --limit others are known to beat. */
static void keep_best(struct share *s)
{
    struct mr_unfold *u = s->u;
    struct mr_groups *t = s->table;
    uint64_t limit = u->job->format.table.query->limit;
    size_t to = s->start;
    t->count = 0;
    for (size_t at = s->start, words; at < t->used; at += words) {
        struct mr_term term;
        words = group_state_at(t->heap + at) + t->shape.words;
        bool has_rank = mr__group_figure(&t->shape, t->heap + at, u->ranked, &term) && term.scale < MR_TERM_TIME;
        if (has_rank && s->has_bound && mr__term_compare(term, s->bound) == -u->better) continue;
        memmove(t->heap + to, t->heap + at, words * GROUP_WORD);
        to += words;
        t->count++;
        if (has_rank) buf_append(&s->best, &term, sizeof term);
        if (s->best.n / sizeof term < 2 * limit) continue;
        qsort_r(s->best.p, 2 * limit, sizeof term, by_rank, &u->better);
        s->bound = ((struct mr_term *)s->best.p)[limit - 1];
        s->has_bound = true;
        s->best.n /= 2;
    }
    t->used = to;
}

static void count_member(struct mr_unfold *u, struct slice member)
{
    if (!mr__fold_count_member(mr__collect_folder(u->counts), member)) keep_error(u, QE_CORRUPT);
}

/* The members of a bucket that has spilled may repeat, so they are counted after the merge. */
static void count_members(struct share *s)
{
    struct mr_groups *t = s->table;
    pthread_mutex_lock(&s->u->lock);
    if (!s->is_whole) spill(s);
    for (size_t at = GROUP_FIRST; at < t->used; at += group_state_at(t->heap + at))
        count_member(s->u, group_key(t->heap + at));
    pthread_mutex_unlock(&s->u->lock);
    t->used = GROUP_FIRST;
    t->count = 0;
}

static bool take_bucket(struct share *s)
{
    struct mr_unfold *u = s->u;
    enum mr_fold_kind kind = u->counts ? MR_FOLD_MEMBERS : MR_FOLD_CHUNK;
    pthread_mutex_lock(&u->lock);
    bool found = is_at(u, kind), ok = true;
    s->is_whole = true;
    for (uint64_t bucket = found ? key_prefix(u->key) : 0; ok && is_at(u, kind) && key_prefix(u->key) == bucket;) {
        put_bytes(&s->chunks, u->value);
        read_stored(u);
        if (s->chunks.n < MIB) continue;
        ok = decode(s, true);
        touch(u);
    }
    touch(u);
    pthread_mutex_unlock(&u->lock);
    if (!found || (ok && decode(s, false))) return found;
    pthread_mutex_lock(&u->lock);
    keep_error(u, QE_CORRUPT);
    pthread_mutex_unlock(&u->lock);
    return true;
}

static void *run_share(void *arg)
{
    struct share *s = arg;
    struct mr_groups *t = s->table;
    while (take_bucket(s)) {
        settle(s, false);
        if (s->u->counts) count_members(s);
        if (s->u->ranked && s->is_whole && !t->has_twins) keep_best(s);
        s->had_twins |= t->has_twins;
        t->has_twins = false;
        s->kept += t->count;
        mr__groups_forget(t, s->start = t->used);
    }
    sort_share(s);
    return NULL;
}

/* ---- all buckets ---- */

/* The other workers have nothing to do while a few reducers run. */
static void add_buckets(struct mr_unfold *u, struct mr_shape shape, uint64_t memory)
{
    uint64_t idle = min_u64(u->job->planning.workers, processors_usable()) / u->job->reducers;
    size_t started = 1;
    u->shape = shape;
    u->shares = xcalloc(THREADS_MAX, sizeof *u->shares);
    u->shares_n = max_u64(1, min_u64(min_u64(idle, THREADS_MAX), memory / THREAD_BYTES_MIN));
    for (size_t i = 0; i < u->shares_n; i++)
        u->shares[i] =
            (struct share){.u = u, .table = mr__groups_new(shape, memory / u->shares_n), .start = GROUP_FIRST};
    for (; started < u->shares_n; started++)
        if (pthread_create(&u->shares[started].thread, NULL, run_share, &u->shares[started]) != 0) break;
    run_share(u->shares);
    while (--started) pthread_join(u->shares[started].thread, NULL);
}

/* Equal members follow each other, and none is empty. */
static void count_once(struct mr_unfold *u, struct slice member)
{
    if (slice_eq(member, buf_slice(&u->text))) return;
    buf_clear(&u->text);
    put_bytes(&u->text, member);
    count_member(u, member);
    if (u->members++ % TOUCH_GROUPS == 0) touch(u);
}

/* Replaces the stream with one that has counts in place of the members. */
static void run_first_round(struct mr_unfold *u)
{
    SCOPED_TEXT name = str_printf("%s-counts", u->space->name);
    u->counted = str_printf("%s/%s", u->space->dir, name);
    struct run_source source = {.path = u->counted, .parts = 1};
    u->counts = mr__collect_new(&(struct collect_options){.parts = 1,
                                                          .format = &u->job->format,
                                                          .memory = u->space->memory / 2,
                                                          .buckets = mr__fold_buckets(u->job),
                                                          .dir = u->space->dir,
                                                          .name = name,
                                                          .touch = u->space->touch,
                                                          .arg = u->space->arg});
    add_buckets(u, MR_SHAPE_OF_SET, u->space->memory / 2);
    struct sorted *spilled = u->spills_n ? merge_spills(u) : NULL;
    buf_clear(&u->text);
    for (struct slice member, unused; spilled && spilled->next(spilled, &member, &unused);) count_once(u, member);
    if (spilled) keep_error(u, spilled->err);
    close_shares(u);
    remove_spills(u);
    for (; is_at(u, MR_FOLD_LONG_MEMBER); read_stored(u), u->read++) count_once(u, slice_after(u->key, 1));
    for (; u->more && !u->pairs.err; read_stored(u)) mr__collect_stored(u->counts, 0, u->key, u->value);
    if (!u->pairs.err) keep_error(u, mr__collect_finish(u->counts, u->counted, NULL, NULL));
    mr__collect_free(u->counts);
    mr__arena_release();
    u->counts = NULL;
    if (!u->pairs.err) keep_error(u, mr__merge_open(&source, 1, u->space, &u->second, NULL));
    if (u->pairs.err) return;
    u->stored = mr__merge_sorted(u->second);
    read_stored(u);
}

static const struct mr_figure *ranked_figure(const struct format *f)
{
    const struct mr_query *q = f->table.query;
    if (!mr__ranks(f) || !q->limit || q->limit > UINT16_MAX || q->ranks_n != 1) return NULL;
    const struct sort_key *key = q->ranks;
    if (!mr__key_is_field(key) || key->flags & ~(uint32_t)(SORT_NUMERIC | SORT_CELL | SORT_REVERSE)) return NULL;
    size_t index = key->from.field - 1 - q->keys_n;
    return index < q->figures_n ? &q->figures[index] : NULL;
}

struct mr_unfold *mr__unfold_new(const struct job *j, struct sorted *stored, const struct merge_options *space)
{
    struct mr_unfold *u = xmalloc(sizeof *u);
    *u = (struct mr_unfold){.job = j, .space = space, .stored = stored, .lock = PTHREAD_MUTEX_INITIALIZER};
    read_stored(u);
    if (is_at(u, MR_FOLD_MEMBERS) || is_at(u, MR_FOLD_LONG_MEMBER)) run_first_round(u);
    u->ranked = is_at(u, MR_FOLD_NOTICE) ? NULL : ranked_figure(&j->format);
    u->better = u->ranked && j->format.table.query->ranks->flags & SORT_REVERSE ? 1 : -1;
    while (is_at(u, MR_FOLD_NOTICE)) read_stored(u);
    add_buckets(u, mr__shape_of(&j->format), space->memory);
    return u;
}

/* ---- the result ---- */

MR_INLINE bool is_before(const uint64_t *a, const uint64_t *b)
{
    unsigned __int128 x = (unsigned __int128)load_be64(a + 1) << 64 | load_be64(a + 2);
    unsigned __int128 y = (unsigned __int128)load_be64(b + 1) << 64 | load_be64(b + 2);
    return __builtin_expect(x == y, false) ? slice_cmp(group_key(a), group_key(b)) < 0 : x < y;
}

/* It chooses without a branch, whose outcome would be random. */
MR_INLINE const uint64_t *next_group(struct mr_unfold *u)
{
    struct share *first = NULL;
    for (struct share *s = u->shares; s < u->shares + u->shares_n; s++)
        if (s->at < s->items_n)
            first = !first ? s : first + ((s - first) & -(ptrdiff_t)is_before(head_of(s), head_of(first)));
    return first ? take_head(first) : NULL;
}

/* It writes MARGIN bytes. */
MR_INLINE uint8_t *put_term(uint8_t *to, struct mr_term term)
{
    if (term.scale >= MR_TERM_TIME) return to + mr__time_unpack(term.scale - MR_TERM_TIME, term.units, to);
    uint8_t text[2 * MARGIN], *end = text + MARGIN, *at = end;
    uint64_t left = term.units < 0 ? -(uint64_t)term.units : (uint64_t)term.units;
    for (unsigned i = 0; i < term.scale; i++, left /= 10) *--at = (uint8_t)('0' + left % 10);
    if (term.scale) *--at = '.';
    do *--at = (uint8_t)('0' + left % 10);
    while (left /= 10);
    at[-1] = '-';
    at -= term.units < 0;
    memcpy(to, at, MARGIN);
    return to + (end - at);
}

/* Returns false if the key has no TAB or LF. */
MR_INLINE bool may_break_line(const uint64_t *g)
{
    uint64_t found = 0;
    for (size_t i = 1, end = group_state_at(g); i < end; i++) {
        uint64_t word = (g[i] & ~0x0303030303030303ULL) ^ 0x0808080808080808ULL; /* 0 for the bytes from BS to VT */
        found |= (word - 0x0101010101010101ULL) & ~word & 0x8080808080808080ULL;
    }
    return found;
}

MR_INLINE struct slice line_of(struct mr_unfold *u, const uint64_t *g, const struct mr_figure *figures, size_t count)
{
    uint8_t *at = group_copy_key(u->text.p, g);
    for (const struct mr_figure *figure = figures; figure < figures + count; figure++) {
        struct mr_term term;
        *at++ = '\t';
        bool is_term = mr__group_figure(&u->shape, g, figure, &term);
        if (is_term && term.scale != MR_TERM_FORMATTED) {
            at = put_term(at, term);
            continue;
        }
        u->text.n = (size_t)(at - u->text.p);
        const struct mr_time_format *format = mr__format_of_figure(u->types, u->job->format.table.query, figure);
        if (is_term && format) {
            mr__time_format_unpack(format, term.units, &u->text);
        } else {
            struct mr_totals totals = mr__group_totals(&u->shape, g, figure->value);
            mr__totals_print(&totals, figure->function, NULL, &u->text);
            mr__totals_free(&totals);
        }
        buf_reserve(&u->text, count * 2 * MR_FIXED_TEXT_MAX);
        at = u->text.p + u->text.n;
    }
    return slice_of(u->text.p, (size_t)(at - u->text.p));
}

bool mr__unfold_print(struct mr_unfold *u, struct sink *out)
{
    const struct format *f = &u->job->format;
    const struct mr_query *q = mr__summarizes(f) ? f->table.query : NULL;
    const struct mr_figure only = {.function = mr__function_of(f)}, *figures = q ? q->figures : &only;
    size_t figures_n = q ? q->figures_n : 1, count = 0;
    bool is_plain = !u->pairs.err && !u->more && !u->spills_n && !mr__ranks(f) && (!q || q->keys_n);
    bool prints_lines = f->output == MR_OUT_LINES && !mr__writes_csv(f);
    for (size_t i = 0; i < u->shares_n; i++) is_plain &= !u->shares[i].had_twins;
    if (!is_plain) return false;
    if (q && mr__rules(f)->types.n) u->types = mr__field_types_new(f);
    buf_reserve(&u->text, GROUP_WORDS_MAX * GROUP_WORD + figures_n * 2 * MR_FIXED_TEXT_MAX);
    for (const uint64_t *g; !out->err && (g = next_group(u));) {
        struct slice line = line_of(u, g, figures, figures_n), value = slice_after(line, group_key_bytes(g) + 1);
        if (!q && !value.n && !text_trim(group_key(g)).n) continue; /* a blank line of the input */
        if (q || (prints_lines && !may_break_line(g)))
            out->line(out, line);
        else
            out->pair(out, group_key(g), value);
        if (++count % TOUCH_GROUPS == 0) touch(u);
    }
    return true;
}

static void read_own(struct mr_unfold *u)
{
    if (u->spilled) {
        struct sorted *spilled = mr__merge_sorted(u->spilled);
        u->has_own = spilled->next(spilled, &u->own_key, &u->own_value);
        keep_error(u, spilled->err);
        return;
    }
    const uint64_t *g = next_group(u);
    u->has_own = g != NULL;
    if (g) u->own_key = group_key(g);
    if (g) u->own_value = mr__group_value(&u->job->format, &u->shape, g, &u->text);
}

/* Merges the groups with the ordinary pairs. */
static bool next_pair(struct sorted *s, struct slice *key, struct slice *value)
{
    struct mr_unfold *u = container_of(s, struct mr_unfold, pairs);
    if (u->gave_own && !s->err) read_own(u);
    if (u->gave_stored && !s->err) read_stored(u);
    if (u->more && !is_at(u, MR_FOLD_PAIR)) keep_error(u, QE_CORRUPT);
    if (s->err || (!u->has_own && !u->more)) return false;
    u->gave_own = u->has_own && (!u->more || slice_cmp(u->own_key, slice_after(u->key, 1)) <= 0);
    u->gave_stored = !u->gave_own;
    u->read += u->gave_stored;
    *key = u->gave_own ? u->own_key : slice_after(u->key, 1);
    *value = u->gave_own ? u->own_value : u->value;
    return true;
}

struct sorted *mr__unfold_pairs(struct mr_unfold *u)
{
    u->pairs.next = next_pair;
    u->gave_own = true;
    if (!u->spills_n || u->pairs.err) return &u->pairs;
    for (size_t i = 0; i < u->shares_n; i++) spill(&u->shares[i]);
    merge_spills(u);
    return &u->pairs;
}

uint64_t mr__unfold_end(struct mr_unfold *u)
{
    close_shares(u);
    remove_spills(u);
    uint64_t read = u->read;
    mr__merge_close(u->second);
    if (u->counted) unlink(u->counted);
    mr__field_types_free(u->types);
    free(u->counted);
    free(u->spills);
    buf_free(&u->text);
    free(u);
    return read;
}
