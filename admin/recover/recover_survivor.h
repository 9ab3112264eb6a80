/* recover_survivor.h - the data directories of stopped nodes that `recover` has opened. Functions that return an exit
 * code have printed the error. */
#ifndef QFS_CLI_ADMIN_RECOVER_SURVIVOR_H
#define QFS_CLI_ADMIN_RECOVER_SURVIVOR_H

#include "admin/client/cluster.h"
#include "admin/recover/recover_point.h"
#include "raft/log/damage/rescue.h"

struct survivors;

struct survivor {
    struct survivors *all;
    const char *dir;
    struct disk *disk;
    struct clock *clock;
    bool read_only;
    struct log_config config; /* It has no `rescue` if the directory is a mere source of file data. */
    struct log *log;          /* NULL if the directory is too damaged to open */
    struct log_recovered rec;
    int ckpt_err;                /* its checkpoint cannot be read, so a node would not start on it */
    uint64_t last, last_term;    /* its newest entry */
    uint64_t sure;               /* the newest entry that it knows to be committed */
    struct kv_fork fork;         /* what a cluster that continues this log records, except for `next_term` */
    struct raft_members members; /* its newest configuration, which may be empty */
    struct kv_offline *state;    /* NULL until survivor_replay() */
    uint64_t durable;            /* the newest entry that has been appended and synced */
    bool hard_durable;
};

/* The machine on which the command runs, which is real (recover_host.h) or simulated. */
struct survivor_host {
    /* Returns 0 for a data directory, even a damaged one, -EMEDIUMTYPE for a data disk, and otherwise an error. */
    int (*find_meta)(const char *dir);
    int (*open_disk)(struct survivor *s, struct buf *why); /* Sets `disk` and `clock`, and may set `read_only`. */
    void (*open_stores)(struct survivor *s);               /* those that the directory records */
    void (*close)(struct survivor *s);                     /* Closes the disks and the log, as far as they are open. */
    void (*wait)(void *loop); /* Runs callbacks, and returns at the latest when one has called wake(). */
    void (*wake)(void *loop);
    /* Fails if permissions or limits prevent reading the directory or the log's files in it. It may be NULL. */
    int (*check_access)(const struct survivors *all, const char *dir);
};

/* What differs when `backup` opens the directories. */
struct survivors_export {
    struct log_stores_config
        stores; /* Only the paths are set. Each directory tries them before those that it records. */
    bool quiet;
};

struct survivors {
    const struct survivors_export *export; /* NULL for `recover` */
    const struct survivor_host *host;
    void *loop;
    struct trace trace;
    struct survivor v[RAFT_PEERS_MAX + 1];
    unsigned n;
    bool dry_run; /* All directories are opened read-only. */
    int err;      /* is set when a log fails, which also stops the loop */
    const char *err_what;
};

static inline void survivors_wait(struct survivors *all) { all->host->wait(all->loop); }
static inline void survivors_wake(struct survivors *all) { all->host->wake(all->loop); }
/* The stdout of a backup may be its archive. */
static inline FILE *survivors_output(const struct survivors *all) { return all->export ? stderr : stdout; }
void survivors_close(struct survivors *all);
int survivors_check_access(const struct survivors *all, const char *dir);
/* Opens the next directory, and prints what it holds. A damaged one is not an error. A mere source of file data
 * is only read, and may be any directory with segments, such as a store on its own. */
int survivors_add(struct survivors *all, const char *dir, bool is_source);
/* Fails if the command is to change the directory and cannot. */
int survivor_check_writable(const struct survivor *s);

static inline uint64_t survivor_id(const struct survivor *s) { return s->config.node_id; }
/* Returns whether a node of some cluster could start on it. */
static inline bool survivor_is_usable(const struct survivor *s) { return s->rec.cluster_id && !s->ckpt_err; }
uint64_t survivor_sure_term(const struct survivor *s);
/* Returns whether a node would start on it with all its entries, without `recover`. */
bool survivor_is_intact(const struct survivor *s);
/* Returns its newest entry that the other log is known to have too, whether or not it is known to be committed. */
uint64_t survivor_last_shared(const struct survivor *s, const struct kv_fork *other);
/* Returns the address that its configuration has for a member, or "". */
const char *survivor_address_of(const struct survivor *s, uint64_t id);
/* Prints the command that starts its node. `join` may be NULL. */
void survivor_print_start(const struct survivor *s, const char *address, const char *join, bool uses_tls);

/* Continues its log with the entries that other survivors have after their damage. It must precede any wait, because a
 * writable log frees those entries. */
int survivor_extend(struct survivor *s);
/* Applies one of its entries to the state. Returns 0 or a negative error. */
int survivor_apply(void *survivor, struct kv_offline *state, uint64_t index);
/* Makes `fork` and `state` end at an earlier entry. It does not change the directory. */
int survivor_go_back(struct survivor *s, uint64_t index);
/* Replaces the entries after the fork by empty ones. Their indexes are not reused, because the disks still have data
 * with those addresses and record them as committed. */
void survivor_void_omitted(struct survivor *s, uint64_t term);
/* Builds the state after the entry `last`. */
int survivor_replay(struct survivor *s, uint64_t last);
/* Appends an entry after the last one, and takes the reference to `data`. */
void survivor_append(struct survivor *s, uint64_t term, enum raft_kind kind, struct blob *data);
/* Makes the directory one of another cluster, and waits until that is durable. See log_move_to_cluster(). */
int survivor_move_to(struct survivor *s, uint64_t cluster, uint64_t shared, const struct raft_hard *hard);
/* Waits until the entries that were appended after that are durable. */
int survivor_sync(struct survivor *s);

#endif
