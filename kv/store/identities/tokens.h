/* tokens.h - join tokens, from their creation to their use.
 *
 * The row of an unused token has the key `c` and the token's id. Its value is kv_token_info_encode(), or empty once the
 * token is revoked. Joining replaces that row with the machine's, so a token works once.
 *
 * A token from before format level 0.4.0 has no row, and its issuer is unknown. The holder of the CA key can also make
 * one. Such a token works only as long as no identity that could have created it has been revoked. */
#ifndef QFS_KV_STORE_TOKENS_H
#define QFS_KV_STORE_TOKENS_H

#include "kv/store/identities/machines.h"

/* Returns 0, -ECANCELED if the token was revoked, -EKEYREVOKED if its issuer or the machine that used it was, or
 * -ESTALE for a token without a row that has ended. It does not look at the expiry. */
int kv__token_verdict(const struct kv__store *st, const uint8_t id[TOKEN_ID_BYTES]);
bool kv__token_recorded(const struct kv__store *st, const uint8_t id[TOKEN_ID_BYTES]);
/* Finds the machine that has used the token. */
bool kv__token_user(const struct kv__store *st, const uint8_t id[TOKEN_ID_BYTES], struct kv_machine *out);
/* Replaces `token` with the next one, by id, that is neither used nor revoked. Start with a zeroed struct. */
bool kv__token_next(const struct kv__store *st, struct kv_token_info *token);

/* The operations borrow from their arguments. Creating a token also deletes those that expired before `now_s`. */
struct kv_op kv__token_create_op(const struct kv_token_info *token, int64_t now_s, struct buf *scratch);
void kv__token_create_exec(struct kv__store *st, const struct kv_op *op);
struct kv_op kv__token_revoke_op(const uint8_t id[TOKEN_ID_BYTES]);
void kv__token_revoke_exec(struct kv__store *st, const struct kv_op *op);
/* KV_JOIN does nothing unless the token is unused and valid. It raises machine->node above the ids of earlier joins. */
struct kv_op kv__join_op(const struct kv_machine *machine, struct buf *scratch);
void kv__join_exec(struct kv__store *st, const struct kv_op *op);

#endif
