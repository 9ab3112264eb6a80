/* Runs mount/kernel/permissions.c and pages.c against a model of one kernel inode, in the steps of order.h.
 *
 * Threads open, look up, read and touch the inode, and can be starved between any two steps. Another mount changes its
 * mode, owner and ACL, and appends to it. The mount crashes and is upgraded. A call must use permissions that were true
 * at some moment of the call, and a read must return all that was written before it, and no padding.
 *
 * Two limits of docs/LIMITS.md are left out: a reader finds its page and the size in one step, and no thread is starved
 * for a whole restart. A woken thread can appear to sleep, but not for a whole change of another mount. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mount/kernel/pages.h"
#include "mount/kernel/permissions.h"
#include "tests/explore/attributes_model.h"

enum { THREADS = 4, VALUES = 3, NO_ACL = VALUES, STEPS = 1000, FINAL_STEPS = 200, SEEDS = 20000, SAMPLED_SEEDS = 2000 };

/* Release 0.6.0 had none of these rules. */
enum rule { CHECKS = 1, RECEIPTS = 2, GROWTH = 4, ACL_REVIEW = 8, DISTRUST = 16, OWN_CHANGES = 32, ALL_RULES = 63 };
enum fault { OLD_PERMISSIONS = 1, OLD_ACL = 2, PADDING = 4, MISSING_BYTES = 8, HANG = 16 };
/* With ONE_CALLER, no two calls overlap. */
enum scene { BUSY_FILE, DIRECTORY, ONE_CALLER };
enum call { OPEN, LOOKUP, TOUCH, READ, INSPECT };
enum phase { IDLE, SENT, WAITS, DROPS, RAISES, AT_GATE, REPLIED, TRUNCATES, INVALIDATES, USES, ACL_SENT, ACL_REPLIED };

struct thread {
    enum phase phase;
    enum call call;
    bool starved, lent, early, checked;
    bool seems_asleep;                    /* although its reply has woken it */
    unsigned true_permissions, true_acls; /* bits: the values during the call */
    uint64_t size_at_start, sent_at, fills;
    struct fs_attr attr;
    struct refresh plan;
    unsigned acl;
};

static struct model {
    struct prng rng;
    enum scene scene;
    unsigned rules, faults;
    struct fs_attr truth;
    unsigned true_acl;
    bool leased;
    struct {
        struct fs_attr attr;
        bool valid;
        uint64_t updates;
        uint64_t page_end; /* where the padding starts; 0 without a page */
        unsigned acl;
        const struct thread *acl_reader, *locker;
    } kernel;
    struct permissions permissions;
    struct pages pages;
    struct fs_attr reported;
    int64_t checked_ctime;
    struct {
        bool wanted, started;
        int32_t installer;
        uint64_t kernel_size;
        struct fs_attr attr;
    } check;
    struct thread threads[THREADS], inspector;
} m;

static struct {
    uint64_t hits, discards, checks, repeated_checks, crashes, upgrades;
} seen;

static unsigned draw(unsigned bound) { return (unsigned)prng_below(&m.rng, bound); }
static int32_t id_of(const struct thread *t) { return (int32_t)(t - m.threads) + 1; }
static unsigned bit_of(const struct fs_attr *attr) { return 1U << (attr->mode * VALUES + attr->uid); }
static bool is_in_mount(const struct thread *t) { return t->phase >= WAITS && t->phase <= AT_GATE; }
static bool is_hidden(const struct thread *t) { return t->seems_asleep && t->phase == REPLIED; }
static bool is_installing(const struct thread *t) { return t->call == TOUCH && t->phase > WAITS && !is_hidden(t); }

/* ---- the kernel ---- */

static void forget_acl(void)
{
    m.kernel.acl = NO_ACL;
    m.kernel.acl_reader = NULL;
}

static void invalidate(void)
{
    m.kernel.updates++;
    m.kernel.valid = false;
    forget_acl();
}

static void send_request(struct thread *t)
{
    if (t->call != LOOKUP) forget_acl();
    t->sent_at = m.kernel.updates;
    t->phase = SENT;
}

static void begin_call(struct thread *t)
{
    *t = (struct thread){.phase = USES,
                         .call = draw(m.scene == DIRECTORY ? TOUCH : INSPECT),
                         .true_permissions = bit_of(&m.truth),
                         .true_acls = 1U << m.true_acl,
                         .size_at_start = m.truth.size};
    if (t->call == TOUCH && m.kernel.locker) t->call = OPEN;
    if (t->call == TOUCH) m.kernel.locker = t;
    if (t->call == TOUCH || t->call == LOOKUP || !m.kernel.valid) send_request(t);
    seen.hits += t->phase == USES;
}

static void end_call(struct thread *t)
{
    if (m.kernel.locker == t) m.kernel.locker = NULL;
    t->phase = IDLE;
}

static void install(struct thread *t)
{
    t->phase = USES;
    if (t->call != TOUCH && t->sent_at != m.kernel.updates) {
        seen.discards++;
        return;
    }
    if (t->attr.size != m.kernel.attr.size) t->phase = TRUNCATES;
    m.kernel.attr = t->attr;
    m.kernel.valid = t->lent;
    m.kernel.updates++;
}

static void read_page(const struct thread *t)
{
    if (!m.kernel.page_end) {
        m.kernel.page_end = m.truth.size;
        m.pages.fills++;
    }
    if (m.kernel.attr.size > m.kernel.page_end) m.faults |= PADDING;
    if (m.kernel.attr.size < t->size_at_start) m.faults |= MISSING_BYTES;
}

static void judge_acl(struct thread *t, unsigned acl)
{
    if (!(t->true_acls & 1U << acl)) m.faults |= OLD_ACL;
    end_call(t);
}

static void use_inode(struct thread *t)
{
    if (t->call == READ) read_page(t);
    if (t->call != OPEN) return end_call(t);
    if (!(t->true_permissions & bit_of(&m.kernel.attr))) m.faults |= OLD_PERMISSIONS;
    if (m.kernel.acl != NO_ACL) return judge_acl(t, m.kernel.acl);
    if (!m.kernel.acl_reader) m.kernel.acl_reader = t;
    t->phase = ACL_SENT;
}

static void run_caller(struct thread *t)
{
    enum phase phase = t->phase;
    if (phase == IDLE) begin_call(t);
    if (phase == REPLIED) install(t);
    if (phase == TRUNCATES) m.kernel.page_end = min_u64(m.kernel.page_end, t->attr.size);
    if (phase == INVALIDATES) m.kernel.page_end = 0;
    if (phase == TRUNCATES || phase == INVALIDATES) t->phase++;
    if (phase == USES) use_inode(t);
    if (phase == ACL_REPLIED && m.kernel.acl_reader == t) m.kernel.acl = t->acl;
    if (phase == ACL_REPLIED) judge_acl(t, t->acl);
}

/* ---- the mount ---- */

static bool shows_padding(const struct thread *t) { return m.rules & GROWTH && pages__would_grow(&m.pages, &t->attr); }

static bool observe(const struct thread *t)
{
    int32_t installer = m.permissions.installer;
    permissions__seen(&m.permissions, &t->attr);
    if (t->attr.size < m.pages.size) permissions__doubt(&m.permissions);
    if (installer && !(m.rules & RECEIPTS && is_installing(&m.threads[installer - 1])))
        permissions__receipt(&m.permissions, installer);
    return !(m.rules & CHECKS) || (permissions__are_certain(&m.permissions) && !m.check.wanted);
}

static void record(const struct thread *t)
{
    m.reported = t->attr;
    pages__reported(&m.pages, &t->attr);
}

static void await_check(struct thread *t)
{
    m.check.wanted = true;
    t->early = !m.check.started;
    t->phase = WAITS;
}

static void refresh(struct thread *t, struct refresh plan)
{
    record(t);
    t->plan = plan;
    t->fills = m.pages.fills;
    t->phase = plan.drop || plan.raise ? DROPS : REPLIED;
}

static void answer_getattr(struct thread *t)
{
    bool at_once = t->phase == SENT;
    if (!t->checked && !observe(t)) return await_check(t);
    bool changed = t->attr.ctime != m.checked_ctime;
    m.checked_ctime = t->attr.ctime;
    if (m.rules & ACL_REVIEW && permissions__review_acl(&m.permissions, changed, true)) invalidate();
    refresh(t, (m.rules & GROWTH ? pages__plan_for_readers : pages__plan)(&m.pages, &t->attr, t->call == READ));
    if (t->phase == REPLIED && m.scene == DIRECTORY && draw(2)) t->phase = AT_GATE;
    t->lent = at_once && t->phase == REPLIED && !m.permissions.old_acl && m.pages.size_min >= t->attr.size && draw(2);
    m.leased |= t->lent;
}

static void answer_setattr(struct thread *t)
{
    if (t->phase == SENT && m.check.wanted) return await_check(t);
    permissions__catch_up(&t->attr, &m.reported);
    bool ends_doubt =
        !(m.rules & OWN_CHANGES) || permissions__setattr_ends_doubt(&m.permissions, &t->attr, FS_SET_MTIME);
    observe(t);
    permissions__forced(&m.permissions, id_of(t), ends_doubt);
    refresh(t, shows_padding(t) ? pages__plan_for_readers(&m.pages, &t->attr, false) : (struct refresh){0});
    t->seems_asleep = t->phase == REPLIED && t->attr.ctime == m.truth.ctime && prng_chance(&m.rng, 20);
}

/* As in a listing, the reply cannot wait. */
static void answer_lookup(struct thread *t)
{
    observe(t);
    if (shows_padding(t))
        invalidate();
    else
        record(t);
    t->phase = REPLIED;
}

static void answer_inspector(struct thread *t)
{
    m.check.attr = m.reported = t->attr;
    permissions__seen(&m.permissions, &t->attr);
    if (m.rules & GROWTH) t->attr.size = pages__safe_size(&m.pages, &t->attr, m.check.kernel_size);
    pages__reported(&m.pages, &t->attr);
    t->phase = REPLIED;
}

static void (*const answers[])(struct thread *t) = {[OPEN] = answer_getattr,
                                                    [LOOKUP] = answer_lookup,
                                                    [TOUCH] = answer_setattr,
                                                    [READ] = answer_getattr,
                                                    [INSPECT] = answer_inspector};

static void run_notifier(struct thread *t)
{
    if (t->phase == DROPS) {
        if (t->plan.drop) invalidate();
        if (t->plan.drop) m.kernel.page_end = 0;
        t->phase = RAISES;
        return;
    }
    if (t->plan.raise && t->attr.size > m.kernel.attr.size) {
        m.kernel.attr.size = t->attr.size;
        m.kernel.updates++;
    }
    if (t->plan.drop) pages__dropped(&m.pages, t->fills, t->attr.version);
    if (t->plan.raise) pages__grown(&m.pages, t->attr.size);
    t->phase = REPLIED;
}

static void step(struct thread *t)
{
    if (t->phase == SENT) {
        t->attr = m.truth;
        answers[t->call](t);
    } else if (t->phase == DROPS || t->phase == RAISES) {
        run_notifier(t);
    } else if (t->phase == AT_GATE || t->phase == ACL_SENT) {
        t->acl = m.true_acl;
        t->phase++;
    } else if (!t->starved) {
        run_caller(t);
    }
}

static void start_check(void)
{
    for (const struct thread *t = m.threads; t < m.threads + THREADS; t++)
        if (t->phase == DROPS || t->phase == RAISES) return;
    m.check.started = true;
    m.check.installer = permissions__begin_check(&m.permissions);
    m.inspector = (struct thread){.call = INSPECT};
}

static void release(bool early)
{
    for (struct thread *t = m.threads; t < m.threads + THREADS; t++) {
        if (t->phase != WAITS || t->early != early) continue;
        t->checked = early && t->call != TOUCH;
        if (t->checked) t->attr = m.check.attr;
        if (!t->checked) permissions__catch_up(&t->attr, &m.reported);
        answers[t->call](t);
    }
}

static void end_check(void)
{
    seen.checks++;
    permissions__confirm(&m.permissions);
    m.check.wanted = m.check.started = false;
    release(true);
    release(false);
}

static void run_inspector(void)
{
    struct thread *t = &m.inspector;
    if (!m.check.wanted) return;
    if (!m.check.started) return start_check();
    if (m.check.installer && is_installing(&m.threads[m.check.installer - 1])) return;
    m.check.installer = 0;
    if (t->phase != IDLE && t->phase != USES) return step(t);
    if (t->phase == USES && bit_of(&t->attr) == bit_of(&m.kernel.attr) && t->attr.size == m.kernel.attr.size)
        return end_check();
    seen.repeated_checks += t->phase == USES;
    m.check.kernel_size = m.kernel.attr.size;
    send_request(t);
}

/* ---- the schedule ---- */

static void end_lease(void)
{
    if (m.leased) invalidate();
    m.leased = false;
}

static void change_elsewhere(void)
{
    enum { CHMOD, CHOWN, SETFACL, APPEND } change = draw(m.scene == DIRECTORY ? APPEND : APPEND + 1);
    if (m.scene == ONE_CALLER && m.threads[0].phase != IDLE) return;
    if (m.kernel.locker && is_hidden(m.kernel.locker)) return;
    end_lease();
    if (change == CHMOD) m.truth.mode = draw(VALUES);
    if (change == CHOWN) m.truth.uid = draw(VALUES);
    if (change == SETFACL) m.true_acl = draw(VALUES);
    if (change == APPEND) m.truth.version = ++m.truth.size;
    m.truth.ctime++;
    for (struct thread *t = m.threads; t < m.threads + THREADS; t++) {
        t->true_permissions |= bit_of(&m.truth);
        t->true_acls |= 1U << m.true_acl;
    }
}

/* An idle mount is upgraded and passes on what it knows about pages. A busy one crashes. */
static void restart(void)
{
    bool crashes = m.check.wanted;
    for (struct thread *t = m.threads; t < m.threads + THREADS; t++) {
        crashes |= is_in_mount(t);
        if (is_in_mount(t)) end_call(t);
        while (t->phase >= REPLIED && t->phase <= USES) run_caller(t);
    }
    end_lease();
    m.check.wanted = m.check.started = false;
    m.permissions = (struct permissions){0};
    if (m.rules & DISTRUST) permissions__doubt(&m.permissions);
    if (crashes) m.pages = (struct pages){.fills = m.scene != DIRECTORY, .known = true};
    m.checked_ctime = 0;
    seen.crashes += crashes;
    seen.upgrades += !crashes;
}

static void step_any_thread(void) { step(&m.threads[m.scene == ONE_CALLER ? 0 : draw(THREADS)]); }
static void starve_or_resume(void) { m.threads[draw(THREADS)].starved = prng_chance(&m.rng, 35); }
static void time_out(void) { m.kernel.valid = false; }
static void end_local_write(void) { m.kernel.updates += m.scene == BUSY_FILE; }

static const struct {
    void (*happen)(void);
    unsigned per_mille;
} events[] = {
    {step_any_thread, 680}, {run_inspector, 200}, {change_elsewhere, 50}, {starve_or_resume, 40}, {end_local_write, 18},
    {time_out, 10},         {restart, 2}};

static void require_calls_to_end(void)
{
    for (unsigned i = 0; i < FINAL_STEPS * THREADS; i++) {
        struct thread *t = &m.threads[i % THREADS];
        t->starved = false;
        if (t->phase != IDLE) step(t);
        run_inspector();
    }
    for (const struct thread *t = m.threads; t < m.threads + THREADS; t++)
        if (t->phase != IDLE) m.faults |= HANG;
}

static void start(uint64_t seed, enum scene scene, unsigned rules)
{
    const struct fs_attr first = {.ino = 2, .size = scene != DIRECTORY, .version = 1, .ctime = 1};
    m = (struct model){.scene = scene, .rules = rules, .truth = first, .kernel = {.attr = first, .acl = NO_ACL}};
    prng_seed(&m.rng, seed);
    permissions__seen(&m.permissions, &first);
    pages__reported(&m.pages, &first);
}

/* Returns the faults that have happened. */
static unsigned run(uint64_t seed, enum scene scene, unsigned rules)
{
    start(seed, scene, rules);
    for (unsigned steps = 0; steps < STEPS; steps++) {
        size_t i = 0;
        for (unsigned left = draw(1000); left >= events[i].per_mille; i++) left -= events[i].per_mille;
        events[i].happen();
    }
    require_calls_to_end();
    return m.faults;
}

void calls_use_current_attributes(void **state)
{
    for (uint64_t seed = getenv("QFS_SLOW") ? SAMPLED_SEEDS : SEEDS; seed; seed--)
        for (enum scene scene = BUSY_FILE; scene <= ONE_CALLER; scene++)
            if (run(seed, scene, ALL_RULES))
                fail_msg("seed %llu of scene %d has the faults %#x", (unsigned long long)seed, scene, m.faults);
    assert_true(seen.hits && seen.discards && seen.checks && seen.repeated_checks && seen.crashes && seen.upgrades);
}

static void call_after_chown(struct thread *t, enum call call, uint32_t uid)
{
    m.truth.uid = uid;
    m.truth.ctime++;
    *t = (struct thread){.call = call};
    send_request(t);
    step(t);
    assert_int_equal(t->phase, WAITS);
}

void waiters_do_not_undo_a_check(void **state)
{
    struct thread *toucher = &m.threads[1];
    start(1, BUSY_FILE, ALL_RULES);
    m.check.wanted = true;
    start_check();
    call_after_chown(&m.threads[0], OPEN, 0);
    call_after_chown(toucher, TOUCH, 1);
    call_after_chown(&m.threads[2], OPEN, 0);
    while (toucher->phase == WAITS) run_inspector();
    while (toucher->phase != IDLE) step(toucher);
    assert_int_equal(m.kernel.attr.uid, 0);
}

static bool finds(enum fault fault, enum scene scene, unsigned omitted)
{
    for (uint64_t seed = SEEDS; seed; seed--)
        if (run(seed, scene, ALL_RULES & ~omitted) & fault) return true;
    return false;
}

void each_rule_for_attributes_is_needed(void **state)
{
    assert_true(finds(OLD_PERMISSIONS, ONE_CALLER, ALL_RULES)); /* Dropping the pages voids the reply. */
    assert_true(finds(OLD_PERMISSIONS, DIRECTORY, ALL_RULES));  /* An earlier reply overtakes it. */
    assert_true(finds(PADDING, BUSY_FILE, ALL_RULES));          /* A lookup enlarges the file. */
    assert_true(finds(OLD_PERMISSIONS, BUSY_FILE, CHECKS));
    assert_true(finds(OLD_PERMISSIONS, BUSY_FILE, RECEIPTS));
    assert_true(finds(OLD_PERMISSIONS, BUSY_FILE, DISTRUST));
    assert_true(finds(OLD_PERMISSIONS, BUSY_FILE, OWN_CHANGES));
    assert_true(finds(PADDING, BUSY_FILE, GROWTH));
    assert_true(finds(OLD_ACL, DIRECTORY, ACL_REVIEW));
}
