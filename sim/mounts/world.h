/* world.h - what the files of sim/mounts share. */
#ifndef QFS_SIM_MOUNTS_WORLD_H
#define QFS_SIM_MOUNTS_WORLD_H

#include "mount/cache/cache.h"
#include "kv/store/query.h"
#include "sim/check/check_log.h"
#include "sim/mounts/mounts.h"

#define ACTORS_MAX   5u
#define THREADS_MAX  3u
#define KNOWN_MAX    12u
#define LOANS_MAX    16u
#define TOP_NAME     "shared"  /* Actors change only what is below this directory. */
#define OUTSIDE_NAME "outside" /* The runs of border.c have a second one. */

/* One call. Its times are ticks, which put all calls, replies and log entries into one order. */
struct event {
    unsigned life;
    struct buf op;              /* empty for a sync */
    uint64_t invoked, returned; /* returned 0: never */
    uint64_t invoked_ms, returned_ms;
    int32_t status;
    uint64_t digest;
    bool name_only;        /* The kernel answered a LOOKUP, so the digest is only the inode number. */
    bool walks;            /* The call had CACHE_WALK. */
    uint64_t epoch;        /* of a change that completed locally; otherwise 0 */
    uint64_t losses;       /* how many the cache had reported when the call returned */
    uint64_t session, seq; /* of a synchronous change */
    uint64_t off, created; /* from the reply */
    int64_t ctime;         /* likewise */
    size_t listed;         /* the entries in a reply to READDIR that stops before the end */
    bool from_cluster;     /* The cache had no part in the reply. */
    bool is_spared;        /* It is outside the volume that writes back, and independent of the stream. */
    bool committed;        /* Set by the checker. */
    bool excused;          /* Set by the checker: the call may have seen a change that was lost or applied late. */
};

struct thread {
    struct actor *actor;
    struct timer timer;
    struct kv_call call;
    size_t event;
    bool busy;
    struct loans_change change;
};

/* A model of the kernel's cache. */
struct kernel_loan {
    struct fs_attr attr;
    uint64_t attr_until;
};

struct kernel_name {
    struct loans_name at;
    uint64_t ino; /* 0 if the name is absent */
    uint64_t until;
};

/* A mount, or a client without a cache. */
struct actor {
    struct world *world;
    unsigned proc, life;
    struct kv_client *client;
    struct cache *cache;
    struct cache_config config;
    uint64_t local_changes;
    struct thread threads[THREADS_MAX];
    struct kernel_loan loans[LOANS_MAX];
    struct kernel_name names[LOANS_MAX];
    struct kernel_gate *gate;
    uint64_t dirs[KNOWN_MAX], files[KNOWN_MAX];
    uint64_t top, foreign; /* foreign: an inode of the swarm's workload */
    uint32_t change_percent;
    uint64_t scanned; /* the directory that it is working through, or 0 */
    unsigned scan_step;
    struct kv_op next; /* continues its last write, without data, or displaces the file that it has just found */
    enum { ACTOR_RUNNING, ACTOR_UPGRADING, ACTOR_ENDING } state;
    struct sim_event recovery;
};

/* What TOP_NAME is. The last is a volume whose entries the actor without a cache uses. */
enum top_kind { TOP_DIRECTORY, TOP_VOLUME, TOP_ENTRIES };

struct world {
    struct sim_cluster *cluster;
    struct prng rng;
    struct sim_mount_sums *sums;
    struct actor actors[ACTORS_MAX];
    unsigned nactors, lives;
    unsigned nthreads, names, known;
    uint32_t ttl_ms, rest_percent;
    bool faults, finishing;
    enum top_kind top;
    bool volume_exists;
    struct sim_border *border; /* may be NULL */
    bool solo, solo_injured;   /* The first actor writes alone. The others act only during its outages. */
    struct event *events;
    size_t nevents, capacity;
    uint64_t tick;
    struct buf applied; /* the u64 tick at which each log entry was first applied */
    struct buf data, key, txn;
    struct sim_event fault;
};

static inline uint64_t sim__tick(struct world *w)
{
    while (w->applied.n / sizeof(uint64_t) <= sim_applied_begun(w->cluster->checks)) put_u64(&w->applied, ++w->tick);
    return ++w->tick;
}

/* Pages and lease limits are tiny, and the actors scan directories. */
static inline bool sim__is_tiny(const struct world *w) { return w->cluster->opt.seed % 2; }

static inline bool sim__is_watched(const struct world *w)
{
    return w->cluster->opt.seed >= SIM_WATCHED_SEEDS && w->cluster->opt.seed % SIM_WATCHED_EVERY == 0;
}

static inline bool sim__is_watcher(const struct actor *a) { return sim__is_watched(a->world) && a != a->world->actors; }

static inline bool sim__is_walked(const struct world *w)
{
    return w->cluster->opt.seed >= SIM_WALK_SEEDS && w->cluster->opt.seed % SIM_WATCHED_EVERY == 1;
}

static inline struct clock *sim__clock_of(const struct actor *a)
{
    return sim_clock(a->world->cluster->world, a->proc);
}

static inline size_t sim__name_slot(struct loans_name at) { return hash64(at.dir, at.name.p, at.name.n) % LOANS_MAX; }

/* run.c */
void sim__after_local_change(struct actor *a, enum kv_code code);

/* actor.c */
void sim__actor_start(struct actor *a);
void sim__actor_kill(struct actor *a);

/* border.c. The functions take NULL for a run without a border. */
struct sim_border *sim__border_new(struct world *w, unsigned proc);
void sim__border_free(struct sim_border *b);
bool sim__border_spares(const struct sim_border *b, const struct kv_op *op);
/* Returns the directory OUTSIDE_NAME, or 0 until an actor has found it. */
uint64_t sim__border_outside(const struct sim_border *b);
/* Takes a call that has just returned. Returns the rule that it has broken, or NULL. */
const char *sim__border_observe(struct sim_border *b, const struct kv_op *op, const struct kv_reply *reply,
                                const struct event *e);
/* Whether a command that turned the option off has returned between these ticks. */
bool sim__border_was_turned_off(const struct sim_border *b, uint64_t after, uint64_t before);

/* gate.c. The caller frees the result of the first, and the second is the cache's hook. */
struct kernel_gate *sim__gate_new(void);
bool sim__expire(void *actor, uint64_t dir, struct slice names, uint64_t ticket);
/* Calls resume() when the kernel would use or send the thread's call, which looks up or changes a name in `dir`, or in
 * none if that is 0. A change holds the directory's lock until sim__leave_directory(), which follows each reply. */
void sim__enter_directory(struct thread *t, uint64_t dir, void (*resume)(struct thread *t));
void sim__leave_directory(struct thread *t, const struct event *call);

/* draw.c. The slices are valid until the next draw, except for file names, which are constants. Code 0 is a sync. */
struct kv_op sim__draw_op(struct actor *a);
void sim__learn(struct actor *a, const struct kv_op *op, const struct kv_reply *reply);

struct checker {
    struct world *world;
    struct kv__store *store;
    struct buf steps;
    struct buf unpacked;    /* a struct buf with each streamed write that was packed; they count as further entries */
    struct omap *positions; /* finds events by (session, seq), and local changes by (0, epoch, tick) */
    struct omap *executed;
    struct omap *epochs;  /* struct opened */
    struct omap *touched; /* the tick of each inode's last change */
    struct sim_entries *entries;
    struct buf expected; /* the files that rescued.c will look for */
    struct reader batch;
    uint64_t index, next_ino;
    int64_t birth;
    struct kv__result result;
};

/* rescued.c. Call the first when the reference store has reached the last change of a loss, and the second at the end.
 */
void sim__expect_rescue(struct checker *k, const struct event *last);
void sim__check_rescues(struct checker *k);

/* entries.c. The last two follow the store that applies the log. `call` is NULL if nobody recorded a reply. */
struct sim_entries *sim__entries_new(void);
void sim__entries_free(struct sim_entries *e);
void sim__entries_after_change(struct checker *k, const struct kv_op *op, const struct event *call);
void sim__entries_after_batch(struct checker *k);

/* check.c */
__attribute__((noreturn)) void sim__reject(const struct world *w, const struct event *e, const char *why);
struct kv_op sim__decoded(struct slice bytes);
/* These use the reference store. The first returns the digest of the reply, and the second fills k->result. */
uint64_t sim__run_change(struct checker *k, const struct kv_lease_record *change, uint64_t index, const uint8_t *entry);
void sim__run_query(struct checker *k, const struct kv_op *op);
uint64_t sim__reply_digest(enum kv_code code, const struct kv_reply *reply);
/* The same for a call with CACHE_WALK. */
uint64_t sim__walk_digest(enum kv_code code, const struct kv_reply *reply);
void sim__check_mounts(struct world *w);

#endif
