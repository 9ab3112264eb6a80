/* kept_file.h - one file with kept pages (kept.h), and the queue of actions that use it.
 *
 * Only the first action runs, with at most one call in flight. It finds out which pages are still valid, and then acts:
 *
 *     START --> (BARRIER) --> MARK or ATTRIBUTES --> (EDITS) --> (READING) --> CURRENT --+--> FORWARDED
 *       ^                                                                         ^      |
 *       +------------- the mark or the version has changed ---------- RESENDING --+ <----+--> UNMARKING
 *
 * FORWARDED is the caller's own call, and UNMARKING follows the last page.
 * MARK sets or checks the file's mark in the cluster. ATTRIBUTES, EDITS and READING cover the time without one.
 *
 * A page that is kept has no version at first, because a refusal does not name one. It gets the version that the next
 * action finds, and counts as written at that moment. No sync can have returned before then. */
#ifndef QFS_CACHE_KEPT_FILE_H
#define QFS_CACHE_KEPT_FILE_H

#include "mount/cache/overlay.h"
#include "mount/cache/state.h"
#include "kv/proto/kept.h"

enum kept_purpose {
    KEPT_CATCH_UP,
    KEPT_FLUSH,
    KEPT_SYNC,
    KEPT_CALL,
    KEPT_WRITE_THROUGH,
};

enum kept_step {
    KEPT_START,
    KEPT_BARRIER,
    KEPT_MARK,
    KEPT_ATTRIBUTES,
    KEPT_EDITS,
    KEPT_READING,
    KEPT_CURRENT,
    KEPT_RESENDING,
    KEPT_FORWARDED,
    KEPT_UNMARKING,
};

struct kept_file {
    struct list link; /* in kept.files, in the order of their next attempts */
    struct cache *cache;
    uint64_t ino;
    uint32_t owner;
    struct omap *owned; /* from each owner to the u64 kept bytes of all their files */
    uint64_t counted;   /* this file's share of them */
    struct buf path;    /* as last known; ends with a NUL */
    uint64_t slot;      /* the id of its CACHE_MARK_KEPT, or 0 */

    struct overlay pages;
    struct overlay below; /* the cluster's contents under the pages, as far as they have been read */
    struct buf added;     /* a u64 start and end for each range that has been kept since the first action started */
    struct buf unread;    /* the same for the ranges under which that action has to read the contents */
    uint64_t serial;      /* of the newest page */
    uint64_t dated;       /* The pages up to this serial number belong to `version`. */
    uint64_t version;     /* UINT64_MAX after kept_distrust() */
    uint64_t size;
    int refusal;    /* why the last write has failed */
    bool uncertain; /* A write whose result this layer does not know may still be applied. */
    uint8_t mark;   /* the flags of kv/proto/kept.h, as last seen */

    struct list actions;
    enum kept_step step; /* of the first action */
    struct kv_call call;
    uint64_t asked; /* `serial` when the first action started */
    bool calling;
    unsigned depth;                        /* of the functions on the stack that use the file */
    void (*emptied)(struct kept_file *f);  /* It has neither pages nor actions, and may be freed. */
    void (*unlinked)(struct kept_file *f); /* An action has found that it has no name. */
    void (*changed)(struct kept_file *f, const struct fs_attr *attr);
    void *arg;
};

/* `user` is NULL for an action of the timer. Any of these functions may call f->emptied(). */
void cache__kept_enqueue(struct kept_file *f, enum kept_purpose purpose, struct kv_call *user);
/* Like cache_cancel(), or with `withdraw` like cache_withdraw(). The call need not be in the queue. */
bool cache__kept_cancel(struct kept_file *f, struct kv_call *user, bool withdraw);
/* Loses all pages, and cancels their write. With `stop`, it cancels any call in flight, so no action remains. */
void cache__kept_discard(struct kept_file *f, const char *reason, bool stop);

void cache__kept_add(struct kept_file *f, uint64_t off, struct slice data, int refusal);
/* Call it when the file's owner or its number of kept bytes has changed. */
void cache__kept_count(struct kept_file *f, uint32_t owner);
uint64_t cache__kept_owned(const struct omap *owned, uint32_t owner);
/* For f->added and f->unread. */
void cache__kept_push_range(struct buf *ranges, uint64_t off, uint64_t end);
const char *cache__kept_path(struct kept_file *f);
void cache__kept_log_loss(struct cache *c, const char *path, uint64_t ino, uint64_t bytes, const char *reason);
/* Passes a call to the cache as if there were no kept pages. */
void cache__kept_pass(struct cache *c, enum kept_purpose purpose, struct kv_call *call);

#endif
