/* test_mount_inotify.c - the queue and the plans of -o inotify, against a model of the cluster, the kernel and a
 * watching program.
 *
 * Another mount changes a few names while local programs look them up and use them, and the replay lags behind. No
 * replay may disturb a correct entry that is in use, or report half of a rename. In the end, the watcher must know
 * exactly the names that exist, from the events for names alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "mount/inotify/plan.h"
#include "mount/inotify/postponed.h"
#include "mount/inotify/queue.h"

enum { DIRS = 3, WATCHED_DIRS = 2, NAMES = 3, STEPS = 300, SEEDS = 500, FIRST_INO = 10 };

struct entry {
    uint64_t truth;  /* the inode in the cluster */
    uint64_t kernel; /* the inode in the kernel's cache */
    bool used;       /* a program holds the kernel's entry */
    bool known;      /* to the watcher */
};

static struct model {
    struct prng rng;
    struct entry entries[DIRS + 1][NAMES]; /* by the directory's inode number */
    bool held[FIRST_INO + STEPS];
    uint64_t next_ino;
    struct buf feed;
    struct change_queue queue;
    struct postponed *postponed;
    uint64_t now;
} model;

static struct {
    unsigned real_moves, found_first, hidden_sides, postponed, split;
} totals;

static unsigned below(unsigned n) { return (unsigned)prng_below(&model.rng, n); }
static uint32_t type_of(uint64_t ino) { return ino % 3 ? S_IFREG : S_IFDIR; }
static struct entry *entry_at(uint64_t dir, struct slice name) { return &model.entries[dir][name.p[0] - 'a']; }

static struct kv_entry_name draw_name(void)
{
    static const char letters[NAMES] = "abc";
    uint64_t dir = 1 + below(DIRS);
    return (struct kv_entry_name){dir, slice_of(letters + below(NAMES), 1)};
}

static void change_remotely(void)
{
    struct kv_change change = {.at = draw_name(), .kind = KV_CHANGE_DELETED + below(5), .removed = true};
    struct entry *entry = entry_at(change.at.dir, change.at.name);
    if (!entry->truth) {
        change.kind = KV_CHANGE_CREATED;
        entry->truth = model.next_ino++;
    }
    change.ino = entry->truth;
    change.type = type_of(change.ino);
    if (change.kind == KV_CHANGE_DELETED) entry->truth = 0;
    if (change.kind == KV_CHANGE_MOVED) {
        change.to = draw_name();
        struct entry *to = entry_at(change.to.dir, change.to.name);
        if (to == entry || (to->truth && type_of(to->truth) != change.type)) return;
        change.replaced = to->truth;
        change.replaced_type = change.type;
        to->truth = change.ino;
        entry->truth = 0;
    }
    kv_change_encode(&change, &model.feed);
}

/* A directory has only one entry in the kernel. */
static void bind(struct entry *entry, uint64_t ino)
{
    for (unsigned dir = 1; ino && S_ISDIR(type_of(ino)) && dir <= DIRS; dir++)
        for (unsigned i = 0; i < NAMES; i++)
            if (model.entries[dir][i].kernel == ino) model.entries[dir][i].kernel = 0;
    entry->kernel = ino;
    entry->used = false;
    model.held[ino] = ino != 0;
}

static void look_up_locally(void)
{
    const struct kv_entry_name name = draw_name();
    struct entry *entry = entry_at(name.dir, name.name);
    if (name.dir <= WATCHED_DIRS) bind(entry, entry->truth);
    entry->used = entry->kernel && below(2);
}

static struct name_view view_of(const struct kv_change *change, struct kv_entry_name name)
{
    if (!name.dir || name.dir > WATCHED_DIRS) return (struct name_view){0};
    const struct entry *entry = entry_at(name.dir, name.name);
    bool asks = entry->kernel && plan__needs_truth(change, entry->kernel);
    return (struct name_view){.dir = name.dir,
                              .bound = entry->kernel,
                              .current = asks && entry->kernel == entry->truth,
                              .in_use = entry->used};
}

/* The kernel's lookup of a target. Returns the entry, or NULL if the target has none that programs can see. */
static struct entry *resolve(const struct replay_target *target, bool removes)
{
    bool real = target->ino && target->ino != PLAN_STAND_IN;
    assert_true(!real || model.held[target->ino]);
    totals.hidden_sides += target->dir == PLAN_HIDDEN;
    if (!target->dir || target->dir == PLAN_HIDDEN) {
        assert_false(target->dir && real && S_ISDIR(target->type));
        return NULL;
    }
    assert_in_range(target->dir, 1, WATCHED_DIRS);
    struct entry *entry = entry_at(target->dir, target->name);
    if (entry->kernel && entry->kernel == entry->truth && (removes || target->ino != entry->kernel)) {
        assert_true(!entry->used && target->displaces == entry->kernel);
        totals.found_first++;
    }
    if (real && S_ISDIR(target->type)) assert_int_equal(entry->kernel, target->ino);
    entry->kernel = real && !removes ? target->ino : 0;
    return entry;
}

static void carry_out(const struct kv_change *change, const struct replay_step *step)
{
    if (step->action == REPLAY_RESTORE) return bind(entry_at(step->target.dir, step->target.name), step->target.ino);
    bool removes = step->action == REPLAY_DELETE || step->action == REPLAY_MOVE;
    struct entry *entry = resolve(&step->target, removes);
    struct entry *to = step->action == REPLAY_MOVE ? resolve(&step->destination, true) : NULL;
    bool creates = step->action == REPLAY_CREATE;
    if (step->action == REPLAY_MOVE)
        assert_true(!entry == (change->at.dir > WATCHED_DIRS) && !to == (change->to.dir > WATCHED_DIRS));
    totals.split += creates && change->kind == KV_CHANGE_MOVED;
    if (entry && (removes || creates)) entry->known = creates;
    if (to) to->known = true;
    if (step->action != REPLAY_MOVE || step->target.ino == PLAN_STAND_IN) return;
    assert_non_null(to);
    bind(to, step->target.ino);
    totals.real_moves++;
}

static void replay(const struct kv_change *change, bool repeated, bool last_turn)
{
    static const enum replay_action exact[] = {
        [KV_CHANGE_CREATED] = REPLAY_CREATE, [KV_CHANGE_DELETED] = REPLAY_DELETE, [KV_CHANGE_MOVED] = REPLAY_MOVE};
    const struct kernel_view view = {.at = view_of(change, change->at),
                                     .to = view_of(change, change->to),
                                     .holds_inode = model.held[change->ino],
                                     .holds_replaced = model.held[change->replaced],
                                     .repeated = repeated,
                                     .last_turn = last_turn};
    const struct replay_plan plan = plan__change(change, &view);
    bool watched = view.at.dir || view.to.dir, unused = !view.at.in_use && !view.to.in_use;
    if (watched && plan__changes_names(change) && (unused || !plan.weakened))
        assert_true(plan.count && plan.steps[0].action == exact[change->kind]);
    for (unsigned i = 0; i < plan.count; i++) carry_out(change, &plan.steps[i]);
    if (!plan.rest.kind) return;
    assert_true(postponed__add(model.postponed, (struct postponed_change){plan.rest, model.now}, model.now));
    totals.postponed++;
}

static bool replay_one(void)
{
    struct postponed_change earlier;
    struct kv_change change;
    if (!queue__next(&model.queue, &change)) {
        bool more = model.feed.n || postponed__count(model.postponed);
        model.now += NS_PER_S;
        while (postponed__take_due(model.postponed, model.now, &earlier)) replay(&earlier.change, true, false);
        assert_true(queue__fill(&model.queue, buf_slice(&model.feed), true, 0));
        buf_clear(&model.feed);
        return more;
    }
    while (postponed__take_before(model.postponed, &change, &earlier)) replay(&earlier.change, true, true);
    replay(&change, false, false);
    return true;
}

static void test_the_watcher_converges_and_correct_entries_stay(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        model = (struct model){.next_ino = FIRST_INO, .postponed = postponed__new()};
        prng_seed(&model.rng, seed);
        queue__init(&model.queue);
        for (unsigned i = 0; i < STEPS; i++) {
            change_remotely();
            if (below(2)) look_up_locally();
            for (unsigned n = below(seed % 2 ? 3 : 6); n > 0; n--) replay_one();
        }
        for (unsigned i = 0; i < DIRS * NAMES; i++) model.entries[1 + i / NAMES][i % NAMES].used = false;
        while (replay_one()) continue;
        for (unsigned dir = 1; dir <= WATCHED_DIRS; dir++)
            for (const struct entry *entry = model.entries[dir]; entry < model.entries[dir] + NAMES; entry++)
                assert_int_equal(entry->known, entry->truth != 0);
        postponed__free(model.postponed);
        queue__free(&model.queue);
        buf_free(&model.feed);
    }
    assert_true(totals.real_moves && totals.found_first && totals.hidden_sides && totals.postponed && totals.split);
}

static void test_a_local_change_supersedes_its_half_of_a_postponed_rename(void **state)
{
    const struct kv_entry_name old = {1, slice_str("a")}, new = {2, slice_str("a")};
    const struct postponed_change move = {.change = {.kind = KV_CHANGE_MOVED, .at = old, .to = new}};
    struct postponed *p = postponed__new();
    struct postponed_change rest;
    for (unsigned side = 0; side < 2; side++) {
        assert_true(postponed__add(p, move, 0));
        postponed__supersede(p, side ? new : old);
        assert_true(postponed__take_due(p, NS_PER_S, &rest));
        assert_int_equal(rest.change.kind, side ? KV_CHANGE_DELETED : KV_CHANGE_CREATED);
        assert_int_equal(rest.change.at.dir, side ? old.dir : new.dir);
    }
    while (postponed__add(p, move, 0)) continue;
    assert_int_equal(postponed__count(p), POSTPONED_MAX);
    postponed__supersede(p, old);
    postponed__supersede(p, new);
    assert_int_equal(postponed__count(p), 0);
    postponed__free(p);
}

/* ---- the queue ---- */

static uint64_t now;

static struct kv_change write_of(uint64_t ino, uint64_t session, bool hinted)
{
    return (struct kv_change){.kind = KV_CHANGE_MODIFIED,
                              .open = true,
                              .hinted = hinted,
                              .session = session,
                              .ino = ino,
                              .type = S_IFREG,
                              .at = {1, slice_str("a")}};
}

/* Delivers a reply after `ms`, and returns how many changes of a kind the queue yields. The last one is in *last. */
static unsigned deliver(uint64_t ms, const struct kv_change *changes, size_t count, enum kv_change_kind kind,
                        struct kv_change *last)
{
    unsigned found = 0;
    buf_clear(&model.feed);
    for (size_t i = 0; i < count; i++) kv_change_encode(&changes[i], &model.feed);
    now += ms * NS_PER_MS;
    assert_true(queue__fill(&model.queue, buf_slice(&model.feed), true, now));
    for (struct kv_change change; queue__next(&model.queue, &change); found += change.kind == kind) *last = change;
    return found;
}

static unsigned closes_within(unsigned seconds, struct kv_change *last)
{
    unsigned closes = 0;
    while (seconds-- > 0 && !closes) closes = deliver(1000, NULL, 0, KV_CHANGE_CLOSED, last);
    return closes;
}

static void test_repeated_writes_are_merged(void **state)
{
    struct kv_change last = {0}, close = write_of(5, 1, true);
    close.kind = KV_CHANGE_CLOSED;
    const struct kv_change changes[] = {write_of(5, 1, true), write_of(6, 1, true), write_of(5, 1, true), close,
                                        write_of(5, 1, true)};
    assert_int_equal(deliver(0, changes, 5, KV_CHANGE_MODIFIED, &last), 3);
    assert_int_equal(deliver(0, changes, 1, KV_CHANGE_MODIFIED, &last), 1);
}

static void test_a_pause_closes_only_without_hints(void **state)
{
    struct kv_change last = {0}, move = write_of(6, 2, false);
    move.kind = KV_CHANGE_MOVED;
    move.to = (struct kv_entry_name){2, slice_str("moved")};
    deliver(0, (struct kv_change[]){write_of(5, 1, true), write_of(6, 2, false), move}, 3, 0, &last);
    assert_true(last.open);
    assert_int_equal(deliver(60000, NULL, 0, KV_CHANGE_CLOSED, &last), 0); /* an outage */
    assert_int_equal(closes_within(1, &last), 0);
    assert_int_equal(closes_within(2, &last), 1);
    assert_true(last.ino == 6 && last.at.dir == 2 && slice_eq(last.at.name, slice_str("moved")));
    assert_int_equal(closes_within(100, &last), 0);
    deliver(0, &(struct kv_change){.kind = KV_CHANGE_SESSION_ENDED, .session = 1}, 1, 0, &last);
    assert_int_equal(closes_within(3, &last), 1);
    assert_int_equal(last.ino, 5);
}

static void test_too_many_open_files_are_a_gap(void **state)
{
    for (uint64_t ino = 1; ino <= QUEUE_WRITTEN_MAX + 1; ino++) {
        const struct kv_change change = write_of(ino, 1, false);
        kv_change_encode(&change, &model.feed);
    }
    assert_false(queue__fill(&model.queue, buf_slice(&model.feed), true, 0));
    assert_int_equal(omap_count(model.queue.written), QUEUE_WRITTEN_MAX);
}

static void test_a_name_that_is_a_path_is_rejected(void **state)
{
    static const char *const names[] = {"..", ".", "a/b", ""};
    struct kv_change change = write_of(5, 1, true);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        change.at.name = slice_str(names[i]);
        buf_clear(&model.feed);
        kv_change_encode(&change, &model.feed);
        assert_false(queue__fill(&model.queue, buf_slice(&model.feed), true, 0));
        assert_int_equal(model.queue.changes.n, 0);
    }
}

static int setup(void **state)
{
    model = (struct model){0};
    queue__init(&model.queue);
    return 0;
}

static int teardown(void **state)
{
    queue__free(&model.queue);
    buf_free(&model.feed);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_watcher_converges_and_correct_entries_stay),
        cmocka_unit_test(test_a_local_change_supersedes_its_half_of_a_postponed_rename),
        cmocka_unit_test_setup_teardown(test_repeated_writes_are_merged, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_pause_closes_only_without_hints, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_many_open_files_are_a_gap, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_name_that_is_a_path_is_rejected, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
