/* The decisions about a moved directory, against a model of the kernel's entries, locks and retries. A system call that
 * looks the directory up may fail with ESTALE once but never twice, and it waits only for a bounded time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "mount/state.h"

enum { DIR = 5, FIRST_PARENT = 10, PARENTS = 3, CALLERS = 12, IDS = 256, SEEDS = 40, TICKS = 6000 };

/* The kernel's inode for one node id, with its only entry. */
struct inode {
    uint64_t parent; /* 0: the kernel has no such inode */
    bool hashed;     /* path walks find the entry */
    bool in_use;
};

struct call {
    bool active;
    bool renames; /* it holds the rename lock and the locks of all parents */
    bool opens;   /* it sends a request for the directory that it has found */
    unsigned failures;
    uint64_t found;
    struct move_lookup lookup;
};

struct drop {
    pid_t caller;
    uint64_t parent;
};

static struct world {
    struct mount m; /* only its node table is used */
    struct moves moves;
    struct prng random;
    uint64_t now, parent;
    struct inode inodes[IDS];
    struct call calls[CALLERS];
    struct drop drops[MOVED_NOTICES_MAX];
    unsigned dropping;
    unsigned actions[MOVE_REPLACED + 1], failures;
} w;

static uint64_t id_at(unsigned serial) { return (uint64_t)serial << ALIAS_SHIFT | DIR; }

static struct inode *inode_of(uint64_t id) { return &w.inodes[id >> ALIAS_SHIFT]; }

static struct slice name_under(const uint64_t *parent) { return slice_of(parent, sizeof *parent); }

static struct placement *placement_of(uint64_t id)
{
    struct node *n = mount__node_find(&w.m, id);
    return n && n->lookups ? &n->placement : NULL;
}

/* ---- the kernel ---- */

static bool locks_are_held(void)
{
    for (unsigned i = 0; i < CALLERS; i++)
        if (w.calls[i].active && w.calls[i].renames) return true;
    return false;
}

static struct inode *entry_under(uint64_t parent)
{
    for (unsigned i = 0; i < IDS; i++)
        if (w.inodes[i].hashed && w.inodes[i].parent == parent) return &w.inodes[i];
    return NULL;
}

static void forget_if_unused(struct inode *inode)
{
    if (inode->hashed || inode->in_use) return;
    inode->parent = 0;
    mount__node_forget(&w.m, id_at((unsigned)(inode - w.inodes)), UINT64_MAX);
}

static void unhash(struct inode *inode)
{
    inode->hashed = false;
    forget_if_unused(inode);
}

static void send_lookup(struct call *c)
{
    c->lookup = (struct move_lookup){
        .caller = (pid_t)(c - w.calls) + 1, .id = DIR, .parent = w.parent, .name_hash = w.parent, .since = w.now};
    moves__used(&w.moves, c->lookup.caller, w.parent, NULL, true);
}

static void receive_reply(struct call *c, uint64_t id)
{
    struct inode *inode = inode_of(id), *entry = entry_under(c->lookup.parent);
    if (entry && entry != inode) { /* the reply contradicts the entry, so it is discarded */
        unhash(entry);
        mount__node_forget(&w.m, id, 1);
        return send_lookup(c);
    }
    if (inode->parent && inode->parent != c->lookup.parent && locks_are_held()) {
        w.failures++;
        assert_int_equal(++c->failures, 1);
        return send_lookup(c);
    }
    inode->parent = c->lookup.parent;
    inode->hashed = true;
    c->active = false;
    c->found = id;
    if (c->opens) moves__used(&w.moves, c->lookup.caller, id, placement_of(id), false);
    if (c->renames) moves__used(&w.moves, c->lookup.caller, c->lookup.parent, NULL, false);
}

static void deliver_drop(void)
{
    if (w.dropping == 0 || locks_are_held() || prng_chance(&w.random, 50)) return;
    struct drop drop = w.drops[--w.dropping];
    struct inode *entry = entry_under(drop.parent);
    if (entry) unhash(entry);
    moves__drop_ended(&w.moves, drop.caller);
}

/* ---- the mount: moved.c without FUSE ---- */

static void drop_entry(const struct move_lookup *lookup)
{
    for (uint64_t parent = FIRST_PARENT; parent < FIRST_PARENT + PARENTS; parent++) {
        if (mount__dentry_get(&w.m.nodes.dentries, name_under(&parent)) != lookup->id) continue;
        mount__dentry_set(&w.m.nodes.dentries, name_under(&parent), 0);
        assert_true(w.dropping < MOVED_NOTICES_MAX);
        w.drops[w.dropping++] = (struct drop){lookup->caller, parent};
        moves__drop_started(&w.moves, lookup->caller);
    }
}

static void step(struct call *c)
{
    struct move_lookup *lookup = &c->lookup;
    struct slice name = name_under(&lookup->parent);
    assert_true(w.now <= lookup->since + 2 * MOVE_WAIT_NS + MOVE_POLL_NS);
    lookup->id = mount__alias_under(&w.m, lookup->id, lookup->parent);
    lookup->recorded = mount__dentry_get(&w.m.nodes.dentries, name);
    struct move_step next = moves__step(&w.moves, lookup, placement_of(lookup->id), w.now);
    w.actions[next.action]++;
    if (next.forget_name) mount__dentry_set(&w.m.nodes.dentries, name, 0);
    if (next.drop_entry) drop_entry(lookup);
    lookup->waiting = true;
    if (next.action == MOVE_WAIT) return;
    bool aliased = next.action == MOVE_ALIAS || next.action == MOVE_REPLACED;
    uint64_t id = aliased ? mount__alias_unused(&w.m, lookup->id) : lookup->id;
    struct node *n = mount__order_report(&w.m, &(struct fs_attr){.ino = id, .mode = S_IFDIR}, 0);
    n->lookups++;
    if (next.action != MOVE_REPLACED) mount__dentry_bind(&w.m.nodes.dentries, name, n);
    moves__replied(&n->placement, next.action, w.now);
    receive_reply(c, id);
}

/* ---- scenarios ---- */

static bool is_waiting(void *arg, pid_t caller) { return w.calls[caller - 1].active; }

static void tick(void)
{
    w.now += MOVE_POLL_NS;
    if (w.now % MOVE_TICK_NS == 0) moves__tick(&w.moves, is_waiting, NULL);
    deliver_drop();
    for (unsigned i = 0; i < CALLERS; i++)
        if (w.calls[i].active) step(&w.calls[i]);
}

static void start_call(struct call *c, bool renames, bool opens)
{
    *c = (struct call){.active = true, .renames = renames, .opens = opens};
    send_lookup(c);
}

static uint64_t look_up(bool renames)
{
    start_call(&w.calls[0], renames, !renames);
    while (w.calls[0].active) tick();
    return w.calls[0].found;
}

/* The kernel has cached the directory, and another mount then moves it. */
static void begin(uint64_t seed, bool in_use)
{
    w = (struct world){.now = NS_PER_S, .parent = FIRST_PARENT};
    mount__nodes_init(&w.m.nodes, 0);
    prng_seed(&w.random, seed);
    inode_of(look_up(false))->in_use = in_use;
    w.parent++;
}

static int end(void **state)
{
    mount__nodes_free(&w.m.nodes);
    return 0;
}

static void test_unused_directory_is_dropped(void **state)
{
    begin(1, false);
    uint64_t start = w.now;
    assert_int_equal(look_up(false), DIR);
    assert_true(w.now - start < MOVE_WAIT_NS);
    assert_int_equal(w.actions[MOVE_ATTEMPT], 0);
}

static void test_working_directory_follows(void **state)
{
    begin(1, true);
    assert_int_equal(look_up(false), DIR);
    assert_int_equal(inode_of(DIR)->parent, w.parent);
    unsigned waits = w.actions[MOVE_WAIT];
    assert_int_equal(look_up(false), DIR);
    assert_int_equal(w.actions[MOVE_WAIT], waits);
}

static void test_rename_gets_an_alias_after_one_failure(void **state)
{
    begin(1, true);
    assert_int_equal(look_up(true), id_at(1));
    assert_int_equal(w.failures, 1);
}

static void test_an_outage_gives_no_second_attempt(void **state)
{
    begin(1, true);
    start_call(&w.calls[0], true, false);
    while (!w.failures) tick();
    for (unsigned i = 0; i < 10 * MOVE_IDLE_TICKS; i++, w.now += MOVE_TICK_NS) moves__tick(&w.moves, is_waiting, NULL);
    w.calls[0].lookup.since = w.now;
    while (w.calls[0].active) tick();
    assert_int_equal(w.calls[0].found, id_at(1));
}

/* An open with O_PATH sends no request that would end the attempt. */
static void test_an_idle_caller_gets_another_attempt(void **state)
{
    begin(1, true);
    start_call(&w.calls[0], false, false);
    while (w.calls[0].active) tick();
    for (unsigned i = 1; i <= MOVE_IDLE_TICKS; i++)
        assert_int_equal(moves__tick(&w.moves, is_waiting, NULL), i < MOVE_IDLE_TICKS);
    w.parent++;
    assert_int_equal(look_up(false), DIR);
    assert_int_equal(w.actions[MOVE_ATTEMPT], 2);
}

/* After RENAME_EXCHANGE, the kernel has another directory under the name. */
static void test_exchanged_entry_is_left_to_the_kernel(void **state)
{
    begin(1, true);
    struct move_lookup lookup = {.caller = 1, .id = DIR, .parent = w.parent, .recorded = DIR + 1, .since = w.now};
    assert_int_equal(moves__step(&w.moves, &lookup, placement_of(DIR), w.now).action, MOVE_REPLACED);
    lookup.recorded = 0;
    assert_false(moves__step(&w.moves, &lookup, placement_of(DIR), w.now).drop_entry);
    lookup.waiting = true;
    assert_true(moves__step(&w.moves, &lookup, placement_of(DIR), w.now + MOVE_WAIT_NS / 2).drop_entry);
}

static void act_randomly(unsigned callers)
{
    struct call *c = &w.calls[prng_below(&w.random, callers)];
    struct inode *inode = &w.inodes[prng_below(&w.random, 4)];
    if (!c->active && prng_chance(&w.random, 3)) {
        bool renames = !locks_are_held() && prng_chance(&w.random, 30);
        start_call(c, renames, !renames && prng_chance(&w.random, 80));
    }
    if (prng_below(&w.random, 300) == 0) w.parent = FIRST_PARENT + prng_below(&w.random, PARENTS);
    if (inode->parent && prng_below(&w.random, 100) == 0) {
        inode->in_use = inode->hashed && prng_chance(&w.random, 70);
        forget_if_unused(inode);
    }
}

static void test_no_call_fails_twice(void **state)
{
    unsigned failures = 0, attempts = 0, aliases = 0;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        begin(seed, true);
        for (unsigned i = 0; i < TICKS; i++) {
            act_randomly(1 + seed % CALLERS);
            tick();
        }
        failures += w.failures;
        attempts += w.actions[MOVE_ATTEMPT];
        aliases += w.actions[MOVE_ALIAS];
        end(state);
    }
    assert_true(failures > 0 && attempts > failures && aliases > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_unused_directory_is_dropped, end),
        cmocka_unit_test_teardown(test_working_directory_follows, end),
        cmocka_unit_test_teardown(test_rename_gets_an_alias_after_one_failure, end),
        cmocka_unit_test_teardown(test_exchanged_entry_is_left_to_the_kernel, end),
        cmocka_unit_test_teardown(test_an_outage_gives_no_second_attempt, end),
        cmocka_unit_test_teardown(test_an_idle_caller_gets_another_attempt, end),
        cmocka_unit_test(test_no_call_fails_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
