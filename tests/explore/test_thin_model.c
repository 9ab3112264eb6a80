/* Visits every state of a small model of thin entries, and checks the invariant of docs/dev/STORAGE.md in each.
 *
 * Three voters hold elections, replicate, restart, write and install checkpoints, and fetch data. One disk can be lost
 * and one voter removed. Each step is atomic and durable, except that a restart can forget the commit index. Deposed
 * leaders keep acting, and any entry can be sent again. The policy is left open: any committed entry may go thin. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/base.h"
#include "base/omap.h"

enum { NODES = 3, ENTRIES = 2, TERMS = 3 };

/* Each fault leaves out one rule. */
enum fault { NO_FAULT, THIN_EARLY, COMMIT_FORGOTTEN, THIN_REPLACES, THIN_UNFENCES, THIN_RELIEVES, INSTALL_DISCARDS };

struct entry {
    uint8_t term;
    bool thin, has_bytes;
};

struct member {
    struct entry log[ENTRIES + 1]; /* from index 1 */
    uint8_t term, last, commit, checkpoint;
    bool leads, fenced, removed;
};

struct state {
    struct member members[NODES];
    uint8_t committed[ENTRIES + 1]; /* the terms of the acknowledged entries */
    bool disk_lost, shrunk;
};

static enum fault fault;

static bool votes(const struct member *m) { return !m->fenced && !m->removed; }

static bool is_filled(const struct member *m)
{
    for (unsigned i = 1; i <= m->last; i++)
        if (!m->log[i].has_bytes) return false;
    return true;
}

static void truncate_after(struct member *m, unsigned index)
{
    while (m->last > index) m->log[m->last--] = (struct entry){0};
}

static bool follow(const struct member *leader, struct member *m)
{
    if (!leader->leads || m->term > leader->term) return false;
    m->term = leader->term;
    m->leads = false;
    return true;
}

/* This stands for the committed no-op that precedes a membership change or the end of a fence. */
static bool is_current(const struct state *s, const struct member *leader, const struct member *m)
{
    for (const struct member *other = s->members; other < s->members + NODES; other++)
        if (other->term > leader->term) return false;
    return leader->leads && m->term == leader->term && m->last == leader->last && m->commit == leader->last;
}

/* ---- steps: each returns false if it is not possible ---- */

struct step {
    struct state *state;
    struct member *a, *b, *c;
    uint8_t index;
};

static bool elect(struct step s)
{
    unsigned own = s.a->log[s.a->last].term, other = s.b->log[s.b->last].term;
    s.a->term = s.b->term = (uint8_t)(max_u64(s.a->term, s.b->term) + 1);
    s.a->leads = true;
    s.b->leads = false;
    return votes(s.a) && votes(s.b) && s.a->term <= TERMS && (own == other ? s.a->last >= s.b->last : own > other);
}

static bool propose(struct step s)
{
    s.a->log[s.index] = (struct entry){.term = s.a->term, .has_bytes = true};
    return s.a->leads && ++s.a->last == s.index;
}

static bool send_entry(struct step s, bool thin)
{
    const struct entry sent = {.term = s.a->log[s.index].term, .thin = thin, .has_bytes = !thin};
    if (s.index <= s.a->checkpoint || !sent.term || s.a->log[s.index - 1].term != s.b->log[s.index - 1].term)
        return false;
    if (s.b->log[s.index].term != sent.term) {
        truncate_after(s.b, s.index - 1u);
        s.b->log[++s.b->last] = sent;
    }
    if (fault == THIN_REPLACES) s.b->log[s.index] = sent;
    s.b->commit = (uint8_t)max_u64(s.b->commit, min_u64(s.a->commit, s.index));
    return follow(s.a, s.b);
}

static bool send_full(struct step s) { return !s.a->log[s.index].thin && send_entry(s, false); }

static bool send_thin(struct step s) { return (s.index <= s.a->commit || fault == THIN_EARLY) && send_entry(s, true); }

static bool commit(struct step s)
{
    if (!s.a->leads || !votes(s.b) || s.b->term != s.a->term || s.index <= s.a->commit) return false;
    s.a->commit = s.index;
    for (unsigned i = 1; i <= s.index; i++)
        if (!s.state->committed[i]) s.state->committed[i] = s.a->log[i].term;
    return s.a->log[s.index].term == s.a->term && s.b->log[s.index].term == s.a->term;
}

/* The node forgets that the entries from `index` on are committed, unless its disk proves it. */
static bool restart(struct step s)
{
    s.a->leads = false;
    while (s.a->commit >= s.index && s.a->commit > s.a->checkpoint &&
           (!s.a->log[s.a->commit].thin || fault == COMMIT_FORGOTTEN))
        s.a->commit--;
    return true;
}

static bool write_checkpoint(struct step s)
{
    s.a->checkpoint = s.a->commit;
    for (unsigned i = 1; i <= s.a->checkpoint; i++) s.a->log[i].thin = false;
    return true;
}

static bool install(struct step s)
{
    uint8_t end = s.a->checkpoint, kept = s.b->commit;
    if (end <= kept || s.b->log[end].term == s.a->log[end].term) return false;
    while (fault != INSTALL_DISCARDS && s.b->log[kept + 1].term == s.a->log[kept + 1].term) kept++;
    truncate_after(s.b, kept);
    for (unsigned i = kept + 1u; i <= end; i++) s.b->log[i].term = s.a->log[i].term;
    s.b->last = s.b->commit = end;
    return follow(s.a, s.b) && write_checkpoint((struct step){.a = s.b});
}

static bool fetch(struct step s)
{
    s.a->log[s.index].has_bytes = true;
    return s.index <= s.a->commit && s.index <= s.b->commit && s.b->log[s.index].has_bytes;
}

static bool lose_disk(struct step s)
{
    if (s.state->disk_lost) return false;
    *s.a = (struct member){.fenced = true};
    s.state->disk_lost = true;
    return true;
}

static bool unfence(struct step s)
{
    s.b->fenced = false;
    return is_current(s.state, s.a, s.b) && (is_filled(s.b) || fault == THIN_UNFENCES);
}

static bool remove_third(struct step s)
{
    if (s.state->shrunk || !votes(s.b) || !is_current(s.state, s.a, s.b)) return false;
    *s.c = (struct member){.removed = true};
    s.state->shrunk = true;
    return (is_filled(s.a) && is_filled(s.b)) || fault == THIN_RELIEVES;
}

static bool (*const steps[])(struct step) = {elect,   propose, send_full, send_thin, commit,       restart,
                                             install, fetch,   lose_disk, unfence,   remove_third, write_checkpoint};

/* ---- the invariant ---- */

static const char *violation_at(const struct state *s, unsigned index)
{
    unsigned copies = 0;
    for (const struct member *m = s->members; m < s->members + NODES; m++) {
        const struct entry *e = &m->log[index];
        if (index <= m->commit && e->term != s->committed[index]) return "the committed entries differ";
        if (e->thin && index > m->commit && fault != THIN_EARLY) return "a thin entry is not known to be committed";
        copies += m->fenced || (e->term == s->committed[index] && e->has_bytes);
    }
    return s->committed[index] && copies <= NODES / 2 ? "an acknowledged byte is not on a majority" : NULL;
}

/* ---- the search ---- */

struct search {
    struct omap *seen;
    struct buf queue;
    const char *violation;
};

static int compare_members(const void *a, const void *b) { return memcmp(a, b, sizeof(struct member)); }

/* The members are interchangeable, so their order does not distinguish states. */
static void visit(struct search *search, struct state s)
{
    qsort(s.members, NODES, sizeof *s.members, compare_members);
    if (omap_get(search->seen, slice_of(&s, sizeof s), &(struct slice){0})) return;
    omap_put(search->seen, slice_of(&s, sizeof s), slice_str(""));
    buf_append(&search->queue, &s, sizeof s);
    for (unsigned index = 1; index <= ENTRIES && !search->violation; index++)
        search->violation = violation_at(&s, index);
}

static void try_steps(struct search *search, struct state from, unsigned a, unsigned b)
{
    if (a == b || from.members[a].removed || from.members[b].removed) return;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        for (unsigned index = 1; index <= ENTRIES; index++) {
            struct state s = from;
            struct step step = {&s, &s.members[a], &s.members[b], &s.members[NODES - a - b], (uint8_t)index};
            if (steps[i](step) && memcmp(&s, &from, sizeof s) != 0) visit(search, s);
        }
    }
}

static const char *explore(enum fault with)
{
    struct search search = {.seen = omap_new()};
    size_t visited = 0;
    fault = with;
    visit(&search, (struct state){0});
    for (; visited < search.queue.n / sizeof(struct state) && !search.violation; visited++)
        for (unsigned pair = 0; pair < NODES * NODES; pair++)
            try_steps(&search, ((const struct state *)search.queue.p)[visited], pair / NODES, pair % NODES);
    print_message("fault %d: %zu states\n", fault, visited);
    omap_free(search.seen);
    buf_free(&search.queue);
    return search.violation ? search.violation : "none";
}

static void the_rules_keep_the_invariant(void **state) { assert_string_equal(explore(NO_FAULT), "none"); }

static void each_rule_is_needed(void **state)
{
    static const enum fault lose_data[] = {THIN_EARLY, THIN_REPLACES, THIN_UNFENCES, THIN_RELIEVES, INSTALL_DISCARDS};
    for (size_t i = 0; i < sizeof lose_data / sizeof *lose_data; i++)
        assert_string_equal(explore(lose_data[i]), "an acknowledged byte is not on a majority");
    assert_string_equal(explore(COMMIT_FORGOTTEN), "a thin entry is not known to be committed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_rules_keep_the_invariant),
                                       cmocka_unit_test(each_rule_is_needed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
