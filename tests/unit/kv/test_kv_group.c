/* Group commit: the rules by themselves, then how many entries closed loops of clients need. */
#include "kv/server/group.h"

#include <stdio.h>

#include "world.h"

/* Eight were answered while two waited: the batch goes when all ten are there, or when the time is over. */
static void waits_for_those_answered(void **state)
{
    struct kv__group g = {0};
    assert_int_equal(kv__group_wait(&g, 1, 1000), 0);
    kv__group_applied(&g, 8, 2, 300, 1000);
    assert_int_equal(kv__group_wait(&g, 3, 1001), 1300);
    assert_int_equal(kv__group_wait(&g, 9, 1299), 1300);
    assert_int_equal(kv__group_wait(&g, 10, 1299), 0);
    assert_int_equal(kv__group_wait(&g, 1, 1299), 0);       /* it is over until the next was applied */
    kv__group_applied(&g, 8, 2, 300, 2000);
    assert_int_equal(kv__group_wait(&g, 9, 2299), 2300);
    assert_int_equal(kv__group_wait(&g, 9, 2300), 0);
    kv__group_applied(&g, 8, 0, 5 * MS, 3000);
    assert_int_equal(kv__group_wait(&g, 1, 3000), 3000 + KV_GROUP_NS);
}

static void one_client_never_waits(void **state)
{
    struct kv__group g = {0};
    for (uint64_t now = 1000; now < 100000; now += 1000) {
        kv__group_applied(&g, 1, 0, 500, now);
        assert_int_equal(kv__group_wait(&g, 1, now + 10), 0);
    }
}

/* Nobody comes again: of 1,000 entries few wait, and once they do come, it takes few to find out. */
static void waits_in_vain_become_rare(void **state)
{
    struct kv__group g = {0};
    unsigned waited = 0, found = 0;
    uint64_t now = 0;
    for (unsigned i = 0; i < 1000; i++, now += 1000) {
        kv__group_applied(&g, 4, 0, 500, now);
        if (kv__group_wait(&g, 1, now + 10) == 0) continue;
        waited++;
        assert_int_equal(kv__group_wait(&g, 1, now + 500), 0);
    }
    assert_in_range(waited, 5, 25);
    for (unsigned i = 0; i < 200; i++, now += 1000) {
        kv__group_applied(&g, 4, 0, 500, now);
        if (kv__group_wait(&g, 1, now + 10) == 0) continue;
        found++;
        assert_int_equal(kv__group_wait(&g, 4, now + 20), 0);
    }
    assert_true(found >= 200 - KV_GROUP_SKIP_MAX - 1);
}

/* ---- clients that write without pause, each when it has its answer ---- */

#define LOOPS 16u

struct loop {
    struct kv_client *c;
    struct kv_call call;
    struct world *w;
    uint64_t pause;             /* before it asks again, ns */
    char key[16];
    unsigned left;
};

static void ask(void *arg)
{
    struct loop *l = arg;
    l->call.op = op_put(l->key, "v");
    kv_call(l->c, &l->call);
}

static void loop_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct loop *l = call->arg;
    assert_int_equal(reply->status, 0);
    if (--l->left) fake_later(&l->w->f, l->pause, ask, l);
}

static bool all_done(void *arg)
{
    const struct loop *loops = arg;
    for (unsigned i = 0; i < LOOPS; i++)
        if (loops[i].left) return false;
    return true;
}

/* The time (ns) and the entries that it takes; every second client begins while the first change of the others is under way. */
static uint64_t run_loops(unsigned times, uint64_t pause, uint64_t commit, uint64_t *entries)
{
    struct world *w = world_new(3);
    w->c->commit_delay = commit;
    struct loop loops[LOOPS] = {0};
    for (unsigned i = 0; i < LOOPS; i++) {
        struct loop *l = &loops[i];
        *l = (struct loop){.c = client(w, 10 + i, false), .w = w, .pause = pause * (LOOPS + i) / LOOPS, .left = 1, .call = {.done = loop_done, .arg = l}};
        snprintf(l->key, sizeof l->key, "k%u", i);
        ask(l);
    }
    assert_true(fake_until(&w->f, all_done, loops, 10 * S));    /* they have their sessions */
    uint64_t before = w->c->entries, begin = w->f.now;
    for (unsigned i = 0; i < LOOPS; i++) {
        loops[i].left = times;
        fake_later(&w->f, i % 2 * 150 * NS_PER_US, ask, &loops[i]);
    }
    assert_true(fake_until(&w->f, all_done, loops, 100 * S));
    uint64_t took = w->f.now - begin;
    *entries = w->c->entries - before;
    assert_replicas_equal(w);
    for (unsigned i = 0; i < LOOPS; i++) kv_client_free(loops[i].c);
    world_free(w);
    return took;
}

/* Two groups that take turns would need two entries for each round. */
static void groups_become_one(void **state)
{
    uint64_t entries;
    run_loops(200, 0, 200 * NS_PER_US, &entries);
    assert_in_range(entries, 200, 250);
}

/* Who works for long between its changes loses next to nothing by what others could gain. */
static void slow_clients_do_not_wait(void **state)
{
    uint64_t entries, took = run_loops(200, 10 * MS, 900 * NS_PER_US, &entries);
    assert_true(took < 200 * (10 * MS * (2 * LOOPS - 1) / LOOPS + (900 + 500) * NS_PER_US));
}

/* One that writes without pause beside one that seldom does: hardly ever is the second waited for. */
static void two_clients_hardly_wait(void **state)
{
    struct kv__group g = {0};
    unsigned waited = 0;
    for (uint64_t now = 0; now < 1000000; now += 1000) {
        kv__group_applied(&g, 2, 0, 500, now);
        waited += kv__group_wait(&g, 1, now + 10) && kv__group_wait(&g, 1, now + 500) == 0;
    }
    assert_in_range(waited, 5, 25);
}

/* Between distant members an entry takes long: the next does not wait for it. */
static void a_slow_entry_is_not_waited_for(void **state)
{
    struct world *w = world_new(4);
    struct kv_client *c[2] = {client(w, 5, false), client(w, 6, false)};
    struct sync s[2] = {0};
    for (unsigned i = 0; i < 2; i++) assert_int_equal(call(w, c[i], &s[i], op_put("k", "v")), 0);
    w->c->commit_delay = 50 * MS;
    uint64_t begin = w->f.now;
    start(c[0], &s[0], op_put("k", "v"));
    fake_run(&w->f, 1 * MS);
    start(c[1], &s[1], op_put("l", "v"));
    for (unsigned i = 0; i < 2; i++) assert_true(fake_until(&w->f, sync_is_done, &s[i], 1 * S));
    assert_true(w->f.now - begin < 50 * MS + KV_GROUP_BEHIND_NS + 1 * MS);
    for (unsigned i = 0; i < 2; i++) {
        kv_client_free(c[i]);
        buf_free(&s[i].data);
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waits_for_those_answered), cmocka_unit_test(one_client_never_waits),
        cmocka_unit_test(waits_in_vain_become_rare), cmocka_unit_test(groups_become_one),
        cmocka_unit_test(slow_clients_do_not_wait), cmocka_unit_test(two_clients_hardly_wait),
        cmocka_unit_test(a_slow_entry_is_not_waited_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
