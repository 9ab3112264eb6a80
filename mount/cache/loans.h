/* loans.h (public) - records the names, present or absent, that the kernel may use without asking the mount. Pure.
 *
 * A name cannot be taken back promptly, because the notification needs the lock of its directory. However, every path
 * walk checks a directory's permissions before it uses a name there, and invalidating attributes never blocks. The
 * attributes of a directory are therefore a gate for its names:
 *
 *  1. A loan becomes suspect when the lease of its directory or inode ends, or while this mount changes the name.
 *  2. The directory's attributes are then invalidated, and are not lent again while it has a suspect loan.
 *  3. Its GETATTR is held until those names have been expired, corrected by the kernel, or have timed out.
 *
 * The kernel installs a reply, and starts its timeout, only when the calling thread runs again. A receipt is evidence
 * that this has happened: the thread sends its next request, sleeps, ends, or uses CPU time. Time alone is no receipt.
 *
 * A thread can be blocked behind a held GETATTR. If it has not run for LOANS_STALL_NS, whatever it had installed has
 * timed out, so a GETATTR may pass. Its loans stay suspect, and close the gate again as soon as it runs.
 *
 * A thread that waits for another disk gives no receipt either. However, an installation sleeps only under the
 * directory's lock, or for the pages of a file. So once the thread has slept, an expiry is a receipt, because it takes
 * that lock. Failing that, a call waits only for names that were installed before it, or within LOANS_PAUSE_NS.
 *
 * A change checks the permissions again under the lock that an expiry needs. It has looked its names up by then, so
 * the gate lets it pass. If the mount cannot recognize that check, the call waits for a timeout. The mount's own
 * changes therefore make no name stale: the kernel corrects the names itself. It sleeps before that only to set up the
 * inode of a new name, so any other sleep is a receipt for a change. */
#ifndef QFS_CACHE_LOANS_H
#define QFS_CACHE_LOANS_H

#include "base/base.h"

#define LOANS_SHORT_NS    (100 * NS_PER_MS)
#define LOANS_LONG_NS     (400 * NS_PER_MS)
#define LOANS_PAUSE_NS    (1000 * NS_PER_MS) /* A thread that takes so long to install a reply counts as paused. */
#define LOANS_ROUNDING_NS (20 * NS_PER_MS)   /* The kernel adds up to two ticks to a timeout. */
#define LOANS_STALL_NS    (LOANS_PAUSE_NS + LOANS_ROUNDING_NS)
#define LOANS_INSTALL_NS  (5 * NS_PER_MS) /* of CPU time; far more than installing a reply takes */
#define LOANS_TICK_NS     (20 * NS_PER_MS)
#define LOANS_STEP_MAX_NS (2 * LOANS_TICK_NS)
#define LOANS_THREADS_MAX 128u

struct loans;

struct loans_name {
    uint64_t dir;
    struct slice name;
};

struct loans_probe {
    bool idle;       /* The thread sleeps interruptibly, is stopped or has ended. */
    bool blocked;    /* It sleeps uninterruptibly, or cannot be inspected. */
    uint64_t run_ns; /* Its CPU time, which differs whenever it has run; 0 if it cannot be inspected. */
};

/* The hooks must not call this module. */
struct loans_hooks {
    void *arg;
    /* A requested lease counts, because the cluster grants it before any later change. A denial is a recall. */
    bool (*is_leased)(void *arg, uint64_t dir);
    bool (*has_inode)(void *arg, uint64_t ino); /* whether the kernel has set it up */
    void (*invalidate)(void *arg, uint64_t dir);
    struct loans_probe (*probe)(void *arg, int32_t thread);
    /* Starts to expire the NUL-terminated names, or returns false. A success is reported to loans_expired(). */
    bool (*expire)(void *arg, uint64_t dir, struct slice names, uint64_t ticket);
};

/* What a successor must know after a crash. The owner keeps it in memory that outlives the process. */
struct loans_summary {
    int32_t threads[LOANS_THREADS_MAX]; /* those that owe a receipt; 0 is a free slot */
    uint64_t long_loans;
};

/* `summary` is zeroed memory, or NULL. */
struct loans *loans_new(struct loans_hooks hooks, struct loans_summary *summary, uint64_t bytes_max);
void loans_free(struct loans *l);
/* Sets the time for the calls that follow. */
void loans_advance(struct loans *l, uint64_t clock);
uint64_t loans_now(const struct loans *l);

/* ---- lending ---- */

struct loans_offer {
    struct loans_name at;
    int32_t thread;        /* that gets the reply; 0 if it cannot be observed */
    uint64_t ino;          /* that has the name, or 0; it must be leased */
    uint64_t subdirectory; /* the inode that has the name, if that is a directory */
    bool absent;
    bool is_long; /* only for an absent name */
};

/* Returns the timeout for a current name of a leased directory, or 0. The reply must follow at once. */
uint64_t loans_lend(struct loans *l, const struct loans_offer *offer);
/* Nothing is lent during a pause. */
void loans_pause(struct loans *l, bool paused);
/* The name that the thread has just borrowed is that of a file with cached pages. */
void loans_note_pages(struct loans *l, int32_t thread);
/* Takes every lookup that finds a directory, because the kernel then moves its entry to that name. */
void loans_found_directory(struct loans *l, struct loans_name at, uint64_t ino);
/* The kernel moves the entry of a directory. A revalidation of the old name may be on its way, and if the directory
 * returned to that name, the reply would give its timeout to the moved entry. So the directory is not lent for
 * LOANS_STALL_NS. For files, the caller achieves the same by lending them only in a quiet directory. */
void loans_moved_directory(struct loans *l, uint64_t ino);
/* The thread has sent a request that it cannot send while it installs a reply. Returns whether that ends a change. */
bool loans_receipt(struct loans *l, int32_t thread);

/* ---- changes ---- */

/* The names of the directory may now change without the kernel's knowledge. */
void loans_recall(struct loans *l, uint64_t dir);
/* The owner of the inode may now change. Its names become suspect, because chmod(2), utimes(2) and sticky directories
 * use the owner that the last lookup brought. */
void loans_recall_inode(struct loans *l, uint64_t ino);
/* This mount has removed the last name of the inode. The end of its lease then recalls nothing. */
void loans_removed(struct loans *l, uint64_t ino);
/* Whether the end of the inode's lease would make a name stale. */
bool loans_need_lease(const struct loans *l, uint64_t ino);

enum loans_change_kind { LOANS_NO_CHANGE, LOANS_ONE_NAME, LOANS_RENAME, LOANS_EXCHANGE };

struct loans_change {
    enum loans_change_kind kind;
    struct name_loan *names[2];
    /* For a creation or a link, the caller sets these before loans_end_change(). */
    uint64_t created; /* the inode of the new name */
    bool has_pages;
};

static inline unsigned loans_names_of(enum loans_change_kind kind)
{
    return kind >= LOANS_RENAME ? 2 : kind == LOANS_ONE_NAME;
}

/* Precedes a change that the kernel has requested. */
struct loans_change loans_begin_change(struct loans *l, enum loans_change_kind kind, const struct loans_name *names);
/* Whether the kernel may be told now that the change has succeeded. If not, the caller asks again soon. `since` is
 * the value of loans_now() at its first attempt. */
bool loans_admit_change(struct loans *l, struct loans_change change, uint64_t since);
/* Follows its reply. `thread` will correct the kernel's names; pass 0 if that is not certain. */
void loans_end_change(struct loans *l, struct loans_change change, int32_t thread);
/* Ends a change that has certainly had no effect. */
void loans_cancel_change(struct loans *l, struct loans_change change);

/* ---- the gate ---- */

/* Whether the attributes of the directory may be lent. */
bool loans_are_sound(const struct loans *l, uint64_t dir);
/* Whether a GETATTR of the directory may be answered now. If not, the caller asks again soon. */
bool loans_admit(struct loans *l, uint64_t dir, uint64_t since);
/* After a refusal, returns when a timeout will admit the call. The result is 0 if the call only waits for changes that
 * end by themselves, because they are at the cluster or their threads are runnable. */
uint64_t loans_timeout_at(const struct loans *l, uint64_t dir, uint64_t since);

struct loans_wait {
    uint64_t since;      /* the value of loans_now() at the first attempt */
    uint64_t timeout_at; /* of the latest refusal */
    bool awaits_expiry;  /* At that refusal, the names were about to be expired or corrected. */
    bool has_looked_up;  /* The call will use no further name without checking the permissions again. */
    bool holds_no_lock;  /* It cannot delay an expiry, so a timeout that merely comes first does not count. */
};

enum loans_verdict { LOANS_HELD, LOANS_ADMITTED, LOANS_TIMED_OUT };

/* Combines those two functions for one attempt of a GETATTR. */
enum loans_verdict loans_attempt(struct loans *l, uint64_t dir, struct loans_wait *wait);
void loans_expired(struct loans *l, uint64_t dir, uint64_t ticket);

/* ---- upkeep ---- */

/* Collects receipts and frees records. Call it every LOANS_TICK_NS while loans_bytes() is not 0. */
void loans_tick(struct loans *l);
uint64_t loans_bytes(const struct loans *l);
/* Whether a process without these records may continue the mount. */
bool loans_are_over(const struct loans *l);

/* A successor waits for the names of a crashed process. It starts with a zeroed struct. */
struct loans_aftermath {
    uint64_t over_at;
    uint64_t installed_at_run_ns[LOANS_THREADS_MAX];
};

/* Returns true once the successor may serve. It uses only the probe hook. */
bool loans_outwait(struct loans_summary *summary, struct loans_aftermath *wait, struct loans_hooks hooks, uint64_t now);

#endif
