/* kv.h - the one door of kv/: the replicated store. A server (one a node) applies the commands of the log to the map
 * and answers clients; a client finds the leader, numbers its operations and repeats them under the same number until
 * an answer or a deadline. All of it over the doors of base/doors.h.
 *
 * An operation is a whole filesystem or key/value operation, executed atomically where the data is. Its arguments are
 * one flat struct; the table KV_OPS (kv/proto/ops.h) says which fields each operation carries, and the wire form (kv/op.c) follows the
 * table. */
#ifndef QFS_KV_H
#define QFS_KV_H

#include "fs/fs.h"
#include "kv/proto/copies.h"
#include "kv/proto/feed.h"
#include "kv/proto/lease.h"
#include "kv/proto/make.h"
#include "kv/proto/named.h"
#include "kv/proto/recovery.h"
#include "kv/proto/snapshot.h"
#include "kv/proto/volume.h"
#include "kv/lock/lock.h"
#include "raft/raft.h"

#define KV_DATA_MAX (4u * 1024 * 1024)      /* of one operation; larger values go through a mount */
#define KV_WINDOW 1024u                     /* unanswered changes of one session */
#define KV_RELEASE_MAX 16384u               /* inos of one RELEASE */
#define KV_VERSION (LEVEL_NEWEST + 2u)      /* each level has its own client protocol */

static inline uint32_t kv_version_of(enum format_level level) { return level + (KV_VERSION - LEVEL_NEWEST); }
static inline enum format_level kv_level_of(uint32_t version) { return version - (KV_VERSION - LEVEL_NEWEST); }

struct kv_reply {
    int32_t status;                     /* >= 0, or a negative error of base/err.h */
    struct fs_attr attr;
    uint64_t off;
    struct slice data;
    uint64_t index;                     /* log index at which a change took effect, or a query was answered */
    struct slice update;                /* for a lease holder: kv_lease_renewal and images. Absent from a repeated reply.
                                         * A query of a write-back mount gets a renewal that holds only the time */
};

struct kv_statfs {
    uint64_t total, avail;              /* bytes of the leader's disk; what files can still take */
    struct fs_usage used;
    struct fs_amount limit;             /* of a volume, or zero; for a mount, the nodes' memory also limits the files */
};

const char *kv_code_name(enum kv_code code);                    /* NULL: no such operation */
bool kv_is_change(enum kv_code code);
/* Wire forms. Decoders borrow from the input; 0 or QE_FRAME. kv_op_encode puts `data` last, so that it has one place:
 * *data_at (may be NULL) is its offset in what was appended. */
void kv_op_encode(const struct kv_op *op, struct buf *out, size_t *data_at);
int kv_op_decode(struct slice in, struct kv_op *out);
void kv_reply_encode(enum kv_code code, const struct kv_reply *r, struct buf *out);
int kv_reply_decode(enum kv_code code, struct slice in, struct kv_reply *out);
int kv_statfs_decode(struct slice in, struct kv_statfs *out);
/* A statfs waits for removals that weigh a megabyte. Empty files have a weight too, because they free inodes. */
static inline uint64_t kv_removal_weight(uint64_t bytes, uint64_t files) { return bytes + files * 4 * KIB; }
/* Iterates over the data of READDIR and LIST. False at the end (or at damage: then r->bad). */
bool kv_dirent_next(struct reader *r, struct slice *name, struct fs_attr *attr);

/* ---- transactions: compare and set over several keys, all or nothing -----------------------------------------------
 * The conditions are looked at in their order; if all hold, the steps of `then` are executed, else (at the first that
 * does not) those of `otherwise`. Steps see what the ones before them did. A step or condition that cannot be done
 * (ENOTDIR, EISDIR, EFBIG ...) undoes all of it; only GET and DELETE of an absent key are no failure: their result
 * is -ENOENT. It is one command of the log, so nobody sees a part of it.
 *
 * A key's version is the pair (inode number, attr.version): it names one state of the contents and never comes
 * back, also when the key is deleted and made anew. */
#define KV_TXN_MAX 128u                     /* conditions; steps of a branch */
#define KV_TXN_ANSWER_MAX (64u * 1024)      /* attributes, inline bytes and places of bytes of all GETs of a branch */

enum kv_cond_kind {
    KV_IF_ABSENT = 1,
    KV_IF_PRESENT,
    KV_IF_VALUE,                            /* the whole contents are `value` */
    KV_IF_VERSION,                          /* ino and version are these */
    KV_IF_EQUAL_AT,                         /* the leader's only, in place of IF_VALUE (kv/txn_leader.c): at this */
    KV_IF_OTHER_AT,                         /* version the contents are `value`, or are not */
};
struct kv_cond {
    enum kv_cond_kind kind;
    struct slice key, value;
    uint64_t ino, version;
};
struct kv_step {
    enum kv_code code;                      /* KV_GET, KV_DELETE, or one of kv_stores_value() */
    struct slice key, value;
};
enum kv_txn_branch { KV_TXN_OTHERWISE, KV_TXN_THEN, KV_TXN_FAILED };
struct kv_txn {
    unsigned nconds, nsteps[2];             /* steps[KV_TXN_THEN], steps[KV_TXN_OTHERWISE] */
    struct kv_cond conds[KV_TXN_MAX];
    struct kv_step steps[2][KV_TXN_MAX];
};
/* E2BIG: more than KV_TXN_MAX; EFBIG: more than KV_DATA_MAX bytes; EINVAL: no such condition or step. */
int kv_txn_encode(const struct kv_txn *t, struct buf *out);
/* Borrows from the input. QE_FRAME for all that kv_txn_encode does not make. */
int kv_txn_decode(struct slice in, struct kv_txn *out);
/* What a step did. status: 0, -ENOENT (GET, DELETE), QE_GONE (GET: the answer was asked for so late that the bytes of
 * that moment are no longer kept). attr: of GET, PUT, APPEND with status 0. */
struct kv_txn_result {
    enum kv_code code;
    int32_t status;
    struct fs_attr attr;
    struct slice value;
};
/* The next of a reply's data; false at the end (or at damage: then r->bad). */
bool kv_txn_next(struct reader *r, struct kv_txn_result *out);
/* Of a reply with KV_TXN_FAILED: which one could not be done. `in` is KV_TXN_FAILED for a condition. */
struct kv_txn_failure {
    enum kv_txn_branch in;
    unsigned at;                            /* from 0 */
    int32_t err;
};
int kv_txn_failure_decode(struct slice data, struct kv_txn_failure *out);

/* ---- watching keys ---------------------------------------------------------------------------------------------------
 * An event says that at a revision (the index of the log entry) a key was put - it came to be, or its contents
 * changed - or deleted. All ways to change keys make them: kv operations and a mount's, renames also of directories
 * (a delete for each old key, then a put for each new one). Changes of attributes alone make none, except those of an
 * entry's flags or holder (kv/proto/entries.h); contents are not carried.
 * Events of one revision are numbered by their position in it. Whoever applies all events to a listing of an
 * earlier revision has the set of keys of the later one. */
enum kv_event_type { KV_EVENT_PUT = 1, KV_EVENT_DELETE = 2 };
struct kv_event {
    uint64_t revision;
    uint32_t position;
    enum kv_event_type type;
    struct slice key;
    uint64_t ino, version, size;            /* of a put: as the attributes of the file then */
};
/* An event's wire form; false at the end (or at damage: then r->bad). */
bool kv_event_next(struct reader *r, struct kv_event *out);

/* ---- server: one a node ------------------------------------------------------------------------------------------ */

enum kv_defrag {
    KV_DEFRAG_ON,
    KV_DEFRAG_OFF,
    KV_DEFRAG_EAGER,                    /* for the simulator: rewrites any two fragments, even while they are being written */
};

#define KV_HASH_BYTES 32U
typedef void kv_hash_fn(struct slice bytes, uint8_t out[KV_HASH_BYTES]);

struct kv_memory {
    uint64_t limit;     /* what the node may use in all, whatever other programs do; 0: unknown */
    uint64_t used;      /* by the node itself, without the free parts of its heap */
    uint64_t available; /* what it can still get now */
};

struct kv_server;
struct kv_server_config {
    const char *listen;                 /* address for peers and clients */
    struct node_config node;
    const struct trace *trace;
    void (*fatal)(void *arg, int err, const char *text);        /* stop the process */
    void *fatal_arg;
    void (*process_status)(struct kv_server *s, struct buf *out); /* appends fields to the status; may be NULL */
    /* Measures the memory. `local` members, this one included, run on this machine. It may be NULL. */
    struct kv_memory (*memory)(void *arg, unsigned local);
    void *memory_arg;
    kv_hash_fn *hash;                       /* for comparisons with another cluster; may be NULL */
    fs_compress_fn *compress;           /* may be NULL */
    fs_expand_fn *expand;               /* Without it, compressed data cannot be read. */
    enum kv_defrag defrag;
    uint64_t band_bytes;                /* for the simulator: the largest band; 0: 1 GiB */
    bool manual_bands;                  /* for the simulator: the leader does not cut or assign bands by itself */
    /* Connections: of clients, and of those that have not said yet who they are (5 s at most). 0: the most there may
     * be. A process that may open fewer files sets less; it also needs some 300 for its disk and its peers. */
    uint32_t clients_max, strangers_max;
};
#define KV_CLIENTS_MAX 16384u
#define KV_STRANGERS_MAX 1024u
/* Recovers (blocking) and starts. On failure a negative error and a text for the user in `why`. */
int kv_server_new(struct disk *disk, struct net *net, struct clock *clock, const struct kv_server_config *config,
                  struct kv_server **out, struct buf *why);
void kv_server_free(struct kv_server *s);
/* A clean stop: hands leadership over where there is someone to take it, then calls done (also after 1 s at most). */
void kv_server_stop(struct kv_server *s, void (*done)(void *arg), void *arg);
/* The facts of `quorumfs status` as lines "key value\n". */
void kv_server_status(struct kv_server *s, struct buf *out);
bool kv_server_has_revoked(const struct kv_server *s, const struct identity *id);
struct node *kv_server_node(struct kv_server *s);               /* for tests and the simulator */
struct omap *kv_server_map(struct kv_server *s);                /* for checkers */

/* ---- client ------------------------------------------------------------------------------------------------------ */

/* How a mount describes itself in `status`. KV_MOUNT is set whenever another flag is. */
enum { KV_MOUNT = 1, KV_MOUNT_WRITEBACK = 2, KV_MOUNT_STRICT = 4, KV_MOUNT_READ_ONLY = 8, KV_MOUNT_SOFT = 16, KV_MOUNT_SUBDIR = 32 };

struct kv_client_config {
    const char *const *addrs;           /* members to begin with; it learns the others */
    unsigned naddrs;
    const char *name;                   /* text for `status`: host, mount point */
    char host[IDENTITY_NAME_MAX + 1];   /* for `top`; if it is empty, the client does not introduce itself */
    bool mount;                         /* this session keeps files open */
    uint8_t mount_mode;                 /* KV_MOUNT and its flags, or 0 */
    bool gateway;                           /* it dials only `addrs`, and has a follower forward its connection */
    uint32_t ttl_ms;                    /* session expiry; 0: 60 s */
    uint32_t stage_bytes;               /* the smallest change that is staged; 0: 64 KiB, or more for a distant leader */
    fs_compress_fn *compress;           /* for writes, while the cluster asks for that; may be NULL */
    uint64_t seed;
    const struct trace *trace;
    /* The session was lost (expired while the client could not reach the cluster): every change that was sent and not
     * answered has got QE_SESSION, and a new session is being opened. May be NULL. */
    void (*session_lost)(void *arg);
    /* There are nameless files that this session owes an answer for: query KV_OWED, answer with KV_RELEASE. May be
     * NULL. */
    void (*owed)(void *arg);
    /* Precedes owed() when a change waits at the leader for the space of those files. May be NULL. */
    void (*space_needed)(void *arg);
    void *arg;
};
struct kv_client;
struct kv_client *kv_client_new(struct net *net, struct clock *clock, const struct kv_client_config *config);
/* Unanswered calls are dropped without an answer. */
void kv_client_free(struct kv_client *c);
/* Answers what is under way, closes the session and calls done; gives up at the deadline (ns of the clock). */
void kv_client_close(struct kv_client *c, uint64_t deadline, void (*done)(void *arg), void *arg);
uint64_t kv_client_session(const struct kv_client *c);          /* 0: none open */
/* Once the open session of this client, which is no mount, has been lost, all its changes fail with QE_SESSION. */
void kv_client_bind_session(struct kv_client *c);
/* The time in the last kv_reply.update, or 0. With KV_MOUNT_WRITEBACK, no change that a reply has shown is later. */
int64_t kv_client_leader_time(const struct kv_client *c);
/* Returns whether a leader has greeted this client, or the one whose session it continues. */
bool kv_client_has_met_leader(const struct kv_client *c);
/* Returns the highest level that a leader has reported, and LEVEL_FLOOR before the first has.
 * Operations of higher levels fail with -EOPNOTSUPP. */
enum format_level kv_client_level(const struct kv_client *c);
/* Returns when the client last saw a part of a large frame come or go. It looks each second while calls wait. */
uint64_t kv_client_passed_at(const struct kv_client *c);
/* Returns true if the leader has reported that a session subscribes to the change feed. */
bool kv_client_feed_wanted(const struct kv_client *c);
/* Changes whenever the subscriptions may have lapsed, which makes the store forget the sessions that send close hints. */
uint32_t kv_client_feed_lapses(const struct kv_client *c);
/* Tells the leader, if one is connected, about the pages that a mount keeps. `paths` has a text16 for some of the files.
 * `status` shows a report for KV_KEPT_REPORT_NS. */
#define KV_KEPT_PATHS_MAX 8u
#define KV_KEPT_REPORT_NS (10 * NS_PER_S)
void kv_client_report_kept(struct kv_client *c, uint64_t files, uint64_t bytes, struct slice paths);
/* Returns true if the client reaches the cluster through a unix socket. */
bool kv_client_is_local(const struct kv_client *c);
/* Why a node would not serve this client, as it said last; empty where none has since the last answer. */
const char *kv_client_refusal(const struct kv_client *c);
/* Describes why the client has not reached a leader, and returns `out`. The text is empty if no reason is known. */
#define KV_EXPLANATION_MAX 4096
const char *kv_client_explain(const struct kv_client *c, char out[KV_EXPLANATION_MAX]);
/* If calls have been waiting for long, describes the cause and the remedy in `out` and returns it; otherwise NULL. The
 * client also logs this text. */
const char *kv_client_waiting(const struct kv_client *c, char out[KV_EXPLANATION_MAX]);
/* Returns the certificate error if the client has never connected and every reachable address has failed with one, else 0.
 * Waiting cannot help then, so calls that have a deadline time out immediately. */
int kv_client_rejected(const struct kv_client *c);

/* From now on, READ and SNAPSHOT_READ go to a node on this machine, or else to a follower, and remain linearizable. The caller
 * spares the leader all work by setting op.off2: for READ to a committed version that its lease proves current, and for
 * SNAPSHOT_READ to the log index of the snapshot. Without it, the leader answers a READ of at most `small_bytes` itself. */
#define KV_SMALL_READ 4096u
void kv_client_read_nearby(struct kv_client *c, uint32_t small_bytes);
/* Where the data of those reads came from. A leader on this machine counts as local. */
struct kv_read_stats {
    uint64_t local_bytes, follower_bytes, leader_bytes;
    uint64_t fallbacks;                 /* reads that were repeated at the leader */
};
struct kv_read_stats kv_client_read_stats(const struct kv_client *c);
/* Such a client also hands large changes to a follower on this machine, which passes them on (kv/server/data/stage.h). */
struct kv_stage_stats {
    uint64_t staged_bytes;              /* of changes that the leader got that way */
    uint64_t fallbacks;                 /* changes that were handed over, and then sent to the leader after all */
};
struct kv_stage_stats kv_client_stage_stats(const struct kv_client *c);

/* One operation. The struct is the caller's until done() - called exactly once, from the loop - has been entered; the
 * slices of op are borrowed only during kv_call(). Without a deadline it waits and repeats until there is an answer;
 * a change keeps its number, so it happens once. With a deadline: -ETIMEDOUT means that a change may or may not have
 * happened. Changes are sent in the order of the calls. */
struct kv_call {
    struct kv_op op;
    uint64_t deadline;                  /* ns, 0: none */
    uint64_t silence;                   /* if set, the deadline moves to this long after the client last moved data */
    void (*done)(struct kv_call *call, const struct kv_reply *reply);   /* reply lives during the call */
    void *arg;
    uint64_t session, seq;              /* the client tells the number it sends a change under; 0: none so far */
    void *priv;                         /* the client's */
};
void kv_call(struct kv_client *c, struct kv_call *call);
/* The same for a call that times out only after `silence_ms` without a transfer. 0 means no limit. */
void kv_call_patiently(struct kv_client *c, struct kv_call *call, uint64_t silence_ms);
/* Learns by how many bytes compression has shortened a call. It must not use the client. */
typedef void kv_shrunk_fn(struct kv_call *call, size_t savings);
/* Like kv_call(), but the operation's bytes must stay unchanged until done(), so that a thread can compress them. If they
 * shrink, `shrunk` is called, perhaps before this returns. */
void kv_call_in_place(struct kv_client *c, struct kv_call *call, kv_shrunk_fn *shrunk);
/* Returns by how many bytes compression would shorten an operation. That takes as long as compressing it. */
size_t kv_client_savings(const struct kv_client *c, const struct kv_op *op);
/* done() is called with -EINTR before this returns. A change may still happen, as after -ETIMEDOUT, but not any more once a
 * later one has been answered. */
void kv_cancel(struct kv_client *c, struct kv_call *call);
/* Cancels the call only if it can never take effect: it is a query, or a change that has never been sent. Returns true
 * after calling done() with -EINTR. Otherwise the call continues unchanged. */
bool kv_withdraw(struct kv_client *c, struct kv_call *call);

/* Watches a key, or all keys with a prefix. Events come in order, each once, whatever happens to leaders and connections:
 * the client goes on elsewhere from where it is. `revision` and `position` say from where on: 0, 0: from now on (from
 * what the leader has applied when it hears of it). The client moves them along: all before that place has been told,
 * so a later watch that begins with them goes on without gap or repetition.
 * The struct is the caller's until ended() has been entered or kv_watch_cancel() has returned; `key` is borrowed only
 * during kv_watch(). All callbacks come from the loop and may call everything. */
struct kv_watch {
    struct slice key;                   /* at most FS_KEY_MAX bytes */
    bool prefix;
    uint64_t revision;
    uint32_t position;
    void (*event)(struct kv_watch *w, const struct kv_event *ev);
    /* revision or position have moved, at the latest a second after something happened; the first time: it has begun.
     * May be NULL. */
    void (*moved)(struct kv_watch *w);
    /* The end, once. QE_GONE: events at that place are no longer kept (the servers keep some 250,000 and forget them at
     * a restart); from `from` on they are. QE_BUSY: the server has too many watches. QE_STOPPED: the client closes.
     * `why` is for people. */
    void (*ended)(struct kv_watch *w, int err, uint64_t from, struct slice why);
    void *arg;
    void *priv;                         /* the client's */
};
void kv_watch(struct kv_client *c, struct kv_watch *w);
void kv_watch_cancel(struct kv_client *c, struct kv_watch *w);     /* no more callbacks */

/* Asks one node (leader or not) for its status text: connects by itself. done(err, text), once. */
struct kv_status_call {
    char addr[ADDR_MAX];
    uint64_t deadline;
    void (*done)(struct kv_status_call *call, int err, struct slice text);
    void *arg;
    void *priv;
};
void kv_status(struct net *net, struct clock *clock, struct kv_status_call *call);

/* Asks one node, which should lead, to change the cluster, and waits until that is complete, for wait_ms at most.
 * done(err, text): 0; -EALREADY: it was so before; QE_NOT_LEADER: leader and leader_addr say who leads, if known; else
 * the text says why not. -EAGAIN: a learner that is to be promoted has not caught up in time. */
enum kv_admin_what {
    KV_ADMIN_ADD = NODE_CHANGE_ADD,             /* member id at member_addr, as a learner */
    KV_ADMIN_PROMOTE = NODE_CHANGE_PROMOTE,     /* learner id gets a vote as soon as it has caught up */
    KV_ADMIN_REMOVE = NODE_CHANGE_REMOVE,
    KV_ADMIN_TRANSFER = 4,                      /* leadership to id; 0: to whoever has most */
    KV_ADMIN_SCRUB = 5,                         /* any node: node_scrub() with id as the rate; the text is its result */
    KV_ADMIN_MOVE = NODE_CHANGE_MOVE,           /* member id is now at member_addr */
    KV_ADMIN_REMOVE_FORCED = 7,                 /* even if the member has last copies (kv/proto/copies.h) */
    KV_ADMIN_LOST_RANGES = 8,                   /* any node: some of node_scrub_status.lost from number id on,
                                                 * as lines of index, offset and length */
    KV_ADMIN_TRIAL = 9,                         /* any node since 0.12.0: a page of raft/trial.h without member id, from
                                                 * the index and offset in member_addr. The text is a line with the next
                                                 * index and offset, and then lines as above. */
};
#define KV_ADMIN_WAIT_MAX_MS (3600u * 1000)
struct kv_admin_call {
    char addr[ADDR_MAX];                /* whom to ask */
    uint64_t deadline;                  /* ns, 0: none; later than the node's wait */
    enum kv_admin_what what;
    uint64_t id;
    char member_addr[ADDR_MAX];
    uint32_t wait_ms;
    uint64_t leader;                    /* of the answer */
    char leader_addr[ADDR_MAX];
    void (*done)(struct kv_admin_call *call, int err, struct slice text);
    void *arg;
    void *priv;
};
void kv_admin(struct net *net, struct clock *clock, struct kv_admin_call *call);

#endif
