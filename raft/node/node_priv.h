/* node_priv.h - what the files of the node (node*.c) share. Private to raft/. */
#ifndef QFS_RAFT_NODE_PRIV_H
#define QFS_RAFT_NODE_PRIV_H

#include <stdlib.h>

#include "raft/data/data.h"
#include "raft/node/checkpoint.h"
#include "raft/node/clones.h"
#include "raft/node/history.h"
#include "raft/node/log_policy.h"
#include "raft/node/node_links.h"
#include "raft/node/relay.h"
#include "raft/node/thrift.h"
#include "raft/raft.h"

#define NODE_WIRE_VERSION 8u            /* HELLO_ACK adds one for each level in use above LEVEL_0_1, so older nodes refuse it */
#define NODE_PEERS DATA_PEERS           /* members, and guests: nodes whose configuration this node does not share */
#define NODE_DEFERRED_MAX 64            /* messages that wait for entries from disk, per peer */
#define NODE_INFLIGHT_BYTES (32u * MIB) /* proposed and not applied, at the leader */
#define NODE_INFLIGHT_ENTRIES 1024u
#define NODE_APPLY_BYTES (8u * MIB)     /* applied in one turn before the loop gets its turn again */
#define NODE_APPLY_NS (20 * NS_PER_MS)  /* the same, for entries of few bytes and much work */
#define NODE_DIGEST_EVERY 1024u         /* state digests are compared at indexes divisible by this */
#define NODE_DIGESTS 16u
#define SNAP_WINDOW 4u                  /* blocks under way to one follower */
#define SNAP_RETRY_NS (1 * NS_PER_S)
#define SNAP_MOVING_NS (20 * NS_PER_S)  /* the same, while bytes are on their way: a block on a line of 128 kbit/s */

struct peer;

/* Of a state: what it is at an index. */
struct node_digest {
    uint64_t index, value;
};

/* A message whose entries had to come back from disk first; those behind it wait so that their order stays. */
struct deferred {
    struct list link;
    struct peer *peer;
    struct raft_msg msg;
    struct log_fetch fetch;
    bool fetching, ready;
};

/* A checkpoint on its way to a follower that lags behind the log. */
struct snap_out {
    bool active;
    /* It stays on disk until the follower has all blocks. One that has no space for them stops answering. */
    enum { SNAP_RELEASED, SNAP_SENDING, SNAP_STALLED } held;
    uint64_t index, term;
    uint32_t blocks, acked, next;       /* next block to read; acked: the follower has all before it */
    bool reading;                       /* a block is being read: one at a time keeps them in order */
    struct buf last;                    /* the last block */
    uint64_t progress_at;               /* when the follower last asked for something new */
};

struct peer {
    struct node *node;
    bool used, is_member;               /* a guest is no member: kept while its connection to us lasts */
    struct raft_member member;          /* with the address where it answered last, or should */
    char addrs[2][ADDR_MAX];            /* where it may be: the likelier, and another or "" */
    char said[ADDR_MAX];                /* where its latest HELLO says that it is, or "" */
    unsigned dialled;                   /* which of them */
    struct conn *out, *in;              /* we dial `out` and send on it; the peer's own messages come on `in` */
    bool up;                            /* out: HELLO was answered */
    enum format_level level;                   /* the highest that its last HELLO_ACK announced; 0 before the first */
    uint64_t greeted_at;                /* 0 unless `out` is open */
    uint64_t up_at, backoff_ns;
    uint64_t misfit_until;              /* who answered was not this member: until then it is not said once more */
    uint64_t connections;               /* how often `out` has come up */
    struct node_clones clones;
    struct rival *rival;                /* a connection that waits to replace `in`, or NULL */
    struct timer redial;
    struct list deferred;
    uint32_t ndeferred;
    struct thrift *thrift;
    struct snap_out snap;
    struct relay_peer relay;
    struct peer_link link;
    uint64_t in_cluster;                /* the cluster id its HELLO named */
    struct flow {
        uint64_t whole, seen, at;       /* while nothing is under way in parts; as looked at last; and since when */
    } in_flow, out_flow, piece_flow;    /* of in->moved, of conn_flow(out), of relay.in->moved */
    struct node_digest told;            /* its state's, the latest it told */
    struct node_report report;
    uint64_t report_until;              /* when `report` is out of date; 0: none has arrived */
};

/* A snapshot that is coming in: blocks, then the payload that cannot be left to the refill, then the switch. */
struct snap_in {
    bool active;
    uint64_t from, index, term;
    uint64_t sender_term;               /* of the last block */
    uint32_t blocks, next;              /* next block expected */
    uint64_t begun_at;
    uint64_t bytes;                     /* of those before */
    struct log_ckpt *ckpt;
    bool blocked;                       /* the checkpoint writer has no room: the ack waits */
    bool nospace;                       /* not all blocks could be written */
    bool pulling, installing;
    struct ranges ranges;               /* to be pulled; those before range_at were asked for */
    size_t range_at;
    uint64_t gone;
    struct ranges later;                /* nobody who answered has them, and some did not */
    uint64_t retry_at, retry_ns;        /* when `later` is asked for again, 0: not yet; how long that was put off */
    struct repair_tally tally;
    uint64_t deferred_bytes, deferred_ranges;   /* left to the refill */
    uint64_t settled_bytes; /* the part of deferred_bytes that is in settled bands */
    uint64_t older_bytes;               /* while planning: live data that is left before the newest, which cannot wait */
    struct band band;                   /* see incoming_band() */
    bool told_silent;                   /* the log says so */
    struct raft_members members;        /* n 0: it tells none */
    struct history history;
};

/* What node_snap.c remembers between the checkpoints that leaders offer. */
struct node_offers {
    uint64_t pause_until, pause_ns;     /* none is begun before; how long that was for want of space */
    uint64_t lacks;                     /* so much space was missing */
    uint64_t wanted, wanted_from;       /* index of one that came when none could be begun, 0: none; and its sender */
};

/* Committed entries that are read back from the log to be applied. */
struct node_reload {
    bool busy;
    bool again;                         /* the last fetch failed */
    struct log_fetch fetch;
};

/* The entries of the APPEND that is being stepped, and the parts of the one that is being sent. */
struct node_scratch {
    struct raft_entry_meta *metas;
    struct slice *bodies;
    uint32_t metas_cap;
    struct raft_members *configs;
    uint32_t configs_cap;
    struct slice *iov;
    uint32_t iov_cap;
};

/* The samples of node_health.c. */
struct node_health {
    uint64_t durable;                   /* at the last node_check_space() */
    unsigned blocked_checks;            /* consecutive ones without progress */
    uint64_t least_share;               /* of its disks that other programs have left it since work last resumed */
    bool was_refused;                   /* see LOG_OBSTACLE_REFUSAL */
    struct {
        uint64_t index, since;          /* a commit index that is yet to be reached, and when it was sampled */
        uint64_t took_ns;               /* to reach the previous sample */
    } lag;
    struct {
        uint64_t bytes, since;          /* file data that clients have asked for since the last report */
    } reads;
};

struct node {
    struct net *net;
    struct clock *clock;
    struct node_config cfg;
    struct node_sm sm;
    const struct trace *trace;
    struct prng rng;
    struct raft *core;
    struct log *log;
    bool dead;                          /* a fatal error was reported: nothing is done any more */

    struct timer tick, turn, slow;      /* core deadline; end of turn; once in a while: timeouts of transfers and fetches */
    uint64_t slow_at;                   /* when slow fires; 0: it is not armed */
    struct peer peers[NODE_PEERS];
    uint32_t npeers;                    /* places that were ever used */
    struct raft_members members_applied;    /* as of `applied` */
    uint64_t noop_index, named_term;    /* leader: its newest; the term in which it proposed the cluster's name */
    uint64_t moved_at;                  /* leader: when it committed last, or began to have something to commit */

    uint64_t cluster_id;
    uint64_t config_name;               /* the cluster's, as the newest configuration in the log says, applied or not; 0: none */
    uint64_t change_lost;               /* changes of members from this index on were truncated since we took one; 0: none */
    enum raft_role role;
    uint64_t term, leader;
    uint64_t commit, applied, applied_term;
    struct history history;
    struct node_reload reload;
    uint64_t inflight_bytes, inflight_first;    /* leader: proposals of this term, the first one's index */

    struct list reads_new, reads_asked, reads_ready;    /* ready: their id is the index that must have been applied */
    uint64_t read_id;

    struct node_scratch scratch;
    struct buf out;

    struct node_ckpt ckpt;
    struct node_health health;
    struct node_report report;
    struct node_data *data;
    struct relay relay;
    struct links *links;
    struct timer links_timer;
    struct node_handover *handover;
    struct snap_in in;
    struct node_offers offers;
    uint64_t refused, refused_until;    /* that node was refused and will come again: until then it is not said once more */

    struct node_digest digests[NODE_DIGESTS];   /* our own, of the last indexes */
    struct node_digest doubt;           /* the leader's, which is not ours; index 0: there is none */
    uint64_t snapshots_sent, snapshots_installed;
    bool damaged;
};

/* The smallest entry that travels thin: 32 KiB by default. */
/* The write of a single page stays below this size, so that a witness can help to commit it. */
static inline uint32_t node__thin_bytes(const struct node *n)
{
    return (uint32_t)max_u64(n->cfg.inflight_bytes / KIB / (n->cfg.compressed ? NODE_COMPRESSION_FACTOR / 2 : 1), KIB);
}

/* node.c */
void node__core(struct node *n, const struct raft_event *ev, struct raft_update *up);  /* a step, not carried out */
void node__restored(struct node *n, uint64_t index);
void node__sized(struct node *n);                       /* tells the log how large the state is */
void node__append(struct node *n, const struct log_entry *e);
void node__step(struct node *n, struct raft_event *ev);
void node__carry_out(struct node *n, const struct raft_update *up);
void node__msg(struct node *n, struct raft_msg *m, struct slice rest);  /* a decoded message; APPEND: rest has the entries */
void node__wake(struct node *n);                                        /* run the turn's end soon */
void node__peers_busy(struct node *n);
void node__slow_at(struct node *n, uint64_t at);                        /* look at the timeouts then at the latest */
void node__fatal(struct node *n, int err, const char *text);
/* node_digest.c */
void node__digest_note(struct node *n);                 /* `applied` is an index at which digests are compared */
void node__digest_told(struct peer *p, struct slice payload);
void node__digest_doubt(struct node *n);                /* fatal if the leader's differs and nobody else has told */
/* node_peer.c */
void node__peers_stop(struct node *n);
struct peer *node__peer(struct node *n, uint64_t id);
void node__peer_join(struct node *n, const struct raft_member *m, const char *other);
void node__peer_leave(struct peer *p);
void node__send(struct node *n, const struct raft_msg *m);
void node__send_now(struct peer *p, const struct raft_msg *m); /* bypasses thrift.h */
void node__hang_up(struct conn **c);                    /* closes it without a callback; it may be NULL */
void node__send_side_hello(struct peer *p, struct conn *c, const char *purpose); /* on a further connection */
/* node_members.c */
struct raft_members node__first_members(const struct node *n);
const char *node__own_addr(const struct node *n);
bool node__has_moved(const struct node *n);
const char *node__hello_addr(const struct node *n);
void node__peers_fit(struct node *n);
struct blob *node__members_entry(const struct raft_members *ms, uint64_t cluster);
void node__members_append(struct node *n, const struct raft_update *up);
void node__members_applied(struct node *n, uint64_t index, struct slice data);
void node__members_block(const struct node *n, struct buf *block);
int node__members_from_block(struct slice block, struct raft_members *out, uint64_t *cluster, struct history *history);
uint32_t node__members_recovered(struct node *n, uint64_t checkpoint, struct raft_members out[3]);
void node__name_cluster(struct node *n);
void node__adopt_name(struct node *n, uint64_t cluster); /* if it has none */
bool node__members_again(struct node *n);

/* checkpoint_send.c */
void node__snap_start(struct node *n, struct peer *p);
void node__snap_stop(struct node *n, struct peer *p, bool failed);
void node__snap_acked(struct node *n, struct peer *p, struct slice payload);
void node__snap_send_timeouts(struct node *n, uint64_t now);

/* node_snap.c */
void node__snap_frame(struct node *n, struct peer *p, struct slice payload);
void node__snap_in_abort(struct node *n);
void node__snap_in_wanted(struct node *n);
void node__snap_install(struct node *n, bool keep_suffix);      /* the core's answers to SNAPSHOT_RECEIVED */
void node__snap_ignore(struct node *n);
void node__snap_peer_up(struct node *n);
void node__snap_status(const struct node *n, struct node_status *out);
void node__snap_timeouts(struct node *n, uint64_t now);

/* node_data.c */
void node__data_init(struct node *n);

/* node_health.c */
/* As node__sized(). It reports at once a limit, or that log_waste() has fallen. */
void node__report_changes(struct node *n, uint64_t former_waste);
void node__health_status(struct node *n, struct node_status *out);

/* node_due.c */
struct node_log_decision node__decide(struct node *n);
void node__ckpt_cover(struct node *n);                                  /* requests one after much compaction or repair */
void node__ckpt_reclaim(struct node *n); /* once a second */
void node__ckpt_request(struct node *n, uint64_t after);                /* to be repeated until there is one beyond `after` */
void node__ckpt_advance(struct node *n, struct slice payload);          /* handles RAFT_FRAME_ADVANCE */

/* node_report.c */
void node__report_send(struct node *n);
void node__report_received(struct peer *p, struct slice payload);

/* node_formats.c */
void node__level_text(enum format_level level, char out[ADDR_MAX]); /* for the address field of HELLO_ACK */
enum format_level node__level_parse(const char *text);
bool node__outdated(const struct peer *p);              /* it is known to lack the level in use */

#endif
