/* enroll.h (public) - how machines get their identities: join tokens, joining, renewing a certificate, and revoking a
 * machine. Each is one request and one reply on a connection of its own. */
#ifndef QFS_KV_ENROLL_H
#define QFS_KV_ENROLL_H

#include "base/authority.h"
#include "kv/kv.h"
#include "kv/proto/machine.h"

#define KV_ENROLL_PAGE_BYTES (256 * KIB) /* a list ends with a page that is shorter */
#define KV_ENROLL_SKEW_S     60 /* the largest difference between the clocks of a joining machine and the leader */
#define KV_TOKEN_LIFE_MAX_S  (30 * 24 * 3600)

enum kv_enroll_kind {
    KV_ENROLL_TOKEN = 1, /* an admin asks the leader for a token with `role` that is valid for `seconds` */
    KV_ENROLL_JOIN,      /* the holder of a token asks the leader; `seconds` is the time on its clock */
    KV_ENROLL_RENEW,     /* any identity asks any node to sign requests[0] */
    /* A JOIN without a name spends no token. It fails with -EINVAL, and `data` is the cluster's u64 id. */
    /* The rest need the leader and the role admin. A list starts after `id`. */
    KV_ENROLL_REPLACEMENT = 5, /* as KV_ENROLL_TOKEN, for a node that replaces member.id */
    KV_ENROLL_TOKENS,          /* lists the tokens that can be used */
    KV_ENROLL_REVOKE_TOKEN,    /* `id`; -EALREADY if it has been used */
    KV_ENROLL_MACHINES,        /* lists all machines, or that of node member.id */
    KV_ENROLL_REVOKE_MACHINE,  /* `id`; a machine that only mounts may revoke itself */
    KV_ENROLL_KINDS,
};

struct kv_enroll_request {
    enum kv_enroll_kind kind;
    enum role role;
    int64_t seconds;
    char name[IDENTITY_NAME_MAX + 1];
    char volume[IDENTITY_VOLUME_MAX + 2]; /* of a token: the path to which it is confined, or "" */
    union {
        uint8_t nonce[KV_ENROLL_NONCE_BYTES]; /* a secret of the joining machine, which lets it repeat the request */
        uint8_t id[IDENTITY_ID_BYTES];        /* of a token or a machine */
    };
    /* Of a joining node. Id 0 lets the leader choose, and ":PORT" stands for the host that the request came from. */
    struct raft_member member;
    struct slice requests[TOKEN_IDENTITIES_MAX]; /* in the order of token_identities(); an empty one is skipped */
};

/* Besides the errors of base/authority.h and of kv__token_verdict(), `status` may be:
 *   QE_NOT_LEADER  `member` is the leader, if one is known
 *   -EALREADY      another machine has used the token
 *   -EKEYEXPIRED   the token has expired
 *   -ETIME         the clocks differ; `seconds` is the node's
 *   -EADDRINUSE    `member` already has the address
 *   -EMLINK        the cluster has as many members as it can
 *   -EEXIST        `member` has already replaced the member that the token names
 *   -ENOENT        the member to replace, or the machine to revoke, does not exist
 *   -EBUSY         the machine that revokes itself is also connected from another address
 *   -EOPNOTSUPP    the cluster uses an older format level
 *   -EACCES        the request needs the role admin
 *   -ENOKEY        the node has no CA
 *   -ESRCH         the node is not a member */
struct kv_enroll_reply {
    int32_t status;
    int64_t seconds;
    struct raft_member member; /* after a join, the new node */
    struct raft_member members[RAFT_PEERS_MAX];
    uint32_t nmembers;
    /* A new token: token_encode(). JOIN of a node: the CA. REVOKE_MACHINE: text16 for each identity.
     * TOKENS and MACHINES: the records of kv/proto/machine.h. */
    struct slice data;
    struct slice certificates[TOKEN_IDENTITIES_MAX];
};

/* The decoders borrow from their input, and return 0 or QE_FRAME. */
void kv_enroll_request_encode(const struct kv_enroll_request *request, struct buf *out);
int kv_enroll_request_decode(struct slice in, struct kv_enroll_request *out);
void kv_enroll_reply_encode(const struct kv_enroll_reply *reply, struct buf *out);
int kv_enroll_reply_decode(struct slice in, struct kv_enroll_reply *out);

/* Sends an encoded request to one node, like kv_status(). The text of done() is the encoded reply. */
void kv_enroll(struct net *net, struct clock *clock, struct kv_status_call *call, struct slice request);

/* Lets the server admit machines and renew certificates. The authority must outlive the server. */
void kv_server_use_authority(struct kv_server *s, struct authority *authority);

/* Calls `changed` with the members whenever a leader reports them, which it does at least when they change. */
typedef void kv_members_fn(void *arg, const struct raft_member *members, uint32_t n);
void kv_client_on_members(struct kv_client *c, kv_members_fn *changed, void *arg);
/* Adds an address to those that the client tries when it has no connection. */
void kv_client_add_address(struct kv_client *c, const char *addr);
/* Returns the address at which the client has last tried to reach the leader. */
const char *kv_client_address(const struct kv_client *c);

#endif
