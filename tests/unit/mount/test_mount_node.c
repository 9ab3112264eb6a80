/* The bookkeeping of what the kernel knows, against a model of the kernel: its pages, mtime and size of one file, with
 * replies that it ignores, random changes elsewhere and times that are set back. After each read the pages must be
 * current. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "mount/state.h"

static struct fs_attr attr_of(uint64_t ino, int64_t mtime, uint64_t size, uint64_t version)
{
    return (struct fs_attr){.ino = ino, .mode = S_IFREG | 0644, .mtime = mtime, .size = size, .version = version};
}

static void begin(struct mount *m)
{
    *m = (struct mount){0};
    mount__nodes_init(&m->nodes, 0);
}

static void open_node(struct mount *m, uint64_t ino)
{
    struct node *n = mount__node_get(m, ino);
    n->opens++;
    mount__node_settle(m, n);
}

static void test_table(void **state)
{
    struct mount m;
    begin(&m);
    for (uint64_t i = 1; i <= 40000; i++) mount__node_get(&m, i)->pages.version = i;
    assert_int_equal(m.nodes.count, 16384);      /* the oldest that nobody has open are dropped */
    assert_null(mount__node_find(&m, 1));
    assert_int_equal(mount__node_find(&m, 40000)->pages.version, 40000);
    open_node(&m, 30000);
    open_node(&m, 1);
    for (uint64_t i = 50000; i <= 90000; i++) mount__node_get(&m, i);
    assert_int_equal(mount__node_find(&m, 30000)->pages.version, 30000);
    assert_non_null(mount__node_find(&m, 1));
    mount__node_forget(&m, 1, 1);                /* open: stays */
    assert_non_null(mount__node_find(&m, 1));
    mount__node_forget(&m, 90000, 1);
    assert_null(mount__node_find(&m, 90000));
    mount__node_forget(&m, 12345678, 1);
    mount__nodes_free(&m.nodes);
}

static void test_names_end_with_the_last_reference(void **state)
{
    struct mount m;
    struct buf key = {0};
    begin(&m);
    mount__node_get(&m, 7)->lookups = 3;
    mount__dentry_key(&key, 1, "name");
    assert_int_equal(mount__dentry_set(&m.nodes.dentries, buf_slice(&key), 6), 0);
    assert_int_equal(mount__dentry_set(&m.nodes.dentries, buf_slice(&key), 7), 6);
    mount__node_forget(&m, 7, 2);
    assert_int_equal(omap_count(m.nodes.dentries.by_inode), 1);
    mount__node_forget(&m, 7, 1);
    assert_null(mount__node_find(&m, 7));
    assert_int_equal(omap_count(m.nodes.dentries.by_inode) + omap_count(m.nodes.dentries.by_name), 0);
    buf_free(&key);
    mount__nodes_free(&m.nodes);
}

/* ---- the model ---- */

enum tell { TELL_ENTRY, TELL_GETATTR, TELL_SETATTR };

struct kernel {
    int64_t mtime;
    uint64_t size, pages;            /* pages: the version they are of at the oldest; 0: there are none */
};

static void kernel_told(struct kernel *k, const struct fs_attr *a, enum tell how)
{
    if (k->size != a->size || (how != TELL_SETATTR && k->mtime != a->mtime)) k->pages = 0;
    k->mtime = a->mtime;
    k->size = a->size;
}

/* Somebody else changes the file. Sizes and times come from few values, so that they repeat. */
static void change(struct prng *r, struct fs_attr *a, int64_t *clock)
{
    int64_t old = a->mtime;
    if (prng_chance(r, 70)) {
        a->version++;
        a->mtime = ++*clock;
        if (prng_chance(r, 30)) a->size = 1 + prng_below(r, 3);
        if (prng_chance(r, 40)) a->mtime = old;                          /* with the time set back */
    } else if (prng_chance(r, 50)) {
        a->mtime = (int64_t)prng_between(r, 1, (uint64_t)*clock);        /* touch */
    }
}

/* This mount truncates, or writes beyond the end: the kernel takes the new size at once, and no attributes. Then, perhaps,
 * somebody else writes the file anew and sets the time back. */
static void resize(struct prng *r, struct pages *p, struct kernel *k, struct fs_attr *a, int64_t *clock)
{
    bool grows = prng_chance(r, 50);
    uint64_t size = grows ? a->size + 1 + prng_below(r, 2) : 0;
    a->version++;
    a->mtime = ++*clock;
    a->size = size;
    if (grows) {
        pages__grown(p, size);
        k->size = max_u64(k->size, size);
    } else {
        k->pages = 0;
        pages__cut(p, 0);
        k->size = 0;
    }
    if (prng_chance(r, 50)) return;
    a->version++;
    a->mtime = k->mtime;
    a->size = 1 + prng_below(r, 3);
}

/* Returns false for a reply that reduces the size. The mount depends on the kernel to apply such a reply. */
static bool reply(struct pages *p, struct kernel *k, const struct fs_attr *a, enum tell how, bool ignored)
{
    struct refresh plan = how == TELL_GETATTR ? pages__plan(p, a, true) : (struct refresh){0};
    bool shrinks = a->size < p->size;
    pages__reported(p, a);
    if (plan.drop) {
        k->pages = 0;
        pages__dropped(p, p->fills, a->version);
    }
    if (plan.raise) {
        ignored |= k->size < a->size;
        k->size = max_u64(k->size, a->size);
        pages__grown(p, a->size);
    }
    if (!ignored && !plan.drop) kernel_told(k, a, how);
    return !shrinks;
}

static void run_model(uint64_t seed, bool ignores)
{
    struct pages p = {0};
    struct prng r;
    struct kernel k = {0};
    int64_t clock = 100;
    struct fs_attr a = attr_of(9, 100, 2, 1);
    prng_seed(&r, seed);
    reply(&p, &k, &a, TELL_ENTRY, false);
    for (int i = 0; i < 2000; i++) {
        if (prng_chance(&r, 60)) change(&r, &a, &clock);
        if (prng_chance(&r, 10)) resize(&r, &p, &k, &a, &clock);
        enum tell how = prng_chance(&r, 50) ? TELL_GETATTR : prng_chance(&r, 50) ? TELL_ENTRY : TELL_SETATTR;
        bool ignored = ignores && how != TELL_SETATTR && prng_chance(&r, 10);
        bool repaired = reply(&p, &k, &a, how, ignored);
        if (how != TELL_GETATTR) continue;
        if (!ignores) assert_int_equal(k.size, a.size);
        if (repaired) assert_true(k.size >= a.size);
        if (k.pages && (repaired || !ignores)) assert_int_equal(k.pages, a.version);
        if (k.pages) continue;
        k.pages = a.version;
        p.fills++;
    }
}

static void test_pages_are_current_at_each_read(void **state)
{
    for (uint64_t seed = 1; seed <= 300; seed++) run_model(seed, false);
}

static void test_ignored_replies_hide_only_truncation(void **state)
{
    for (uint64_t seed = 1; seed <= 300; seed++) run_model(seed, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_table),
        cmocka_unit_test(test_names_end_with_the_last_reference),
        cmocka_unit_test(test_pages_are_current_at_each_read),
        cmocka_unit_test(test_ignored_replies_hide_only_truncation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
