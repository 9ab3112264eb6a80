/* yield.h - finds out which snapshots would free how much data if they were deleted. Included by fs.h.
 *
 * Neighbouring snapshots usually share their data, so the deletion of one frees nothing. A survey therefore attributes
 * each retained byte to the span of snapshots that must all go to free it. It runs in steps while the filesystem
 * changes, and its result is an estimate that is not replicated. */
#ifndef QFS_FS_YIELD_H
#define QFS_FS_YIELD_H

#include "fs/snapshots/snapshot.h"

struct fs_yield;

/* Some live data. Its kinds can take different space on the disks, so their deaths free different amounts. */
struct fs_tally {
    uint64_t bytes;
    uint64_t marked; /* the part of them that has the parity mark (fs/data/parity_mark.h) */
};

static inline struct fs_tally fs_tally_add(struct fs_tally a, struct fs_tally b)
{
    return (struct fs_tally){a.bytes + b.bytes, a.marked + b.marked};
}

/* Neither kind falls below 0. */
static inline struct fs_tally fs_tally_less(struct fs_tally a, struct fs_tally b)
{
    const uint64_t marked = a.marked - min_u64(a.marked, b.marked), others = a.bytes - a.marked;
    return (struct fs_tally){marked + others - min_u64(others, b.bytes - b.marked), marked};
}

/* Data in the log entries up to `pinned` is not counted, because something else keeps it. */
struct fs_yield *fs_yield_new(const struct fs *fs, uint64_t pinned);
/* Such a survey also charges each retained byte to the accounts (fs/accounts/account.h) that its file had in the newest
 * snapshot which shows the byte. Data that several files shared is charged for one of them. */
struct fs_yield *fs_yield_new_by_account(const struct fs *fs);
/* Returns the bytes that a complete survey has charged to an account. */
uint64_t fs_yield_retained(const struct fs_yield *survey, uint64_t account);
/* Returns the first account above `after` that it has charged, or 0. */
uint64_t fs_yield_next_account(const struct fs_yield *survey, uint64_t after);
/* Accepts NULL. */
void fs_yield_free(struct fs_yield *survey);
/* Examines a bounded number of rows. Returns true once the survey is complete. */
bool fs_yield_step(struct fs_yield *survey, const struct fs *fs);

/* The retained bytes that one snapshot shows, whether or not others show them too. */
struct fs_yield_share {
    uint32_t id;
    uint64_t bytes;
};
/* Appends one for each snapshot of the cluster that a complete survey knows, oldest first. */
void fs_yield_shares(const struct fs_yield *survey, struct buf *out);

/* What a choice has to free. `is_met` must be false for nothing, and stay true as the data grows. */
struct fs_yield_goal {
    bool (*is_met)(const void *ctx, struct fs_tally freed);
    const void *ctx;
};

/* Chooses snapshots that together meet the goal, and appends their ids as u32, newest first. It prefers old
 * snapshots, and it chooses none that the others could do without. Returns false if there is no such choice. */
typedef bool fs_deletable_fn(void *ctx, const struct fs_snapshot *snapshot);
bool fs_yield_choose(const struct fs_yield *survey, const struct fs *fs, struct fs_yield_goal goal,
                     fs_deletable_fn *deletable, void *ctx, struct buf *ids);
/* Returns the data that would still be retained if all deletable snapshots were gone. */
struct fs_tally fs_yield_kept(const struct fs_yield *survey, const struct fs *fs, fs_deletable_fn *deletable,
                              void *ctx);

#endif
