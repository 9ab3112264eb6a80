/* confine.h - keeps an identity within one volume.
 *
 * The leader marks the SESSION_OPEN of such an identity, and the store checks each change of that session when it is
 * applied. The node that answers a query checks it against the state that it answers from. A session stays with its
 * volume if that is renamed, as a mount does.
 *
 *   key            value
 *   R | session    u64 volume, or 0 if there was none yet; u64 overdraft; the key of the volume */
#ifndef QFS_KV_STORE_CONFINE_H
#define QFS_KV_STORE_CONFINE_H

#include "kv/kv.h"

struct kv__store;

/* SESSION_OPEN: NAME starts with a text16 that is the key of the volume. */
#define KV_SESSION_CONFINED 2u

struct kv__confinement {
    uint64_t session;   /* 0: the caller has none */
    uint64_t volume;    /* 0: it does not exist, so that nothing is accessible */
    uint64_t overdraft; /* bytes that were streamed since the volume became nearly full */
    struct slice key;   /* as the identity names it */
};

/* Returns false if the session is not confined. The key borrows from the map. */
bool kv__confinement_load(const struct kv__store *st, uint64_t session, struct kv__confinement *out);
void kv__confinement_add(struct kv__store *st, uint64_t session, bool mount, struct slice key);
void kv__confinement_delete(struct kv__store *st, uint64_t session);

/* Returns false for operations that no confined identity may send. */
bool kv__confinable(enum kv_code code);
/* Returns 0 if the operation stays within the volume, and otherwise -EACCES or the error for what does not exist. */
int kv__confine(const struct kv__store *st, const struct kv__confinement *c, const struct kv_op *op);
/* Returns whether a key, or every key with this prefix, is below the directory `root`. */
bool kv__key_within(struct slice root, struct slice key);

/* A holder gives up its exclusive leases when the volume is nearly full. This counts the bytes that a confined session
 * streams from then on, and returns false once they are more than it can have had in flight. 0 restarts the count. */
bool kv__confinement_overdraw(struct kv__store *st, uint64_t session, uint64_t bytes);

#endif
