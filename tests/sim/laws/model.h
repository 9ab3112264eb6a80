/* model.h - what each file and snapshot must contain.
 *
 * The model applies the client's changes to plain arrays of bytes. It takes only their order and their replies from the
 * committed log, which also settles the calls that have timed out. It covers the files whose name is f and a number,
 * in the root and in the volumes directly below it. A file is a *film* if its path contains LAWS_VOLUME, and otherwise
 * a *document*. A volume's snapshot has only that volume's files, at its present path. */
#ifndef QFS_TESTS_SIM_LAWS_MODEL_H
#define QFS_TESTS_SIM_LAWS_MODEL_H

#include "kv/store/store.h"
#include "sim/cluster.h"

#define LAWS_SNAPSHOTS_MAX 1024u
#define LAWS_VOLUME        "films"
#define LAWS_DOCUMENTS     "docs"    /* a volume without parity */
#define LAWS_FILM          0x100000u /* is added to the number of a film */

struct laws_model {
    struct sim_cluster *cluster;
    /* These four are indexed by snapshot id, and 0 is the present. */
    struct omap *trees[LAWS_SNAPSHOTS_MAX];   /* path to contents */
    struct omap *names[LAWS_SNAPSHOTS_MAX];   /* inode number to path */
    uint64_t volume_of[LAWS_SNAPSHOTS_MAX];   /* 0: the tree is whole */
    int64_t scheduled_at[LAWS_SNAPSHOTS_MAX]; /* 0: The cluster's schedule has not taken it. */
    struct omap *volumes;                     /* inode number to name */
    struct omap *unnamed;                     /* inode number to contents */
    struct omap *manual;                      /* the names of the cluster's snapshots that only the client may delete */
    struct omap *changes;                     /* the hashes of those that have taken effect */
    struct omap *sessions;                    /* id to the number of its last change */
    struct kv__store *store;                  /* gives the replies, and the locations of the data */
    uint64_t index;                           /* the last entry */
    uint32_t volume_snapshots;                /* those that no client has deleted */
    uint64_t expired;                         /* snapshots that were deleted for space */
    bool keeps_no_history;                    /* A client has allowed that for all scheduled ones. */
    bool has_moved;                           /* Some file's extents may have changed. The census resets it. */
};

struct laws_text {
    char text[256];
};

struct laws_model *laws_model_new(struct sim_cluster *c);
void laws_model_free(struct laws_model *m);
void laws_model_follow(struct laws_model *m); /* applies the entries that have been committed since the last call */
bool laws_model_covers(struct slice name);
unsigned laws_model_number(struct slice name); /* of a file that it covers */
/* These two return "?" if there is no such file or volume. */
struct laws_text laws_model_path(const struct laws_model *m, uint32_t tree, uint64_t ino);
struct laws_text laws_model_volume(const struct laws_model *m, uint64_t ino);
uint64_t laws_model_find(const struct omap *names, const char *name); /* returns the inode number, or 0 */
bool laws_model_is_within(struct slice path, const char *top);        /* or is that path itself */
struct laws_text laws_model_moved(struct slice path, const char *from, const char *to); /* replaces its start */
/* Replaces *snapshot, which starts zeroed, with the next one of the cluster or a volume. Returns false at the end. */
bool laws_model_next_snapshot(const struct laws_model *m, struct fs_snapshot *snapshot);
bool laws_model_has_applied(const struct laws_model *m, const struct kv_op *op);
/* Returns the extents of a file, or of a tagged one of a snapshot, as an array of struct fs_piece. The tables of
 * packed ones are valid until the model next changes. */
struct buf laws_model_extents(const struct laws_model *m, uint64_t ino);

#endif
