/* entries.h - executes the operations of kv/proto/entries.h and entry_sessions.h. */
#ifndef QFS_KV_STORE_ENTRIES_H
#define QFS_KV_STORE_ENTRIES_H

#include "kv/store/entries/entry_rows.h"
#include "kv/store/query.h"

static inline bool kv__changes_entries(enum kv_code code)
{
    return code == KV_ENTRY_CHANGE || code == KV_ENTRY_SESSION_CHANGE;
}

/* ---- entry_change.c: changes one entry, and reports that to watches and to the change feed ---- */

struct kv__entry_writer {
    struct kv__store *st;
    struct fs_ctx ctx;
    uint64_t index;       /* of the log entry */
    const uint8_t *entry; /* its bytes */
    /* The functions of feed.h. They are NULL in a rehearsal, which reports nothing. */
    void (*before)(const struct kv__store *st, const struct kv_op *op, struct buf *before);
    void (*after)(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply, struct buf *before);
};

struct kv__entry_state {
    struct slice value;
    struct fs_entry_label label;
    struct kv_uuid holder;
    uint64_t equal_at; /* as in a step */
};
/* Gives the key this state, and updates *found. After an error, the caller must undo the change. */
int kv__entry_store(const struct kv__entry_writer *w, const struct kv__entries *v, struct kv__found *found,
                    const struct kv__entry_state *state);
/* Deletes the file, also that of an absent key, and the hold. */
int kv__entry_delete(const struct kv__entry_writer *w, const struct kv__entries *v, struct slice key,
                     struct slice path);
/* Ends the hold, and leaves the file as it is. */
void kv__entry_release(const struct kv__entry_writer *w, const struct kv__entries *v, const struct kv__found *found);

/* ---- entries.c: the steps ---- */

/* Opens the volume of an operation, or returns the error that refuses it. */
int kv__entries_begin(const struct kv__store *st, const struct kv_op *op, struct kv__entries *out);
int kv__entries_read(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* The reply's data is in st->draft. Returns false if the caller must undo the change. */
bool kv__entries_change(const struct kv__entry_writer *w, const struct kv_op *op, struct kv_reply *reply);

/* A read that runs in slices of a few milliseconds, on the state at its start. It borrows from its operation. */
struct kv__reading;
/* Takes a blank result. Returns NULL if the read has been short, and `res` has its reply. */
struct kv__reading *kv__reading_start(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Runs one slice. After the last, it returns the result, whose contents the caller may take; otherwise NULL. */
struct kv__result *kv__reading_continue(struct kv__reading *reading);
void kv__reading_free(struct kv__reading *reading);

/* If values in the reply to a change are in the log, the store keeps a draft, as for a transaction (txn.h). Its OFF has
 * this flag. Its DATA has gaps, and ends with u64 index and u32 offset, length and place of each, and their u32 number.
 */
#define KV__ENTRIES_DRAFT 0x100U
static inline bool kv__is_draft(enum kv_code code, const struct kv_reply *reply)
{
    return code == KV_TXN || (code == KV_ENTRY_CHANGE && reply->status >= 0 && reply->off & KV__ENTRIES_DRAFT);
}
/* Turns a draft into a reply with pieces. Returns 0 or QE_FRAME. */
int kv__entries_reply(const struct kv_reply *draft, struct kv__result *res);

/* ---- entry_sessions.c ---- */

/* `now` is the cluster time. */
int kv__entry_sessions_read(const struct kv__store *st, const struct kv_op *op, uint64_t now, struct kv__result *res);
/* The reply's data is in st->draft. */
int kv__entry_sessions_change(const struct kv__entry_writer *w, const struct kv_op *op, struct kv_reply *reply);

/* ---- entries_plan.c: what a request will need, judged by the state before it ---- */

/* What the DELETE_TREE steps of one request may still use. */
struct kv__tree_budget {
    uint32_t keys, looks;
};
#define KV__TREE_BUDGET ((struct kv__tree_budget){KV_ENTRY_DELETE_MAX, 16 * KV_ENTRY_DELETE_MAX})
/* Appends the key and the path of the files that a DELETE_TREE deletes, each as a text16. Returns 1 if that is all of
 * them, or an error. If the budget runs out, it returns 0 and appends the next step's cursor to `cursor`. */
int kv__entries_collect(const struct kv__entries *v, const struct kv_entry_step *step, struct kv__tree_budget *budget,
                        struct buf *files, struct buf *cursor);

/* Reports each path that one of the four operations uses, as if by a KV_GET, KV_REPLACE or KV_DELETE. `alone` says that
 * nothing else is deleted with it. */
typedef void kv__path_fn(const void *ctx, enum kv_code code, struct slice path, bool alone);
void kv__entries_paths(const struct fs *fs, const struct kv_op *op, kv__path_fn *visit, const void *ctx);
/* Returns false for a plain put, which cannot fail after it has changed something. */
bool kv__entries_may_need_undo(const struct fs *fs, const struct kv_op *op);
/* Returns false for the changes that must work on a full cluster. */
bool kv__entries_need_space(const struct fs *fs, const struct kv_op *op);
/* The same for a step on one key, below LEVEL_0_9. No quota refuses a step that needs no space. */
bool kv__entry_step_needs_space(const struct kv__entries *v, const struct kv_entry_step *step,
                                const struct kv__found *found);
/* Returns whether the change has a GET or a GET_TREE. */
bool kv__entries_return_values(const struct kv_op *op);

#endif
