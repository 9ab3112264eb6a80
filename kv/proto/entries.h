/* entries.h - the protocol of entries, which are the keys of one volume with the indexes, flags and locks of Consul's
 * API. fs/keys/entry_name.h has the rules for keys, and entry_sessions.h the sessions that hold locks.
 *
 * A request is a list of steps that run at one moment. ENTRY_READ runs those that only read, and ENTRY_CHANGE runs any.
 * Each step sees what the earlier ones did. If a step fails, the later ones still run, but nothing changes.
 *
 * NAME is the key of the volume's root, such as "services"; a confined client gives its volume's key. Besides the
 * errors of every call, these refuse a request as a whole:
 *
 *   -ENODEV      NAME is not the root of a volume, or no longer.
 *   -EROFS       The identity is read-only.
 *   -EACCES      The identity is confined to another volume.
 *   -ENOSPC      The cluster's disks or memory are full.
 *   -EDQUOT      The volume, or its owner, has reached a quota.
 *   -EINVAL      The request is malformed.
 *   QE_STANDBY   The cluster is a standby, or has been demoted.
 *   QE_GONE      The change has happened, but the values that it has read are no longer kept.
 *
 * To wait for a change, watch the prefix NAME + "/" with kv_watch(), and pass the events to kv_entry_of_event(). Every
 * change of an entry's value, flags, holder or indexes has an event. An event may also come without such a change, and
 * the index of an absent key or of a prefix may rise without an event. */
#ifndef QFS_KV_PROTO_ENTRIES_H
#define QFS_KV_PROTO_ENTRIES_H

#include "fs/keys/entry_name.h"
#include "kv/kv.h"

#define KV_ENTRY_STEPS_MAX    128U
#define KV_ENTRY_RESULTS_MAX  (64U * KIB)  /* the results of a change, values included */
#define KV_ENTRY_DELETE_MAX   4096U        /* keys that one request deletes by prefix */
#define KV_ENTRY_HOLDS_MAX    1024U        /* locks of one session */
#define KV_ENTRY_COMPARED_MAX (512U * KIB) /* A larger value always counts as a change. */

/* The id of a session. All zeros stand for none. */
struct kv_uuid {
    uint8_t bytes[16];
};

static inline bool kv_uuid_eq(struct kv_uuid a, struct kv_uuid b) { return !memcmp(a.bytes, b.bytes, sizeof a.bytes); }
static inline bool kv_uuid_is_set(struct kv_uuid id) { return !kv_uuid_eq(id, (struct kv_uuid){0}); }

/* Indexes are *stamps*, which name a command by its log index and its position in that batch. */
#define KV_STAMP_BITS 10U
static inline uint64_t kv_stamp_of(uint64_t log_index, uint32_t position)
{
    return log_index << KV_STAMP_BITS | min_u64(position, (1U << KV_STAMP_BITS) - 1);
}
/* Returns the highest stamp that can exist in a reply with this kv_reply.index. */
static inline uint64_t kv_stamp_limit(uint64_t log_index) { return kv_stamp_of(log_index, UINT32_MAX); }

/* Each comment names the fields of struct kv_entry_step that the verb uses besides `key`, and then its results. */
enum kv_verb {
    KV_VERB_GET = 1,     /* or_empty; the entry with its value. It fails if the key is absent. */
    KV_VERB_GET_TREE,    /* cursor; the entries with the prefix `key` and their values, in the order of the keys */
    KV_VERB_LIST,        /* cursor, separator; the same with only `key` set, cut after a separator behind the prefix */
    KV_VERB_CHECK_INDEX, /* index; the entry */
    KV_VERB_CHECK_SESSION, /* session; the entry. Without a session, it checks that the key has no holder. */
    KV_VERB_CHECK_ABSENT,
    KV_VERB_SET,         /* value, flags; the entry */
    KV_VERB_CAS,         /* value, flags, index, which is 0 for an absent key; the entry */
    KV_VERB_LOCK,        /* value, flags, session; the entry */
    KV_VERB_UNLOCK,      /* value, flags, session; the entry */
    KV_VERB_DELETE,      /* It succeeds if the key is absent. */
    KV_VERB_DELETE_CAS,  /* index. It succeeds if the key is absent. */
    KV_VERB_DELETE_TREE, /* cursor, keys_max */
};

static inline bool kv_verb_writes(enum kv_verb verb) { return verb >= KV_VERB_SET; }
static inline bool kv_verb_stores(enum kv_verb verb) { return verb >= KV_VERB_SET && verb <= KV_VERB_UNLOCK; }
/* Whether `key` is a prefix, which may be any bytes, or empty. */
static inline bool kv_verb_takes_prefix(enum kv_verb verb)
{
    return verb == KV_VERB_GET_TREE || verb == KV_VERB_LIST || verb == KV_VERB_DELETE_TREE;
}

struct kv_entry_step {
    enum kv_verb verb;
    struct slice key, value;
    struct slice separator;
    struct slice cursor; /* from the previous page, or empty */
    uint64_t flags, index;
    struct kv_uuid session;
    uint16_t keys_max; /* It lowers KV_ENTRY_DELETE_MAX, unless it is 0. */
    bool or_empty;     /* A GET of an absent key succeeds, and returns only the key. */
    uint64_t equal_at; /* A modify index at which the client has seen `value` in the key, or 0. */
};

/* Returns whether the step needs `equal_at` to leave an equal value alone. The store compares only inline values,
 * because a witness applies a change without the bytes of the others. */
static inline bool kv_entry_step_is_compared(const struct kv_entry_step *step)
{
    return kv_verb_stores(step->verb) && step->value.n > FS_INLINE_MAX && step->value.n <= KV_ENTRY_COMPARED_MAX;
}

/* The FLAGS of both operations. */
enum {
    /* The only step is a GET_TREE, LIST or DELETE_TREE, which may end with KV_ENTRIES_MORE instead of failing as too
     * large. */
    KV_ENTRIES_IN_PARTS = 1,
    /* The client repeats the change, which therefore never holds up its later ones. Instead of waiting for a mount or
     * for space, it fails with QE_LEASED, and LEASE_WAIT waits in its place. -EAGAIN asks the client to try a little
     * later. */
    KV_ENTRIES_RETRIES = 2,
    /* The change fails with QE_MISMATCH if a compared step may have the key's present value. */
    KV_ENTRIES_COMPARES = 4,
    /* A LIST may skip the further keys of a name that it has returned; see kv_entries_reply.has_skipped. */
    KV_ENTRIES_SKIPS = 8,
    /* Only the leader sets this. The change uses the reserve (kv/store/entries/entry_reserve.h). */
    KV_ENTRIES_RESERVE = 16,
    KV_ENTRIES_FLAGS = 2 * KV_ENTRIES_RESERVE - 1,
};

/* Builds the ENTRY_READ or ENTRY_CHANGE for these steps. It borrows from `volume` and from `data`, which is cleared
 * first. Fails with E2BIG for too many steps, EFBIG above KV_DATA_MAX bytes, and EINVAL for an invalid key or verb. */
int kv_op_entries(struct slice volume, const struct kv_entry_step *steps, unsigned count, uint32_t flags,
                  struct buf *data, struct kv_op *out);
/* Reads the next step of a request's DATA. Returns false at the end, or with in->bad set if it is malformed. */
bool kv_entry_step_next(struct reader *in, struct kv_entry_step *out);
/* The same, but a step that needs a higher level is malformed. */
bool kv_entry_step_next_at(enum format_level level, struct reader *in, struct kv_entry_step *out);

/* ---- replies ---- */

/* The OFF of a reply. */
enum kv_entries_outcome {
    KV_ENTRIES_DONE = 1, /* The items are the results of all steps, in order. */
    KV_ENTRIES_MORE,     /* The same, but the request must be repeated with `cursor` for the rest. */
    KV_ENTRIES_FAILED,   /* Nothing has changed, and the items are failures. */
};
#define KV_ENTRIES_SKIPPED 0x80U /* is added to the outcome */

struct kv_entries_reply {
    enum kv_entries_outcome outcome;
    /* For an ENTRY_READ with one step, the index of its key or prefix. It is at least 1, also if the step has failed.
     * That of a listing in parts is the highest of its pages, but at most the kv_stamp_limit() of the first. */
    uint64_t index;
    bool has_skipped; /* The index misses the changes of skipped keys. */
    struct slice cursor;
    struct reader items;
};
/* Decodes a successful reply, and borrows from it. Returns 0 or QE_FRAME. */
int kv_entries_reply_decode(const struct kv_reply *reply, struct kv_entries_reply *out);

struct kv_entry {
    unsigned step; /* from 0 */
    struct slice key;
    uint64_t create_index, modify_index, lock_index, flags;
    struct kv_uuid session; /* the holder */
    struct slice value;     /* It is empty unless the step is a GET or a GET_TREE. */
};
/* Both return false at the end of the items, or with in->bad set if they are malformed. */
bool kv_entry_next(struct reader *in, struct kv_entry *out);

/* Why a step has failed. Consul answers a single write with `false` for the causes up to KV_CAUSE_LOCK_DELAY. */
enum kv_cause {
    KV_CAUSE_ABSENT = 1,      /* GET, CHECK_INDEX, CHECK_SESSION, UNLOCK, or CAS with an index */
    KV_CAUSE_PRESENT,         /* CHECK_ABSENT, or CAS with the index 0 */
    KV_CAUSE_STALE_INDEX,     /* CAS, DELETE_CAS or CHECK_INDEX */
    KV_CAUSE_HELD,            /* LOCK: another session holds the key. */
    KV_CAUSE_NOT_HOLDER,      /* UNLOCK or CHECK_SESSION */
    KV_CAUSE_LOCK_DELAY,      /* LOCK. If any step has this cause, no step runs and no other cause is reported. */
    KV_CAUSE_INVALID_SESSION, /* LOCK: the session does not exist. */
    KV_CAUSE_TOO_MANY_HOLDS,  /* LOCK: see KV_ENTRY_HOLDS_MAX. */
    KV_CAUSE_TOO_MANY_KEYS,   /* DELETE_TREE: see KV_ENTRY_DELETE_MAX. */
    KV_CAUSE_RESULTS_TOO_BIG, /* They exceed KV_ENTRY_RESULTS_MAX in a change, or KV_DATA_MAX in a read. */
    KV_CAUSE_VALUE_TOO_BIG,   /* A mount has made the file `key` larger than KV_DATA_MAX. */
    KV_CAUSE_FILE_ERROR, /* The file `key` refuses with `err`: EPERM after chattr, ELOOP for a symbolic link, ... */
};

struct kv_entry_failure {
    unsigned step;
    enum kv_cause cause;
    int err;          /* It is 0 except for KV_CAUSE_FILE_ERROR. */
    struct slice key; /* It is set only for the last two causes. */
};
bool kv_entry_failure_next(struct reader *in, struct kv_entry_failure *out);

/* For the store. A reply's DATA is begun, filled with items, and ended. The bytes of a value follow its entry, and
 * only `value.n` is used. */
void kv_entries_reply_begin(struct buf *out);
void kv_entry_encode(const struct kv_entry *entry, struct buf *out);
void kv_entry_failure_encode(const struct kv_entry_failure *failure, struct buf *out);
void kv_entries_reply_end(uint64_t index, struct slice cursor, struct buf *out);

/* Sets `key` to the entry that an event concerns. Returns false if it concerns none. */
bool kv_entry_of_event(struct slice volume, const struct kv_event *event, struct buf *key);

#endif
