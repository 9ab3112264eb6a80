/* Runs mount/kernel/link_count.c against a model of one kernel inode.
 *
 * One thread removes names, and others look up the source of link(2). Each can be starved between any two steps.
 * Another client adds names. The kernel discards a reply if the inode has changed since the request was sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mount/kernel/link_count.h"

enum { LINKERS = 2, STEPS = 100, SEEDS = 50000, NAMES_MAX = 8 };
enum rule { ADDS_ONE = 1, NOTES_NAMES = 2, CHECKS_REMOVAL = 4, CHECKS_LINK = 8, ALL_RULES = 15 };
enum fault { REFUSED_LINK = 1, MISSED_DELETION = 2 };
enum phase { IDLE, SENT, COMMITTED, REPLIED };

struct thread {
    enum phase phase;
    uint32_t name, version, count;
};

struct world {
    struct prng rng;
    unsigned rules, faults;
    uint32_t names, names_made; /* Each name is one bit. */
    uint32_t kernel_names, kernel_count, version;
    struct link_count mount;
    bool doubted;
    struct thread remover, linkers[LINKERS];
};

static uint32_t any_name(struct world *w, uint32_t names) { return names & 1U << prng_below(&w->rng, w->names_made); }

static uint32_t reply(struct world *w)
{
    uint32_t count = (uint32_t)__builtin_popcount(w->names);
    w->doubted |= link_count__seen(&w->mount, count, w->doubted);
    return w->rules & ADDS_ONE ? link_count__to_install(&w->mount, count) : count;
}

static void install(struct world *w, uint32_t count)
{
    w->kernel_count = count;
    w->version++;
}

static void run_check(struct world *w)
{
    install(w, reply(w));
    w->doubted = false;
}

static void step_remover(struct world *w, struct thread *t)
{
    switch (t->phase) {
    case IDLE:
        t->name = any_name(w, w->kernel_names & w->names);
        if (!t->name) return;
        link_count__end_removal(&w->mount);
        if (w->rules & CHECKS_REMOVAL && link_count__checks_removal(&w->mount, w->doubted)) run_check(w);
        link_count__begin_removal(&w->mount, (struct name_removal){.name = t->name}, w->doubted);
        break;
    case SENT:
        w->names &= ~t->name;
        break;
    case COMMITTED:
        link_count__removed(&w->mount);
        break;
    case REPLIED:
        install(w, w->kernel_count - (w->kernel_count > 0));
        if (!w->names && w->kernel_count) w->faults |= MISSED_DELETION;
    }
    t->phase = t->phase == REPLIED ? IDLE : t->phase + 1;
}

static void step_linker(struct world *w, struct thread *t)
{
    if (t->phase == IDLE) {
        *t = (struct thread){.phase = SENT, .name = any_name(w, w->names), .version = w->version};
    } else if (t->phase == SENT) {
        t->phase = w->names & t->name ? REPLIED : IDLE;
        if (t->phase == IDLE) return;
        if (w->rules & NOTES_NAMES) link_count__found(&w->mount, t->name);
        t->count = reply(w);
    } else {
        if (t->version == w->version) install(w, t->count);
        w->kernel_names |= t->name;
        if (w->rules & CHECKS_LINK && link_count__checks_link(&w->mount, w->doubted)) run_check(w);
        while (w->remover.phase != IDLE) step_remover(w, &w->remover); /* link(2) takes the inode lock. */
        if (w->names & t->name && !w->kernel_count) w->faults |= REFUSED_LINK;
        t->phase = IDLE;
    }
}

static void step(struct world *w)
{
    if (prng_chance(&w->rng, 5) && w->names && w->names_made < NAMES_MAX) w->names |= 1U << w->names_made++;
    if (prng_chance(&w->rng, 20) && w->remover.phase == IDLE) link_count__end_removal(&w->mount);
    if (prng_chance(&w->rng, 5) && w->doubted) run_check(w);
    if (prng_chance(&w->rng, 40))
        step_remover(w, &w->remover);
    else
        step_linker(w, &w->linkers[prng_below(&w->rng, LINKERS)]);
}

static unsigned faults_with(unsigned rules)
{
    unsigned faults = 0;
    for (uint32_t seed = 0; seed < SEEDS; seed++) {
        struct world w = {.rules = rules, .names_made = 1 + seed % 3};
        prng_seed(&w.rng, seed);
        w.names = w.kernel_names = (1U << w.names_made) - 1;
        run_check(&w);
        for (unsigned i = 0; i < STEPS && (w.names || w.remover.phase != IDLE); i++) step(&w);
        faults |= w.faults;
    }
    return faults;
}

static void test_the_count_is_zero_only_without_names(void **state) { assert_int_equal(faults_with(ALL_RULES), 0); }

static void test_each_rule_is_needed(void **state)
{
    assert_true(faults_with(ALL_RULES & ~ADDS_ONE) & REFUSED_LINK);
    assert_true(faults_with(ALL_RULES & ~NOTES_NAMES) & REFUSED_LINK);
    assert_true(faults_with(ALL_RULES & ~CHECKS_LINK) & REFUSED_LINK);
    assert_true(faults_with(ALL_RULES & ~CHECKS_REMOVAL) & MISSED_DELETION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_count_is_zero_only_without_names),
                                       cmocka_unit_test(test_each_rule_is_needed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
