/* scan.c - see scan.h. */
#include "mount/cache/state.h"

#include <stdlib.h>
#include <sys/stat.h>

#define SCAN_MISSES       3u /* So many children that miss within SCAN_NS indicate a scan. */
#define SCATTERED_LEVELS  3u /* The miss of a change also counts for so many directories above its own. */
#define REGAINED_SHARE    4u /* of the window */
#define SCAN_NS           (200 * NS_PER_MS)
#define PAUSE_NS          (2 * NS_PER_S)
#define WINDOW_MIN        8u
#define WINDOW_FIRST      (KV_LEASE_BATCH_MAX - FOOTPRINT_MAX)
#define WINDOW_MAX        4096u
#define CHANGE_WINDOW_MAX 2048u /* An exclusive lease must be used within a second. */
#define BYTES_PER_GUESS   8192u /* of the memory limit, so that guesses do not evict each other */
#define ASSUMED_ENTRIES   8u    /* of a directory whose entries have not arrived */
#define LOOKS_PER_GUESS   8u    /* Entries that the program does not use count this much less. */
#define BATCHED_USES      32u   /* A shuffled order uses some guesses too, and must not pay a commit for a few. */
#define DEPTH_MAX         64u
#define THOROUGH_VISITS   6u /* So many children of a directory stand for its listing. */
#define ORDERED_RUN       8u /* So many rising inode numbers are no accident. */

#define DATA_WINDOW_MAX   ((uint64_t)1 * MIB)
#define DATA_WINDOW_SHARE 16u /* of the memory limit */

static enum scan_kind kind_of(const struct kv_op *op) { return kv_is_change(op->code) ? SCAN_CHANGES : SCAN_QUERIES; }

static enum kv_lease level_of(enum scan_kind kind) { return kind == SCAN_CHANGES ? KV_LEASE_EXCLUSIVE : KV_LEASE_ATTR; }

/* Whether programs make this change to every file of a tree, as rm -r, chmod -R and cp -al do. */
static bool changes_trees(const struct kv_op *op)
{
    if (op->code == KV_SETATTR) return !(op->flags & FS_SET_SIZE);
    return op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_LINK || op->code == KV_RENAME ||
           op->code == KV_SETXATTR || op->code == KV_REMOVEXATTR;
}

static struct slice name_of(const struct entry *e) { return slice_str(e && e->name ? e->name : ""); }

static bool is_recent(const struct cache *c, uint64_t time) { return time && c->now - time < SCAN_NS; }

static bool in_period(const struct cache *c, uint32_t period)
{
    return period && period == c->scans.period && c->now - c->scans.active_at < PAUSE_NS;
}

static bool is_walked(const struct cache *c, const struct entry *dir)
{
    return dir && in_period(c, dir->scan.walked_period);
}

bool cache__was_just_listed(const struct cache *c, const struct entry *dir)
{
    return dir && is_recent(c, dir->demand.listed);
}

static bool is_listed(const struct cache *c, const struct entry *dir)
{
    return cache__was_just_listed(c, dir) || is_walked(c, dir);
}

bool cache__is_scanned(const struct cache *c, const struct entry *dir)
{
    if (c->scans.of[SCAN_QUERIES].window <= WINDOW_MIN) return false;
    return is_listed(c, dir) || in_period(c, dir->scan.scanned_period);
}

static uint32_t window_max(const struct cache *c, enum scan_kind kind)
{
    uint64_t fitting = min_u64(c->config.bytes / BYTES_PER_GUESS, cache__entries_max(c) / 8);
    return (uint32_t)min_u64(max_u64(fitting, WINDOW_MIN + 1), kind == SCAN_CHANGES ? CHANGE_WINDOW_MAX : WINDOW_MAX);
}

static void note_activity(struct cache *c)
{
    struct scans *all = &c->scans;
    if (!in_period(c, all->period)) {
        all->period++;
        for (enum scan_kind kind = 0; kind < SCAN_KINDS; kind++)
            all->of[kind] = (struct scan){.window = (uint32_t)min_u64(WINDOW_FIRST, window_max(c, kind))};
    }
    all->active_at = c->now;
}

/* ---- the order of inode numbers ---- */

struct child {
    uint64_t ino;
    bool directory;
};

static void note_order(struct cache *c, struct entry *dir, const struct entry *e)
{
    if (!dir->listing || dir->listing->order.last == e->ino) return;
    struct visit_order *order = &dir->listing->order;
    order->ascending = e->ino > order->last ? order->ascending + 1 : 0;
    order->unsorted |= slice_cmp(name_of(e), name_of(cache__find(c, order->last))) < 0;
    order->unsorted &= order->ascending > 0;
    order->last = e->ino;
}

static bool is_visited_by_number(const struct entry *dir)
{
    return dir->listing && dir->listing->order.ascending >= ORDERED_RUN && dir->listing->order.unsorted;
}

static bool add_child(void *children, struct slice name, const struct fs_attr *attr)
{
    buf_append(children, &(struct child){attr->ino, S_ISDIR(attr->mode)}, sizeof(struct child));
    return true;
}

static int by_number(const void *left, const void *right)
{
    const struct child *a = left;
    const struct child *b = right;
    return (a->ino > b->ino) - (a->ino < b->ino);
}

/* Finds a child in the sorted array, which it builds if necessary. */
static const struct child *find_by_number(struct cache *c, struct entry *dir, uint64_t ino)
{
    struct buf *all = &dir->listing->order.children;
    if (all->n == 0) {
        fs_entries(c->fs, dir->ino, slice_str(""), add_child, all);
        if (all->n == 0) return NULL;
        qsort(all->p, all->n / sizeof(struct child), sizeof(struct child), by_number);
        c->entries.bytes += all->n;
    }
    return bsearch(&(struct child){.ino = ino}, all->p, all->n / sizeof(struct child), sizeof(struct child), by_number);
}

/* ---- looking ahead ---- */

struct lookahead {
    struct cache *cache;
    enum scan_kind kind;
    bool files, directories;
    bool crowded, unblocked;
    int64_t looks;               /* what is left of the window, times LOOKS_PER_GUESS */
    unsigned depth;              /* how far it may still descend */
    struct scan_of_reads *reads; /* NULL unless it fetches data */
    int64_t bytes;               /* what is left of the window for data */
    uint32_t expected;           /* the files in that window that the program has yet to read */
};

struct directory_visit {
    struct lookahead *ahead;
    struct entry *dir;
    struct slice last; /* of the current names */
};

static void visit_directory(struct lookahead *a, struct entry *dir, const struct entry *after);

/* Without credit, a scan of reads asks for no further inodes or pages either. */
static bool only_expects(const struct lookahead *a) { return a->reads && a->reads->forecast.credit == 0; }

static void await_entries(struct lookahead *a, uint64_t entries)
{
    a->looks -= (int64_t)(entries * (a->files ? LOOKS_PER_GUESS : 1));
    if (a->reads)
        a->reads->incomplete = true;
    else
        a->cache->scans.of[a->kind].backlog = SCAN_INCOMPLETE;
}

static void descend(struct lookahead *a, struct entry *dir)
{
    struct cache *c = a->cache;
    struct fs_attr attr = {.size = ASSUMED_ENTRIES};
    if (dir->level >= KV_LEASE_SHARED || cache__listing(c, dir)) {
        a->depth--;
        visit_directory(a, dir, NULL);
        a->depth++;
        return;
    }
    if (dir->level == KV_LEASE_ATTR && fs_getattr(c->fs, dir->ino, &attr) == 0) cache__ask(c, dir, KV_LEASE_SHARED);
    if (dir->demand.asking) await_entries(a, attr.size);
}

/* The look ahead ends at the first file that the credit does not cover, which is only expected. */
static void expect_read(struct lookahead *a, struct entry *e)
{
    struct cache *c = a->cache;
    struct cache_forecast *forecast = &a->reads->forecast;
    struct fs_attr attr;
    a->reads->incomplete |= e->demand.asking;
    if (e->level < KV_LEASE_ATTR || e->latches || cache__dirty(c, e) || fs_getattr(c->fs, e->ino, &attr)) return;
    if (!S_ISREG(attr.mode) || attr.size == 0 || attr.size > SMALL_FETCH) return;
    const bool missing = !cache__has_start(c, e->ino);
    if (!missing && !e->scan.expected) return;
    e->scan.expected = cache__forecast_mark(forecast);
    a->expected++;
    a->bytes -= (int64_t)attr.size;
    if (a->bytes < 0 || (missing && !cache__forecast_spend(forecast)))
        a->looks = 0;
    else if (missing)
        cache__prefetch(c, e, 0, attr.size, SMALL_FETCH);
}

static void visit_child(struct lookahead *a, const struct entry *dir, struct child child)
{
    struct cache *c = a->cache;
    bool wanted = child.directory ? a->directories : a->files;
    a->looks -= wanted ? LOOKS_PER_GUESS : 1;
    if (!wanted) return;
    struct entry *e = cache__find(c, child.ino);
    if (only_expects(a) && (!e || e->level == KV_LEASE_NONE)) {
        a->looks = 0;
        return;
    }
    if (!e) {
        e = cache__entry(c, child.ino);
        e->scan.transient = a->crowded;
    }
    /* A lease that is denied again and again must not keep the scan looking ahead. */
    bool refused = a->kind == SCAN_CHANGES && e->scan.refused && !a->unblocked;
    if (!refused && !e->scan.guessed[a->kind] && cache__ask(c, e, level_of(a->kind))) {
        cache__entry(c, e->ino)->scan.guessed[a->kind] = true;
        if (!e->name || e->parent == dir->ino) cache__set_parent(c, e, dir->ino);
    }
    if (child.directory && a->depth) descend(a, e);
    if (!child.directory && a->reads) expect_read(a, e);
}

static bool visit_name(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct directory_visit *v = ctx;
    if (v->ahead->looks <= 0 || (v->last.n && slice_cmp(name, v->last) > 0)) return false;
    visit_child(v->ahead, v->dir, (struct child){attr->ino, S_ISDIR(attr->mode)});
    return true;
}

static bool visit_by_number(struct lookahead *a, struct entry *dir, const struct entry *after)
{
    const struct child *child = after && is_visited_by_number(dir) ? find_by_number(a->cache, dir, after->ino) : NULL;
    if (!child) return false;
    const struct buf *all = &dir->listing->order.children;
    while (a->looks > 0 && (const uint8_t *)++child < all->p + all->n) visit_child(a, dir, *child);
    return true;
}

static void visit_directory(struct lookahead *a, struct entry *dir, const struct entry *after)
{
    struct cache *c = a->cache;
    struct directory_visit v = {.ahead = a, .dir = dir};
    if (a->looks <= 0 || dir->level < KV_LEASE_ATTR || visit_by_number(a, dir, after)) return;
    bool known = cache__knows_name(c, dir, name_of(after), &v.last);
    if (known) fs_entries(c->fs, dir->ino, name_of(after), visit_name, &v);
    if (a->looks <= 0 || (known && v.last.n == 0) || !dir->listing || only_expects(a)) return;
    if (!dir->listing->overflowed) cache__fetch_page(c, dir, name_of(after));
    await_entries(a, cache__page_entries(c));
}

/* The program will come back to the directories above its position, so they must stay. */
static void keep(struct cache *c, struct entry *dir) { list_remove(&cache__entry(c, dir->ino)->scan.link); }

/* Counts the directories from `dir` up to the highest spanned one of its walk. */
static unsigned spanned_levels(const struct cache *c, const struct entry *dir)
{
    unsigned levels = dir->scan.spanned;
    for (unsigned up = 1; up <= DEPTH_MAX && is_walked(c, dir); up++, dir = cache__find(c, dir->parent))
        if (dir->scan.spanned) levels = up;
    return levels;
}

static void visit_tree(struct lookahead *a, struct entry *e, unsigned levels)
{
    struct cache *c = a->cache;
    a->depth = DEPTH_MAX;
    visit_directory(a, e, NULL);
    for (unsigned up = 0; up < levels; up++) {
        struct entry *dir = cache__find(c, e->parent);
        if (!is_walked(c, dir)) break;
        keep(c, dir);
        if (dir->level == KV_LEASE_NONE) cache__ask(c, dir, KV_LEASE_SHARED);
        visit_directory(a, dir, e);
        e = dir;
    }
}

/* With `wraps`, the order of the program is in doubt, and the start of the directory follows its end. */
static void look_ahead(struct cache *c, enum scan_kind kind, bool wraps)
{
    struct scans *all = &c->scans;
    struct scan *s = &all->of[kind];
    struct entry *e = cache__find(c, s->position);
    struct entry *dir = e ? cache__find(c, e->parent) : NULL;
    bool unblocked = s->backlog == SCAN_UNBLOCKED;
    s->used = 0;
    s->backlog = SCAN_COMPLETE;
    if (!dir) return;
    unsigned levels = kind == SCAN_CHANGES ? spanned_levels(c, dir) : DEPTH_MAX;
    if (levels == 0) return;
    all->looked_at = c->now;
    while (!list_empty(&all->passing)) list_push_back(&all->passed, list_pop_front(&all->passing));
    keep(c, dir);
    bool walks = s->directories && is_walked(c, dir);
    struct lookahead tree = {.cache = c,
                             .kind = kind,
                             .files = s->files || !walks,
                             .directories = s->directories,
                             .crowded = cache__is_crowded(c),
                             .unblocked = unblocked,
                             .looks = (int64_t)s->window * LOOKS_PER_GUESS};
    struct lookahead siblings = tree;
    if (walks) visit_tree(&tree, e, levels);
    if (walks && kind == SCAN_CHANGES) return;
    /* rsync uses all entries of a directory before it enters the first. */
    visit_directory(&siblings, dir, e);
    if (wraps) visit_directory(&siblings, dir, NULL);
}

/* Programs differ in when they enter subdirectories, but all read the rest of the directory, so that comes first. */
static void fetch_ahead(struct cache *c, bool wraps)
{
    struct scan_of_reads *reads = c->scans.reads;
    struct entry *e = cache__find(c, reads->position);
    struct entry *dir = e ? cache__find(c, e->parent) : NULL;
    reads->incomplete = false;
    if (!dir || !cache__valid_at(c, c->now)) return;
    struct lookahead siblings = {.cache = c,
                                 .kind = SCAN_QUERIES,
                                 .files = true,
                                 .crowded = cache__is_crowded(c),
                                 .looks = (int64_t)FORECAST_FILES * LOOKS_PER_GUESS,
                                 .reads = reads,
                                 .bytes = (int64_t)min_u64(c->config.bytes / DATA_WINDOW_SHARE, DATA_WINDOW_MAX)};
    struct lookahead tree = siblings;
    tree.directories = true;
    visit_directory(&siblings, dir, e);
    if (wraps) visit_directory(&siblings, dir, NULL);
    if (is_walked(c, dir)) visit_tree(&tree, e, DEPTH_MAX);
    reads->countdown = (uint32_t)max_u64(siblings.expected, tree.expected) / 4;
}

void cache__scans_continue(struct cache *c)
{
    if (c->epoch.state != EPOCH_ACTIVE || cache__is_acquiring(c) || !in_period(c, c->scans.period)) return;
    for (enum scan_kind kind = 0; kind < SCAN_KINDS; kind++)
        if (c->scans.of[kind].backlog != SCAN_COMPLETE) look_ahead(c, kind, false);
    if (c->scans.reads->incomplete) fetch_ahead(c, false);
    cache__send_wanted(c);
}

/* ---- following the program ---- */

static void note_subdirectory(const struct cache *c, struct entry *parent, const struct entry *dir)
{
    struct scan_marks *above = &parent->scan;
    if (in_period(c, above->child_period) && above->last_child != dir->ino) above->walked_period = c->scans.period;
    above->child_period = c->scans.period;
    above->last_child = dir->ino;
}

/* git status and make know their paths, so they walk a tree without listing it. */
static void note_visit(struct cache *c, struct entry *dir)
{
    struct entry *parent = cache__find(c, dir->parent);
    if (!parent || dir->demand.listed) return;
    if (++dir->scan.visits % THOROUGH_VISITS == 0) note_subdirectory(c, parent, dir);
    if (is_walked(c, parent)) dir->scan.walked_period = c->scans.period;
}

static void note_change(const struct cache *c, struct entry *dir, uint64_t child)
{
    for (unsigned up = 0; dir && up < DEPTH_MAX; up++, child = dir->ino, dir = cache__find(c, dir->parent)) {
        struct scan_marks *marks = &dir->scan;
        bool continues = marks->changed_child && c->now - marks->changed_at < PAUSE_NS / 2;
        marks->spanned = continues && (marks->spanned || marks->changed_child != child);
        marks->changed_at = c->now;
        marks->changed_child = child;
    }
}

static void move_to(struct cache *c, const struct kv_op *op, struct entry *dir, const struct entry *e)
{
    struct scan *s = &c->scans.of[kind_of(op)];
    uint32_t type = 0;
    note_activity(c);
    note_order(c, dir, e);
    if (kv_is_change(op->code)) note_change(c, dir, e->ino);
    if (op->code == KV_LOOKUP) note_visit(c, dir);
    if (!s->files && op->code == KV_LOOKUP) fs_child(c->fs, op->ino, op->name, &type);
    s->files |= !S_ISDIR(type);
    s->directories = op->code == KV_LOOKUP || (changes_trees(op) && is_listed(c, dir));
    s->position = e->ino;
    s->moved_at = c->now;
}

static void use_guess(struct cache *c, const struct kv_op *op, struct entry *e)
{
    enum scan_kind kind = kind_of(op);
    struct scan *s = &c->scans.of[kind];
    struct entry *dir = cache__find(c, e->parent);
    e->scan.guessed[kind] = false;
    if (e->scan.transient && list_empty(&e->scan.link)) list_push_back(&c->scans.passing, &e->scan.link);
    if (!dir) return;
    cache__note_guess_used(c);
    move_to(c, op, dir, e);
    s->window = (uint32_t)min_u64(s->window + 2, window_max(c, kind));
    /* The exclusive leases of a scan of changes also serve its lookups. */
    if (kind == SCAN_QUERIES && is_recent(c, c->scans.of[SCAN_CHANGES].moved_at)) return;
    if (++s->used < s->window / 4) return;
    if (kind == SCAN_CHANGES || s->used >= BATCHED_USES || !cache__batches_requests(c)) look_ahead(c, kind, false);
}

static void note_listing(struct cache *c, struct entry *dir, bool starts)
{
    struct entry *parent = cache__find(c, dir->parent);
    note_activity(c);
    dir->demand.listed = c->now;
    if (!starts) return;
    if (parent && parent->demand.listed) note_subdirectory(c, parent, dir);
    dir->scan.child_period = 0;
    dir->scan.walked_period = parent ? parent->scan.walked_period : 0;
}

void cache__scan_note(const struct footprint *f, const struct kv_op *op)
{
    if (f->n == 0) return;
    struct entry *e = f->entry[f->n > 1];
    if (op->code == KV_READDIR) note_listing(f->cache, e, op->name.n == 0);
    bool uses_child = op->code == KV_LOOKUP ? f->n == 2 && !cache__is_dots(op->name) : kv_is_change(op->code);
    if (uses_child && e->scan.guessed[kind_of(op)]) use_guess(f->cache, op, e);
}

/* git and patch change a few files in each of many directories, and list none. Their misses count for the directories
 * above too, which makes those walked. Looking ahead still stays below a spanned one. */
static void note_scattered_change(struct cache *c, struct entry *dir)
{
    struct entry *path[SCATTERED_LEVELS + 1] = {dir};
    for (unsigned up = 1; up <= SCATTERED_LEVELS && (path[up] = cache__find(c, path[up - 1]->parent)); up++) {
        if (cache__burst(&path[up]->demand.child_misses, c->now, SCAN_NS) < SCAN_MISSES) continue;
        note_activity(c);
        for (unsigned i = 0; i <= up; i++) path[i]->scan.walked_period = c->scans.period;
        return;
    }
}

/* Asks for an exclusive lease that the program has not needed yet. */
static bool guess_change(struct cache *c, struct entry *e)
{
    if (e->scan.refused || !cache__ask(c, e, KV_LEASE_EXCLUSIVE)) return false;
    e->scan.guessed[SCAN_CHANGES] = true;
    return true;
}

static bool take_first(void *ino, struct slice name, const struct fs_attr *attr)
{
    *(uint64_t *)ino = attr->ino;
    return false;
}

/* If another subdirectory has been listed since, the listing was that of an earlier walk. */
static bool begins_listing(const struct cache *c, const struct entry *dir, const struct entry *e)
{
    uint64_t first = 0;
    if (cache__was_just_listed(c, dir)) fs_entries(c->fs, dir->ino, slice_str(""), take_first, &first);
    if (first != e->ino) return false;
    list_for_each(link, &dir->children)
    {
        const struct entry *other = container_of(link, struct entry, sibling);
        if (other != e && other->demand.listed >= dir->demand.listed) return false;
    }
    return true;
}

/* rm -r and chmod -R descend through the first entry of each listing, and will change all of those directories. */
static void note_descent(struct cache *c, struct entry *dir, const struct entry *e)
{
    for (unsigned up = 0; up < DEPTH_MAX && begins_listing(c, dir, e); up++, e = dir, dir = cache__find(c, e->parent)) {
        dir->scan.walked_period = c->scans.period;
        dir->scan.spanned = true;
        guess_change(c, dir);
    }
}

void cache__scan_missed(struct cache *c, const struct kv_op *op, struct entry *dir, struct entry *e)
{
    if (changes_trees(op)) note_scattered_change(c, dir);
    bool follows_listing = (op->code == KV_LOOKUP || changes_trees(op)) && is_listed(c, dir);
    bool bursts = cache__burst(&dir->demand.child_misses, c->now, SCAN_NS) >= SCAN_MISSES;
    if (op->code != KV_LOOKUP && !kv_is_change(op->code)) return;
    if (!bursts && !follows_listing) return;
    cache__listing(c, dir); /* A directory that has grown on this mount gets its record of the order. */
    move_to(c, op, dir, e);
    if (changes_trees(op)) note_descent(c, dir, e);
    dir->scan.scanned_period = c->scans.period;
    if (!kv_is_change(op->code) || !e->scan.refused) look_ahead(c, kind_of(op), true);
}

/* Asks for the inodes that this mount has changed before, among those that lie `depth` levels below the directory. */
static void regain_level(struct cache *c, struct entry *dir, unsigned depth, int64_t *looks)
{
    for (struct list *link = dir->children.next; link != &dir->children && *looks > 0; link = link->next) {
        struct entry *e = container_of(link, struct entry, sibling);
        const bool asks = depth == 0 && e->chunk && e->level == KV_LEASE_SHARED && guess_change(c, e);
        *looks -= asks ? LOOKS_PER_GUESS : 1;
        if (depth) regain_level(c, e, depth - 1, looks);
    }
}

void cache__scan_regain(struct cache *c, const struct entry *e)
{
    struct entry *dir = cache__find(c, e->parent);
    note_change(c, dir, e->ino);
    for (unsigned up = 0; dir && !dir->scan.spanned; up++)
        dir = up < SCATTERED_LEVELS ? cache__find(c, dir->parent) : NULL;
    if (!dir) return;
    note_activity(c);
    int64_t looks = (int64_t)(c->scans.of[SCAN_CHANGES].window / REGAINED_SHARE) * LOOKS_PER_GUESS;
    for (unsigned depth = 0; depth <= SCATTERED_LEVELS; depth++) regain_level(c, dir, depth, &looks);
}

void cache__scan_postponed(struct cache *c, struct entry *dir)
{
    cache__burst(&dir->demand.child_misses, c->now, SCAN_NS);
}

void cache__scan_read(struct cache *c, struct entry *e, bool missed)
{
    struct scan_of_reads *reads = c->scans.reads;
    const bool expected = cache__forecast_read(&reads->forecast, e->scan.expected, c->now);
    e->scan.expected = 0;
    if (expected) note_activity(c);
    const bool continues = expected && !missed && reads->countdown > 0;
    reads->position = e->ino;
    if (continues)
        reads->countdown--;
    else
        fetch_ahead(c, missed && !expected);
}

bool cache__scan_answered(struct cache *c, struct entry *e)
{
    struct scan *s = &c->scans.of[SCAN_CHANGES];
    bool guessed = e->scan.guessed[SCAN_CHANGES];
    bool granted = e->level == KV_LEASE_EXCLUSIVE;
    if (granted && !guessed && e->scan.refused && e->ino == s->position) {
        s->backlog = SCAN_UNBLOCKED;
        /* The window must not be repeated in full each time that a few leases come back. */
        s->window = (uint32_t)max_u64(s->window - s->window / 4, WINDOW_MIN);
    }
    e->scan.refused = guessed && !granted;
    e->scan.guessed[SCAN_CHANGES] = guessed && granted;
    return guessed;
}

void cache__scan_released(struct cache *c, struct entry *e)
{
    for (enum scan_kind kind = 0; kind < SCAN_KINDS; kind++) {
        if (!e->scan.guessed[kind] || e->level >= level_of(kind)) continue;
        e->scan.guessed[kind] = false;
        if (c->scans.of[kind].window > WINDOW_MIN) c->scans.of[kind].window--;
    }
}

/* The entries that follow several with lent names were passed later, and probably have such names too. */
enum { LENT_SKIPS = 8 };

struct entry *cache__take_passed(struct cache *c)
{
    unsigned lent = 0;
    list_for_each_safe(link, next, &c->scans.passed)
    {
        struct entry *e = container_of(link, struct entry, scan.link);
        if (cache__backs_names(c, e)) {
            if (++lent == LENT_SKIPS) break;
            continue;
        }
        list_remove(link);
        if (e->used <= c->scans.looked_at && e->ino != c->scans.of[SCAN_QUERIES].position) return e;
    }
    return NULL;
}
