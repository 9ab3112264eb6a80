/* told.c - see told.h. */
#include "mount/quickstat/told.h"

struct record {
    struct told_caller caller;
    unsigned unproved; /* a bit for each query */
    uint64_t digests[ROOT_QUERIES];
    int64_t mtime;
    uint64_t proved_at;
    bool untrue, old_time;
    bool process_refused, session_refused;
};

static struct record *first_of(const struct told *t) { return (struct record *)t->records.p; }

static size_t count_of(const struct told *t) { return t->records.n / sizeof(struct record); }

static struct record *find(const struct told *t, uint64_t dir, pid_t process)
{
    for (size_t i = 0; i < count_of(t); i++)
        if (first_of(t)[i].caller.dir == dir && first_of(t)[i].caller.process == process) return &first_of(t)[i];
    return NULL;
}

static void drop(struct told *t, struct record *r)
{
    t->records.n -= sizeof *r;
    memmove(r, r + 1, t->records.n - (size_t)(r - first_of(t)) * sizeof *r);
}

struct told_reply told__reply_of(enum root_query query, const struct fs_attr *attr, struct slice data)
{
    if (query != ROOT_ATTR) return (struct told_reply){query, data.n ? hash64(0, data.p, data.n) : 0, 0};
    const uint32_t permissions[] = {attr->mode, attr->uid, attr->gid};
    return (struct told_reply){query, hash64(0, permissions, sizeof permissions), attr->mtime};
}

static void compare(struct record *r, struct told_reply reply)
{
    r->untrue |= r->digests[reply.query] != reply.digest;
    r->old_time |= reply.query == ROOT_ATTR && r->mtime != reply.mtime;
}

bool told__add(struct told *t, struct told_caller caller, struct told_reply quick)
{
    check(quick.query < ROOT_QUERIES && quick.query != ROOT_STATFS);
    struct record *r = find(t, caller.dir, caller.process);
    if (!r && count_of(t) == TOLD_MAX) drop(t, first_of(t));
    if (!r) {
        r = (struct record *)buf_extend(&t->records, sizeof *r);
        *r = (struct record){0};
    }
    bool is_first = !(r->unproved & QUERY_BIT(quick.query));
    if (!is_first) compare(r, quick); /* One of two different replies is untrue. */
    r->caller = caller;
    r->unproved |= QUERY_BIT(quick.query);
    r->digests[quick.query] = quick.digest;
    if (quick.query == ROOT_ATTR) r->mtime = quick.mtime;
    r->process_refused = r->session_refused = false;
    return is_first;
}

void told__withdraw(struct told *t, uint64_t dir, pid_t process)
{
    struct record *r = find(t, dir, process);
    if (r) r->unproved &= ~QUERY_BIT(ROOT_ATTR);
}

void told__prove(struct told *t, uint64_t dir, struct told_reply real, uint64_t now)
{
    for (size_t i = 0; i < count_of(t); i++) {
        struct record *r = &first_of(t)[i];
        if (r->caller.dir != dir || !(r->unproved & QUERY_BIT(real.query))) continue;
        compare(r, real);
        r->unproved &= ~QUERY_BIT(real.query);
        r->proved_at = now;
    }
    told__concerns(t, dir, now);
}

/* It also drops the records that can refuse nobody. */
bool told__concerns(struct told *t, uint64_t dir, uint64_t now)
{
    size_t kept = 0;
    bool found = false;
    for (size_t i = 0; i < count_of(t); i++) {
        const struct record *r = &first_of(t)[i];
        if (!r->unproved && (!(r->untrue || r->old_time) || now >= r->proved_at + TOLD_KEPT_NS)) continue;
        found |= r->caller.dir == dir;
        first_of(t)[kept++] = *r;
    }
    t->records.n = kept * sizeof(struct record);
    return found;
}

static bool applies_to(const struct record *r, struct told_caller caller, enum directory_use use)
{
    if (r->caller.dir != caller.dir) return false;
    if (r->caller.process == caller.process) return true;
    return use != USE_ENTRIES && r->caller.session == caller.session && !r->session_refused;
}

/* Programs may drop the fraction of a second. */
static bool restores_old_time(const struct record *r, const struct timespec *mtime)
{
    return r->old_time && mtime && mtime->tv_sec == r->mtime / (int64_t)NS_PER_S;
}

int told__judge(struct told *t, struct told_caller caller, enum directory_use use, const struct timespec *mtime,
                enum root_query *needed)
{
    int verdict = 0;
    for (size_t i = 0; i < count_of(t); i++) {
        const struct record *r = &first_of(t)[i];
        if (!r->unproved || !applies_to(r, caller, use)) continue;
        *needed = (enum root_query)__builtin_ctz(r->unproved);
        return 1;
    }
    for (size_t i = 0; i < count_of(t); i++) {
        struct record *r = &first_of(t)[i];
        if (!applies_to(r, caller, use) || !(r->untrue || restores_old_time(r, mtime))) continue;
        r->process_refused |= r->caller.process == caller.process;
        r->session_refused = true;
        verdict = -ECANCELED;
    }
    return verdict;
}

void told__correct(struct told *t, uint64_t dir, pid_t process)
{
    struct record *r = find(t, dir, process);
    if (r && r->process_refused) drop(t, r);
}
