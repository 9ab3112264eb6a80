/* recover_data.h - compares and completes the file data of stopped nodes. The one with the newest log may have been in
 * the middle of a refill, while one with an older log has the data. */
#ifndef QFS_CLI_ADMIN_RECOVER_DATA_H
#define QFS_CLI_ADMIN_RECOVER_DATA_H

#include "admin/recover/recover_survivor.h"
#include "admin/client/reports/at_risk.h"

struct recover_source {
    struct log *log;      /* NULL if it has none that can be opened */
    struct disk *disk;    /* whose segments are then searched */
    uint64_t last;        /* Its later entries may differ from the target's. */
    struct kv_fork terms; /* For a search: an entry that has the term given here is the target's, even without proof. */
};

struct recover_data {
    struct survivor *target; /* after survivor_replay() */
    struct recover_source sources[2 * RAFT_PEERS_MAX];
    unsigned nsources;
    struct band_members elsewhere;        /* survivors whose directories are not here */
    struct band_members members;          /* of the cluster in which the target will run */
    bool gathers;                         /* for --copy-to, whose sources do not join that cluster */
    uint64_t found, absent;               /* the result of recover_data(): bytes that a source has, and that none has */
    struct omap *missing;                 /* the absent ranges */
    struct omap *salvaged;                /* the records of the directories without a log, once they are needed */
    const int *cancelled;                 /* Unless it is NULL, a value other than 0 ends all reading. */
    const struct kv_offline *trial_state; /* replaces the target's while the recovery point is chosen */
    int err;
};

/* Lets the target take data from the survivor. Returns 0, -ENOENT if that has none, -EXDEV if it is neither of the
 * target's cluster nor of one that this was recovered from, or another error. */
int recover_add_source(struct recover_data *r, const struct survivor *s);
/* Looks for the data that the target should have and cannot read. With `copy`, it also stores it there, durably. It
 * returns an exit code and has printed any error. */
int recover_data(struct recover_data *r, bool copy);
/* The same for the data that only snapshots refer to, unless recover_data() has run. It copies nothing.
 * `shared` adds the data of the present tree. */
void recover_retained_data(struct recover_data *r, bool shared);
/* Reads a range from any of the directories. It rebuilds coded data where necessary. */
bool recover_read(struct recover_data *r, struct node_range range, uint8_t *to);
/* Returns the newest entry of the target whose state the directories can complete. */
uint64_t recover_complete_index(struct recover_data *r);
/* Lists what has data on no survivor. Returns the bytes of that data. */
uint64_t recover_lost(struct recover_data *r, struct at_risk *out);
/* Reads only what the target is a keeper of, including its parity. It sets `found` to the intact bytes, and the others
 * count as absent and lost. Returns 0 or an error. */
int recover_check_share(struct recover_data *r);
/* Returns the largest K on which some band depends, or 0. */
unsigned recover_columns_needed(const struct recover_data *r);
void recover_explain_columns(const struct recover_data *r); /* after a list of lost data */
void recover_data_free(struct recover_data *r);             /* after a successful recover_data() */

#endif
