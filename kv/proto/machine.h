/* machine.h - the records of machines and join tokens, as the map stores them and as kv/enroll.h lists them. */
#ifndef QFS_KV_PROTO_MACHINE_H
#define QFS_KV_PROTO_MACHINE_H

#include "base/authority.h"
#include "raft/raft.h"

#define KV_ENROLL_NONCE_BYTES 16

/* Times are in milliseconds since 1970. A machine that joined under 0.3.0 has zero in all fields after `name`. */
struct kv_machine {
    uint8_t id[IDENTITY_ID_BYTES];        /* the id of its token */
    uint8_t nonce[KV_ENROLL_NONCE_BYTES]; /* of its request to join; zero in a list */
    enum role role;
    uint64_t node; /* its first node, or 0 */
    char name[IDENTITY_NAME_MAX + 1];
    int64_t joined_ms;
    int64_t named_ms; /* certificates that were issued to the name before this time belong to earlier namesakes */
    int64_t revoked_ms;
    uint64_t replaces; /* as in its token */
    bool by_hand;      /* it has not joined with a token, and is known because one of its identities has connected */
};

struct kv_machine_info {
    struct kv_machine machine;
    bool revoked; /* also by a release that did not record the time */
    bool own;     /* the identity that asked belongs to it */
    uint32_t nmembers;
    uint64_t members[RAFT_PEERS_MAX]; /* the current members that use its identities */
};

struct kv_token_info {
    struct token_grant grant;
    struct identity issuer; /* without the expiry and the volume */
};

/* The decoders return false for malformed input. A machine's row does not repeat the id, and must fill `row`. */
void kv_machine_encode(const struct kv_machine *machine, struct buf *out);
bool kv_machine_decode(struct slice id, struct slice row, struct kv_machine *out);
void kv_machine_info_encode(const struct kv_machine_info *info, struct buf *out);
bool kv_machine_info_decode(struct reader *r, struct kv_machine_info *out);
void kv_token_info_encode(const struct kv_token_info *info, struct buf *out);
bool kv_token_info_decode(struct reader *r, struct kv_token_info *out);
void kv_identity_encode(const struct identity *id, struct buf *out);
bool kv_identity_decode(struct reader *r, struct identity *out);

/* Reads a text16 that has no NUL and fits into `size` bytes with one. Any other marks the reader as bad. */
void kv_get_string(struct reader *r, char *out, size_t size);

#endif
