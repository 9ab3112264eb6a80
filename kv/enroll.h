/* enroll.h - how machines get their identities: creating a join token, joining with it, and renewing a certificate.
 * Each is one request and one reply on a connection of its own. */
#ifndef QFS_KV_ENROLL_H
#define QFS_KV_ENROLL_H

#include "base/authority.h"
#include "kv/kv.h"

#define KV_ENROLL_NONCE_BYTES 16
#define KV_ENROLL_SKEW_S      60 /* the largest difference between the clocks of a joining machine and the leader */
#define KV_TOKEN_LIFE_MAX_S   (30 * 24 * 3600)

enum kv_enroll_kind {
    KV_ENROLL_TOKEN = 1, /* an admin asks any node for a token with `role` that is valid for `seconds` */
    KV_ENROLL_JOIN,      /* the holder of a token asks the leader; `seconds` is the time on its clock */
    KV_ENROLL_RENEW,     /* any identity asks any node to sign requests[0] */
    KV_ENROLL_SERIALS,   /* an admin asks the leader for the identities of the machines called `name` */
};

struct kv_enroll_request {
    enum kv_enroll_kind kind;
    enum role role;
    int64_t seconds;
    char name[IDENTITY_NAME_MAX + 1];
    char volume[IDENTITY_VOLUME_MAX + 2]; /* of a token: the path to which it is confined, or "" */
    uint8_t nonce[KV_ENROLL_NONCE_BYTES]; /* a secret of the joining machine, which lets it repeat the request */
    /* Of a joining node. Id 0 lets the leader choose, and ":PORT" stands for the host that the request came from. */
    struct raft_member member;
    struct slice requests[TOKEN_IDENTITIES_MAX]; /* in the order of token_identities(); an empty one is skipped */
};

/* Besides the errors of base/authority.h, `status` may be:
 *   QE_NOT_LEADER  `member` is the leader, if one is known      -EALREADY     another machine has used the token
 *   -ETIME         the clocks differ; `seconds` is the node's    -EKEYEXPIRED  the token has expired
 *   -EADDRINUSE    `member` already has the address              -EMLINK       the cluster has all the members it can
 * have -EOPNOTSUPP    the cluster uses an older format level        -EACCES       the request needs the role admin
 *   -ENOKEY        the node has no CA                            -ESRCH        the node is not a member */
struct kv_enroll_reply {
    int32_t status;
    int64_t seconds;
    struct raft_member member; /* after a join, the new node */
    struct raft_member members[RAFT_PEERS_MAX];
    uint32_t nmembers;
    struct slice data; /* TOKEN: token_encode(); JOIN of a node: the CA; SERIALS: text16 for each identity */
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

#endif
