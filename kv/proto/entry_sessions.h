/* entry_sessions.h - the protocol of the sessions that lock entries.
 *
 * They belong to a volume and not to a client, so they outlive the client that has created them. NAME and the errors
 * are as in entries.h. All times are cluster time, which stands still while there is no leader.
 *
 * A session is *due* when it has not been renewed for twice its TTL, or for KV_UNTIMED_LIFE_NS if it has none. It still
 * works until a client ends it, so clients regularly ask with KV_SESSIONS_DUE and then send KV_SESSIONS_EXPIRE. */
#ifndef QFS_KV_PROTO_ENTRY_SESSIONS_H
#define QFS_KV_PROTO_ENTRY_SESSIONS_H

#include "kv/proto/entries.h"

#define KV_ENTRY_SESSIONS_MAX 4096U /* in one volume */
#define KV_ENTRY_TEXT_MAX     255U  /* each text of a session */
#define KV_ENTRY_TTL_MIN_NS   (10 * NS_PER_S)
#define KV_ENTRY_TTL_MAX_NS   (NS_PER_S * 24 * 3600)
#define KV_LOCK_DELAY_MAX_NS  (60 * NS_PER_S) /* A longer delay is stored and shown, but lasts only this long. */
/* A session without a TTL wants a renewal after the first of these times, and so outlives its machine's client by a
 * minute. */
#define KV_UNTIMED_RENEW_NS (5 * NS_PER_S)
#define KV_UNTIMED_LIFE_NS  (67 * NS_PER_S)
#define KV_LOCK_DELAY_NS    (15 * NS_PER_S) /* the default */

/* The MODE of both operations. A reply's DATA is a list of sessions; see kv_entry_session_next(). */
enum kv_sessions_action {
    /* ENTRY_SESSION_READ never waits for a mount. */
    KV_SESSIONS_INFO = 1, /* The session `id`, or nothing. */
    KV_SESSIONS_LIST,     /* All sessions, in the order of their ids. */
    KV_SESSIONS_DUE,      /* Those that are due. The reply's OFF has the KV_DUE flags. */
    /* Of ENTRY_SESSION_CHANGE, only the last two wait for mounts, and only the first can lack space. */
    KV_SESSIONS_CREATE,     /* Returns the session. EEXIST: the id is in use. EMLINK: see KV_ENTRY_SESSIONS_MAX. */
    KV_SESSIONS_RENEW,      /* Returns the session `id`, or nothing if it has ended. */
    KV_SESSIONS_RENEW_NODE, /* Renews the sessions without a TTL that have this `node` and `machine`, and
                             * maintains the volume (kv/store/entries/entry_locks.h). */
    KV_SESSIONS_DESTROY,    /* Ends the session `id`, if it exists, and releases or deletes its keys. */
    KV_SESSIONS_EXPIRE,     /* The same, but only if it is still due. */
};

/* From LEVEL_0_9, MODE may have this bit. It gives a change the rules of KV_ENTRIES_RETRIES, and lets KV_SESSIONS_DUE
 * report KV_DUE_PUBLIC. */
#define KV_SESSIONS_EXTENDED 0x100U
static inline uint32_t kv_sessions_action_of(enum format_level level, const struct kv_op *op)
{
    return level >= LEVEL_0_9 ? op->mode & ~KV_SESSIONS_EXTENDED : op->mode;
}

/* Returns whether the operation is a change with the rules of KV_ENTRIES_RETRIES. */
static inline bool kv_entries_are_retried(enum format_level level, const struct kv_op *op)
{
    if (level < LEVEL_0_9) return false;
    if (op->code == KV_ENTRY_SESSION_CHANGE) return op->mode & KV_SESSIONS_EXTENDED;
    return op->code == KV_ENTRY_CHANGE && op->flags & KV_ENTRIES_RETRIES;
}

enum {
    KV_DUE_RENEW_NODE = 1, /* That action is wanted for `node`. */
    KV_DUE_PUBLIC = 2,     /* Every user of a mount may enter the volume. */
};

struct kv_entry_session {
    struct kv_uuid id;     /* The creator chooses it at random. */
    uint64_t create_index; /* The store sets it. */
    uint64_t ttl_ns;       /* 0: none */
    uint64_t lock_delay_ns;
    bool deletes;   /* Its keys are deleted at its end, instead of released. */
    bool has_check; /* The store only keeps this, and the following two texts. */
    struct slice name;
    struct slice ttl_text;
    struct slice node; /* the name of the machine that has created it */
    uint64_t machine;  /* distinguishes machines of one name */
};

static inline uint64_t kv_lock_delay_of(const struct kv_entry_session *s)
{
    return min_u64(s->lock_delay_ns, KV_LOCK_DELAY_MAX_NS);
}

/* Builds the operation for an action, from the fields of `session` that the action uses. It borrows from `volume` and
 * from `data`, which is cleared first. Fails with EINVAL if a text or the TTL is beyond its limits, or a new id is all
 * zeros. */
int kv_op_entry_session(struct slice volume, enum kv_sessions_action action, const struct kv_entry_session *session,
                        struct buf *data, struct kv_op *out);

void kv_entry_session_encode(const struct kv_entry_session *session, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. It borrows from the input. */
bool kv_entry_session_next(struct reader *in, struct kv_entry_session *out);

/* An ENTRY_SESSION_READ with this MODE and without a NAME lists the locks of all volumes. Its DATA is a cursor, which
 * is empty at first. The reply has the next cursor as a text16, which is empty at the end, and then the locks. A node
 * of 0.8.0 replies with -EINVAL. */
#define KV_SESSIONS_LOCKS 0x80U
/* An ENTRY_SESSION_CHANGE with this MODE and without a NAME suspends locking in the tree whose path is
 * its DATA. No key there gets a new holder until the client's own session ends. The reply's DATA is the u64 nanoseconds
 * that the present and former holders may need to stop. */
#define KV_SESSIONS_SUSPEND 0x81U

struct kv_entry_lock {
    struct slice volume, path; /* the whole keys of the volume's root and of the locked file */
    uint64_t ino;
    struct kv_entry_session holder;
};
void kv_entry_lock_encode(const struct kv_entry_lock *lock, struct buf *out);
bool kv_entry_lock_next(struct reader *in, struct kv_entry_lock *out);

void kv_uuid_put(struct buf *out, struct kv_uuid id);
struct kv_uuid kv_uuid_get(struct reader *in);

#define KV_UUID_TEXT sizeof "01234567-89ab-cdef-0123-456789abcdef"
static inline bool kv_uuid_follows_dash(size_t byte) { return byte == 4 || byte == 6 || byte == 8 || byte == 10; }
/* Returns `out`. */
const char *kv_uuid_format(struct kv_uuid id, char out[KV_UUID_TEXT]);

#endif
