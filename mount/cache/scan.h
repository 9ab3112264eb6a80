/* scan.h - asks for leases ahead of a program that scans a directory or walks a tree.
 *
 * A scan keeps no queue. From time to time it *looks ahead*: it walks the replica from the inode that the program used
 * last, in depth-first order, and asks for the leases that are missing within a window. Such a lease is a *guess*. The
 * window grows when guesses are used and shrinks when they are not. A request recalls nothing, and nothing here decides
 * what the cache may reply.
 *
 * A directory is *walked* once a program has listed it and two of its subdirectories, and so is every directory that is
 * then listed below it. Looking up several children of a directory counts as listing it. Looking ahead crosses only
 * walked directories, so it stays within the program's tree. A wrong exclusive guess could make readers wait, so a
 * scan of changes also stays below a *spanned* directory: one with changes in or below two of its children, or
 * one whose listing has just led to a change in or below its first entry.
 *
 * git changes the same few files in each run, in no order. A miss below a spanned directory therefore also *regains*
 * the exclusive leases that the mount has used there before, the highest in the tree first.
 *
 * An exclusive guess is *refused* if another mount has the inode. That mount returns whole subtrees after a few recalls
 * (release.c), so the scan repeats its refused guesses when the program is granted one of those leases after all.
 *
 * A scan of *reads* follows the small files that a program reads, and also fetches their data (forecast.h). */
#ifndef QFS_CACHE_SCAN_H
#define QFS_CACHE_SCAN_H

#include "mount/cache/cache.h"
#include "mount/cache/forecast.h"

struct entry;
struct footprint;

enum scan_kind { SCAN_QUERIES, SCAN_CHANGES, SCAN_KINDS };

/* Why a scan looks ahead again when the replies have arrived. Each reason includes the previous one. */
enum scan_backlog {
    SCAN_COMPLETE,
    SCAN_INCOMPLETE, /* It has met directories whose entries had not arrived. */
    SCAN_UNBLOCKED,  /* Its refused guesses are likely to be granted now. */
};

struct scan {
    uint64_t position; /* an inode */
    uint64_t moved_at;
    uint32_t window; /* in directory entries */
    uint32_t used;   /* guesses since it last looked ahead */
    enum scan_backlog backlog;
    bool files, directories; /* what the program uses */
};

struct scan_of_reads {
    struct cache_forecast forecast;
    uint64_t position;
    uint32_t countdown; /* the expected reads until it looks ahead again */
    bool incomplete;    /* It has met entries whose leases had not arrived. */
};

struct scans {
    struct scan of[SCAN_KINDS];
    struct scan_of_reads *reads;
    uint32_t period; /* rises after each pause in all scanning; 0 is no period */
    uint64_t active_at, looked_at;
    struct list passing, passed; /* transient entries that were used after and before `looked_at` */
};

/* What scans know of one inode. */
struct scan_marks {
    struct list link;                   /* in scans.passing or scans.passed */
    uint64_t last_child;                /* the subdirectory that was listed last */
    uint64_t changed_child, changed_at; /* of the last change below it */
    uint32_t child_period, walked_period, scanned_period;
    uint32_t expected; /* a mark of forecast.h, or 0 */
    uint8_t visits;    /* of children, without a listing; it wraps around */
    bool guessed[SCAN_KINDS];
    bool refused, spanned;
    bool transient; /* It was guessed when the cache was nearly full. */
};

/* Call the first for each operation that the cache tries, and the second if it then asks for the lease of a child. */
void cache__scan_note(const struct footprint *f, const struct kv_op *op);
void cache__scan_missed(struct cache *c, const struct kv_op *op, struct entry *dir, struct entry *e);
/* Call it instead of the second if the request of a lookup is postponed. */
void cache__scan_postponed(struct cache *c, struct entry *dir);
/* Call it once for a change that has asked for an exclusive lease, after all its requests. */
void cache__scan_regain(struct cache *c, const struct entry *e);
/* Call it for a read of a small file that is expected, or that has `missed` and started a fetch. */
void cache__scan_read(struct cache *c, struct entry *e, bool missed);
/* Call it after the reply to a request for an exclusive lease. Returns whether that was only a guess. */
bool cache__scan_answered(struct cache *c, struct entry *e);
/* Call it when leases or entries have arrived. */
void cache__scans_continue(struct cache *c);
/* Call it when the level of a lease has fallen. */
void cache__scan_released(struct cache *c, struct entry *e);
bool cache__is_scanned(const struct cache *c, const struct entry *dir);
bool cache__was_just_listed(const struct cache *c, const struct entry *dir); /* Accepts NULL. */
/* An entry that should be evicted before all others, or NULL. A scan that does not fit into the cache thus replaces its
 * own latest entries, and the next one finds the earlier ones. */
struct entry *cache__take_passed(struct cache *c);

#endif
