/* told.c - see told.h. */
#include "mount/quickstat/told.h"

#include <sys/stat.h>

#define PERMISSIONS (FS_SET_MODE | FS_SET_UID | FS_SET_GID)
#define MAGIC       UINT64_C(0x313030444c4f5451) /* "QTOLD001"; a new layout of the records needs another */

struct record {
    struct told_caller caller;
    unsigned unproved; /* a bit for each query */
    uint64_t digests[ROOT_QUERIES];
    struct new_attributes values;
    uint32_t old; /* the mask of the values that have proved untrue */
    uint64_t proved_at;
    bool untrue;
    bool process_refused, session_refused;
    bool stranger_refused, copy_refused; /* from another session, and to another inode */
};

_Static_assert(sizeof(struct record) == 120, "a new layout needs a new MAGIC");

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
    if (query != ROOT_ATTR) return (struct told_reply){query, data.n ? hash64(0, data.p, data.n) : 0, {0}};
    const uint32_t permissions[] = {attr->mode, attr->uid, attr->gid};
    const struct new_attributes values = {PERMISSIONS | FS_SET_MTIME, attr->mode & ACCESSPERMS, attr->uid, attr->gid,
                                          attr->mtime / (int64_t)NS_PER_S};
    return (struct told_reply){query, hash64(0, permissions, sizeof permissions), values};
}

/* Returns the mask of the values that both have and that are equal. `b` may be NULL. */
static uint32_t equal_values(const struct new_attributes *a, const struct new_attributes *b)
{
    uint32_t equal = 0;
    if (!b) return 0;
    if (a->mode == b->mode) equal |= FS_SET_MODE;
    if (a->uid == b->uid) equal |= FS_SET_UID;
    if (a->gid == b->gid) equal |= FS_SET_GID;
    if (a->seconds == b->seconds) equal |= FS_SET_MTIME;
    return equal & a->mask & b->mask;
}

static uint32_t old_values(const struct record *r, const struct new_attributes *sets)
{
    return r->old & equal_values(&r->values, sets);
}

static void compare(struct record *r, struct told_reply reply)
{
    r->untrue |= r->digests[reply.query] != reply.digest;
    r->old |= reply.values.mask & ~equal_values(&r->values, &reply.values);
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
    if (quick.query == ROOT_ATTR) r->values = quick.values;
    r->process_refused = r->session_refused = r->stranger_refused = r->copy_refused = false;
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
        if (!r->unproved && (!(r->untrue || r->old) || now >= r->proved_at + TOLD_KEPT_NS)) continue;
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

bool told__has_old_permissions(const struct told *t, const struct new_attributes *sets)
{
    for (size_t i = 0; sets && i < count_of(t); i++)
        if (old_values(&first_of(t)[i], sets) & PERMISSIONS) return true;
    return false;
}

/* Returns the flag that limits the refusals of a change which sets the record's permissions, or NULL if there are none.
 */
static bool *refusal_of_value(struct record *r, struct told_caller caller)
{
    bool is_related = r->caller.process == caller.process || r->caller.session == caller.session;
    if (r->caller.dir == caller.dir) return is_related ? NULL : &r->stranger_refused;
    return is_related ? &r->copy_refused : NULL;
}

/* The way to another inode leads through the directory, which has then proved the attributes. */
static unsigned proofs_needed(const struct record *r, struct told_caller caller, enum directory_use use,
                              const struct new_attributes *sets)
{
    if (applies_to(r, caller, use)) return r->unproved;
    bool repeats = r->caller.dir == caller.dir && equal_values(&r->values, sets) & PERMISSIONS;
    return repeats ? r->unproved & QUERY_BIT(ROOT_ATTR) : 0;
}

int told__judge(struct told *t, struct told_caller caller, enum directory_use use, const struct new_attributes *sets,
                enum root_query *needed)
{
    int verdict = 0;
    for (size_t i = 0; i < count_of(t); i++) {
        unsigned queries = proofs_needed(&first_of(t)[i], caller, use, sets);
        if (!queries) continue;
        *needed = (enum root_query)__builtin_ctz(queries);
        return 1;
    }
    for (size_t i = 0; i < count_of(t); i++) {
        struct record *r = &first_of(t)[i];
        bool *refused = refusal_of_value(r, caller);
        if (applies_to(r, caller, use) && (r->untrue || old_values(r, sets))) {
            r->process_refused |= r->caller.process == caller.process;
            r->session_refused = true;
            verdict = -ECANCELED;
        } else if (refused && !*refused && old_values(r, sets) & PERMISSIONS) {
            *refused = true;
            verdict = -ECANCELED;
        }
    }
    return verdict;
}

void told__correct(struct told *t, uint64_t dir, pid_t process)
{
    struct record *r = find(t, dir, process);
    if (r && r->process_refused) drop(t, r);
}

void told__encode(const struct told *t, size_t max, struct buf *out)
{
    size_t room = (max - sizeof(uint64_t) - sizeof(uint32_t)) / sizeof(struct record);
    size_t bytes = min_u64(count_of(t), room) * sizeof(struct record);
    const struct slice newest = bytes ? slice_of(t->records.p + t->records.n - bytes, bytes) : slice_str("");
    put_u64(out, hash64(MAGIC, newest.p, newest.n));
    put_slice32(out, newest);
}

void told__decode(struct told *t, struct slice in)
{
    struct reader reader = reader_of(in);
    uint64_t hash = get_u64(&reader);
    const struct slice records = get_slice32(&reader);
    check(count_of(t) == 0);
    if (reader.bad || !records.n || records.n % sizeof(struct record)) return;
    if (hash == hash64(MAGIC, records.p, records.n)) put_bytes(&t->records, records);
}
