/* cluster.h - what commands, set-up and monitoring share: exit codes, the cluster to talk to, and a blocking client. */
#ifndef QFS_CLUSTER_H
#define QFS_CLUSTER_H

#include <stdio.h>

#include "base/address.h"
#include "io/io.h"
#include "kv/client/request.h"
#include "kv/space/safety.h"
#include "util/number.h"
#include "util/pidfile.h"

/* Exit codes of every subcommand. */
enum {
    EXIT_OK = 0,
    EXIT_FAILED = 1,      /* the operation failed; stderr says what and why */
    EXIT_USAGE = 2,       /* the command line makes no sense */
    EXIT_UNREACHABLE = 3, /* no answer from the cluster within the time allowed */
    EXIT_ABSENT = 4,      /* no such key */
    EXIT_CONFLICT = 5,    /* cas: the value was another one; txn: a condition did not hold */
    EXIT_GONE = 6,        /* watch: events of that revision are no longer kept */
    EXIT_PARTIAL = 7,     /* backup --skip-damaged has left out files */
};

/* The message that goes with EXIT_UNREACHABLE. */
#define NO_ANSWER_TEXT "no answer from the cluster in time (`quorumfs status` shows its members)"

/* Prints "quorumfs: text" to stderr and returns `code`. */
__attribute__((format(printf, 2, 3))) int fail(int code, const char *fmt, ...);
/* The same for a note or a warning, which does not end the command. */
#define notice(...) ((void)fail(EXIT_OK, __VA_ARGS__))
/* As fail(), with a hint at --help. Returns EXIT_USAGE. */
__attribute__((format(printf, 2, 3))) int usage_error(const char *command, const char *fmt, ...);
/* For JSON, which takes no other bytes than UTF-8. The caller frees it. */
char *base64_of(struct slice s);

/* ---- clusters ---- */

struct cluster {
    struct raft_member members[RAFT_PEERS_MAX];
    unsigned n;
    bool guessed;    /* the numbers: by the order, for the list has bare addresses */
    bool patient;    /* The command has --timeout, and waits that long even if no leader is in sight. */
    char dir[4096];  /* of a cluster made by `up`: its directory, absolute; else "" */
    char path[4096]; /* the directory of CLUSTER:/PATH, as "/a/b"; else "" */
};

/* SPEC: "ADDR,ADDR,...", "ID=ADDR,ID=ADDR,..." or a directory made by `up`. NULL: $QUORUMFS_CLUSTER, else the cluster
 * that the current directory lies in. Prints what is wrong; 0 or EXIT_USAGE. */
int cluster_parse(const char *command, const char *spec, struct cluster *out);
/* The same for a command that obeys a ":/PATH" after SPEC, which cluster_parse() refuses. See scope.h. */
int cluster_parse_with_path(const char *command, const char *spec, struct cluster *out);
/* Reads any form of SPEC without printing. 0 or a negative errno. */
int cluster_read(const char *spec, struct cluster *out);
const char *cluster_variable(void); /* $QUORUMFS_CLUSTER, or NULL if it is unset or empty */
/* An "ADDR,ADDR,..." or "ID=ADDR,ID=ADDR,..." of different ids into an empty *out. 0 or -EINVAL. */
int cluster_list(const char *spec, struct cluster *out);
/* Finds the cluster in $QUORUMFS_CLUSTER, else that of the mount that contains `path` (NULL: the current directory). */
bool cluster_of_path(const char *path, struct cluster *out);
/* Reads DIR/cluster. 0 or a negative errno. */
int cluster_load(const char *dir, struct cluster *out);

/* ---- a client for one command ---- */

struct cli_client {
    struct io_loop *loop;
    struct kv_client *kv;
    struct trace trace;
    bool finished;
    bool polling; /* timeouts are expected, so cli_call() reports only refusals */
};
void cli_client_open(struct cli_client *c, const struct cluster *cluster, const char *name);
void cli_client_close(struct cli_client *c);
/* It gives up with -ETIMEDOUT after `timeout_ms` without a transfer, and explains refusals on stderr. */
struct kv_waiter cli_waiter(struct cli_client *c, uint64_t timeout_ms);
/* Short for kv_ask() with that waiter. */
int cli_call(struct cli_client *c, const struct kv_op *op, uint64_t timeout_ms, struct kv_reply *reply,
             struct buf *data);
/* To stderr: why a node would not serve this client, if one has said so. cli_call() does it by itself. */
void cli_print_refusal(const struct cli_client *c);

/* Requests to one node, which wait for its reply (request.c). Each returns 0 or a negative error, and appends the reply
 * to the buffer. cli_node_admin() sets the callback of `call`, and also appends the reason for a refusal. */
int cli_node_status(struct io_loop *loop, const char *addr, uint64_t timeout_ms, struct buf *text);
int cli_node_enroll(struct io_loop *loop, const char *addr, struct slice request, uint64_t timeout_ms,
                    struct buf *reply);
int cli_node_admin(struct io_loop *loop, struct kv_admin_call *call, struct buf *text);
/* The value behind "key " in lines of "KEY VALUE"; false if there is none. */
bool status_value(struct slice text, const char *key, char *out, size_t size);

/* ---- who is in the cluster: facts.c ---- */

/* One node, as it answers and as the leader sees it. */
struct node_facts {
    struct raft_member member;   /* id 0: not known */
    bool answered, stranger;     /* stranger: it is of another cluster than whose word counts */
    uint64_t instead;            /* not 0: it did not answer at its address, but this other node */
    struct status status;        /* empty unless it answered */
    int64_t asked_at;            /* by this machine's clock, in seconds since 1970 */
    int err;                     /* why the request for it failed, or 0 */
    bool is_member;              /* according to the leader, or to the newest configuration */
    struct safety_member listed; /* what that node says about it; listed.status is NULL */
    char seat[16];               /* "voter", "learner", "joining", "leaving", "-": no member */
    enum status_seat decoded_seat;
};
struct cluster_facts {
    struct node_facts nodes[2 * RAFT_PEERS_MAX];
    unsigned n, voters;
    unsigned sound, fenced, empty; /* voters that answer: may vote; lost or damaged their disk; have no data yet */
    int leader;                    /* place in nodes; -1: none that a majority of the voters could follow */
};
/* Asks the nodes of `cluster` and, through them, all members. */
void facts_ask(struct io_loop *loop, const struct cluster *cluster, struct cluster_facts *out);
/* The same with a limit for each reply; 0 selects the default. */
void facts_ask_within(struct io_loop *loop, const struct cluster *cluster, uint64_t reply_ms,
                      struct cluster_facts *out);
/* The same, with each node's status text supplied by a function that returns 0 or a negative error. */
struct facts_source {
    int (*status)(void *arg, const char *addr, struct buf *text);
    void *arg;
    int64_t replied_at; /* status() sets it if it supplies a reply that arrived earlier. */
};
void facts_collect(const struct facts_source *source, const struct cluster *cluster, struct cluster_facts *out);
/* Asks one node for its status, and replaces *out. Returns 0 or a negative error, after which *out is empty. */
int facts_ask_node(struct io_loop *loop, const char *addr, uint64_t timeout_ms, struct status *out);
void facts_free(struct cluster_facts *f);
/* Without a leader: which voters are there, and what is missing. The caller frees it. */
char *facts_missing(const struct cluster_facts *f);
/* A line for each node that is of another cluster. */
void facts_strangers(FILE *to, const struct cluster_facts *f);
/* Prints the object on stdout, with jansson's flags, and drops it. */
struct json_t;
void put_json(struct json_t *root, size_t flags);
struct node_facts *facts_find(struct cluster_facts *f, uint64_t id); /* NULL: no member, and not asked */

/* ---- processes ---- */

/* Turns this process into a background one, with none of its descriptors. The parent waits until the child calls
 * daemon_ready() and exits with its code, passing on `text` to stderr. If a signal ends the child first, the parent
 * says so and returns -ECHILD. */
int daemonize(const char *logfile);
void daemon_ready(int code, const char *text);
bool daemon_awaited(void); /* false: the parent is gone, interrupted */
/* Keeps the allocator from returning each freed buffer of file data to the kernel and faulting the next one in. */
void reuse_data_buffers(void);
/* Path of this very program. */
const char *self_path(void);

#endif
