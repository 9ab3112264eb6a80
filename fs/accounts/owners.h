/* owners.h (public) - finds out whose files take the most memory in the map, in bounded steps.
 *
 * The map may change between the steps, so that the survey retains no old pages. Its result is an estimate. */
#ifndef QFS_FS_OWNERS_H
#define QFS_FS_OWNERS_H

#include "fs/fs.h"

enum { FS_OWNERS_MAX = 3 };

struct fs_owner {
    uint32_t uid;
    uint64_t bytes;
};

struct fs_owners {
    struct fs_owner largest[FS_OWNERS_MAX]; /* in descending order; an unused one has 0 bytes */
    uint64_t snapshot_bytes;                /* old rows that only snapshots need */
    struct fs_owner retainer;               /* the owner of the largest part of those */
    struct omap *retained;                  /* may be NULL */
};

/* Frees and zeroes a result. */
void fs_owners_clear(struct fs_owners *owners);
/* Returns the part of snapshot_bytes that is charged to an account (fs/accounts/account.h). */
uint64_t fs_owners_retained(const struct fs_owners *owners, uint64_t account);
/* Returns the first account above `after` that has such a part, or else 0. */
uint64_t fs_owners_next_account(const struct fs_owners *owners, uint64_t after);

struct fs_owner_survey;

struct fs_owner_survey *fs_owner_survey_new(void);
/* Accepts NULL. */
void fs_owner_survey_free(struct fs_owner_survey *survey);
/* Examines up to `rows` rows. At the end of the map, it replaces the result and returns true. */
bool fs_owner_survey_step(struct fs_owner_survey *survey, const struct fs *fs, unsigned rows, struct fs_owners *out);

#endif
