/* account_name.c - see account_name.h. */
#include "admin/client/host/account_name.h"

#include <grp.h>
#include <inttypes.h>
#include <pthread.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include "base/format.h"
#include "util/now.h"
#include "util/signals.h"

#define PATIENCE_NS (3 * NS_PER_S)
#define SOON_NS     (5 * NS_PER_S)
#define NAME_NS     (600 * NS_PER_S) /* A name is asked for again after this time, */
#define NO_NAME_NS  (60 * NS_PER_S)  /* and an account without one after this time. */
#define STACK_BYTES ((size_t)MIB)
#define ENTRY_BYTES ((size_t)4 * KIB) /* at first; the entry of a group has all its members */
#define ENTRY_MAX   ((size_t)64 * MIB)

/* Some sources read all their entries for each lookup, so a command that needs more names than this lists them once. */
enum { LIST_AFTER = 600 };
/* Besides the time of the next lookup, an entry can have one of these states. */
#define FIRST_LOOKUP UINT64_MAX
#define NEXT_LOOKUP  (UINT64_MAX - 1)

static struct {
    pthread_mutex_t lock; /* guards all fields, and is never held during a lookup */
    pthread_cond_t changed;
    struct omap *entries; /* u64 account -> u64 time or state, u8 is_exact, and the name if there is one */
    struct buf queue;     /* u64 accounts */
    unsigned pending;     /* entries in the state FIRST_LOOKUP */
    uint64_t asked;       /* entries that have ever been in it */
    unsigned lookups[FS_ACCOUNT_GROUP + 1];
    uint64_t heard_at; /* when the thread last started or had a reply */
    uint64_t waited_ns;
    bool running, never_waits;
    bool checks; /* Each name is also looked up in the other direction. */
} names = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* ---- entries; the caller holds the lock ---- */

struct entry {
    uint64_t due; /* 0 if there is no entry */
    struct slice name;
    bool is_exact; /* The name, or else the number, is known to select this account. */
};

static struct entry entry_of(uint64_t account)
{
    struct slice row;
    if (!omap_get(names.entries, slice_of(&account, sizeof account), &row)) return (struct entry){0};
    return (struct entry){load_u64(row.p), slice_after(row, sizeof(uint64_t) + 1), row.p[sizeof(uint64_t)]};
}

static void store(uint64_t account, struct entry entry)
{
    struct buf row = {0};
    names.pending -= entry_of(account).due == FIRST_LOOKUP;
    names.pending += entry.due == FIRST_LOOKUP;
    put_u64(&row, entry.due);
    put_u8(&row, entry.is_exact);
    put_bytes(&row, entry.name);
    omap_put(names.entries, slice_of(&account, sizeof account), buf_slice(&row));
    buf_free(&row);
}

/* ---- the thread ---- */

/* Of several names for one number, a lookup returns the first. */
static void note_listed(uint64_t account, const char *name)
{
    pthread_mutex_lock(&names.lock);
    names.heard_at = now_ns(CLOCK_MONOTONIC);
    if (!entry_of(account).name.n) store(account, (struct entry){names.heard_at + NAME_NS, slice_str(name), false});
    pthread_mutex_unlock(&names.lock);
}

/* A directory service need not list its entries, so this only saves lookups. */
static void list_all(enum fs_account_kind kind)
{
    if (kind == FS_ACCOUNT_USER) {
        setpwent();
        for (const struct passwd *user; (user = getpwent());) note_listed(fs_user(user->pw_uid), user->pw_name);
        endpwent();
    } else {
        setgrent();
        for (const struct group *group; (group = getgrent());) note_listed(fs_group(group->gr_gid), group->gr_name);
        endgrent();
    }
}

/* Appends the name if there is one, and returns 0 or a positive errno. */
static int look_up(uint64_t account, size_t entry_bytes, struct buf *name)
{
    char *text = xmalloc(entry_bytes);
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;
    uint32_t number = (uint32_t)fs_account_number(account);
    int err = fs_account_kind(account) == FS_ACCOUNT_USER ? getpwuid_r(number, &user, text, entry_bytes, &found_user)
                                                          : getgrgid_r(number, &group, text, entry_bytes, &found_group);
    if (found_user || found_group) put_bytes(name, slice_str(found_user ? user.pw_name : group.gr_name));
    free(text);
    return err;
}

static char *text_of(uint64_t account, struct slice name)
{
    return name.n ? str_printf("%.*s", (int)name.n, (const char *)name.p)
                  : str_printf("%" PRIu64, fs_account_number(account));
}

/* Two sources can have the same name, and one user's name can be the number of another. */
static bool selects(uint64_t account, struct slice name, size_t entry_bytes)
{
    char *word = text_of(account, name), *text = xmalloc(entry_bytes);
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;
    int err = fs_account_kind(account) == FS_ACCOUNT_USER ? getpwnam_r(word, &user, text, entry_bytes, &found_user)
                                                          : getgrnam_r(word, &group, text, entry_bytes, &found_group);
    bool is_exact = found_user    ? fs_user(user.pw_uid) == account
                    : found_group ? fs_group(group.gr_gid) == account
                                  : !err && !name.n;
    is_exact &= !strchr("+-", word[0]);
    free(word);
    free(text);
    return is_exact;
}

/* A name stays while its source fails. */
static void resolve(uint64_t account)
{
    struct buf name = {0};
    enum fs_account_kind kind = fs_account_kind(account);
    bool lists = !names.never_waits && ++names.lookups[kind] == LIST_AFTER, checks = names.checks;
    pthread_mutex_unlock(&names.lock);
    if (lists) list_all(kind);
    size_t bytes = ENTRY_BYTES;
    int err = look_up(account, bytes, &name);
    while (err == ERANGE && bytes < ENTRY_MAX) {
        bytes *= 4;
        err = look_up(account, bytes, &name);
    }
    bool is_exact = checks && !err && selects(account, buf_slice(&name), bytes);
    pthread_mutex_lock(&names.lock);
    names.heard_at = now_ns(CLOCK_MONOTONIC);
    store(account, (struct entry){names.heard_at + (name.n ? NAME_NS : NO_NAME_NS),
                                  err ? entry_of(account).name : buf_slice(&name), is_exact});
    pthread_cond_broadcast(&names.changed);
    buf_free(&name);
}

static void *serve(void *unused)
{
    pthread_mutex_lock(&names.lock);
    for (size_t at = 0; at < names.queue.n; at += sizeof(uint64_t)) resolve(load_u64(names.queue.p + at));
    buf_clear(&names.queue);
    names.running = false;
    pthread_mutex_unlock(&names.lock);
    return NULL;
}

/* If the thread cannot start, the next request tries again. Signals are left to the other threads. */
static void start_thread(void)
{
    pthread_attr_t attributes;
    pthread_t thread;
    sigset_t all = signals_all_but_faults(), before;
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    names.running = pthread_create(&thread, &attributes, serve, NULL) == 0;
    names.heard_at = now_ns(CLOCK_MONOTONIC);
    pthread_attr_destroy(&attributes);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* ---- the callers ---- */

static void request(uint64_t account)
{
    const struct entry entry = entry_of(account);
    if (entry.due <= now_ns(CLOCK_MONOTONIC)) {
        store(account, (struct entry){entry.due ? NEXT_LOOKUP : FIRST_LOOKUP, entry.name, entry.is_exact});
        put_u64(&names.queue, account);
        names.asked += !entry.due;
    }
    if (names.queue.n && !names.running) start_thread();
}

static bool is_responsive(void) { return names.running && now_ns(CLOCK_MONOTONIC) < names.heard_at + PATIENCE_NS; }

static void await(uint64_t account)
{
    uint64_t start = now_ns(CLOCK_MONOTONIC);
    while (entry_of(account).due == FIRST_LOOKUP && is_responsive()) {
        uint64_t end = names.heard_at + PATIENCE_NS;
        const struct timespec deadline = {.tv_sec = (time_t)(end / NS_PER_S), .tv_nsec = (long)(end % NS_PER_S)};
        pthread_cond_clockwait(&names.changed, &names.lock, CLOCK_MONOTONIC, &deadline);
    }
    names.waited_ns += now_ns(CLOCK_MONOTONIC) - start;
}

static char *find_name(uint64_t account, uint64_t waiting_max_ns)
{
    pthread_mutex_lock(&names.lock);
    if (!names.entries) names.entries = omap_new();
    names.checks |= waiting_max_ns == SOON_NS;
    if (fs_account_kind(account) == FS_ACCOUNT_USER || fs_account_kind(account) == FS_ACCOUNT_GROUP) request(account);
    if (!names.never_waits && names.waited_ns < waiting_max_ns) await(account);
    char *text = text_of(account, entry_of(account).name);
    pthread_mutex_unlock(&names.lock);
    return text;
}

char *account_name(uint64_t account) { return find_name(account, UINT64_MAX); }

char *account_name_soon(uint64_t account) { return find_name(account, SOON_NS); }

char *account_operand(uint64_t account)
{
    pthread_mutex_lock(&names.lock);
    const struct entry entry = entry_of(account);
    char *text = entry.is_exact ? text_of(account, entry.name) : str_printf("+%" PRIu64, fs_account_number(account));
    pthread_mutex_unlock(&names.lock);
    return text;
}

void account_names_never_wait(void)
{
    pthread_mutex_lock(&names.lock);
    names.never_waits = true;
    pthread_mutex_unlock(&names.lock);
}

uint64_t account_names_asked(void)
{
    pthread_mutex_lock(&names.lock);
    uint64_t asked = names.asked;
    pthread_mutex_unlock(&names.lock);
    return asked;
}

bool account_names_pending(void)
{
    pthread_mutex_lock(&names.lock);
    bool pending = names.pending && is_responsive();
    pthread_mutex_unlock(&names.lock);
    return pending;
}
