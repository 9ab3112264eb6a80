/* rescue.h - the tree of files that a rescue saves. rescue_plan.c builds it, and rescue.c writes it to the cluster. */
#ifndef QFS_CACHE_RESCUE_H
#define QFS_CACHE_RESCUE_H

#include "mount/cache/state.h"

enum ownership {
    OWNED_BY_NOBODY,
    OWNED_BY_ONE,  /* All that is saved in or below the item has the same owner. */
    OWNED_BY_MANY, /* The owner of the root directory gets it, and others can only pass through. */
};

/* An inode that the changes use, or a directory above one. Only those that have a parent are saved.
 *
 * Each tree begins with a *root*, its child lost+found, and the *top* HOST-TIME in that. Files stay under the quota and
 * the options of a volume that writes back, so its directory is a root. That of the mount is the root of all others. */
struct item {
    struct list link;    /* in rescue.items */
    struct list waiting; /* in rescue.ready */
    struct rescue *rescue;
    struct item *parent, *first_child, *next_sibling;
    uint64_t home; /* of a root: the directory in which it prefers to save; otherwise 0 */
    char name[FS_NAME_MAX + 1];
    struct fs_attr attr; /* as programs last saw it */
    bool has_news;       /* The changes created it, or gave it data or user attributes. */
    enum ownership ownership;
    uint32_t uid, gid;
    struct buf target; /* of a symbolic link */
    struct buf steps;  /* the operations that fill it, each as a slice32 */
    struct buf run;    /* adjacent writes that will become one step */
    uint64_t run_start;

    struct {
        uint64_t ino;
        unsigned suffix; /* added to a name that is taken */
        bool may_exist;  /* An existing object with the name can be used. */
        bool looking;
        size_t done; /* bytes of `steps` */
        bool saved;
    } progress;
    struct kv_call call;
};

struct rescue {
    struct list link; /* in losses.rescues */
    struct cache *cache;
    uint64_t stream, changes, files, bytes;
    struct list items, ready;
    struct item *roots; /* linked as siblings */
    unsigned calls;
    bool paused, restarts;
    bool has_waited;
    int refusal; /* the error that keeps it from making progress, or 0 */
    struct timer retry;
    struct kv_call report;
    struct omap *collected; /* its items by inode, while it waits for further pages of mappings; otherwise NULL */
};

static inline bool cache__is_lost_found(const struct item *item) { return item->parent && item->parent->home; }
static inline struct item *cache__top_of(const struct item *root) { return root->first_child->first_child; }

/* Fills `rescue` from the chunks of the stream. */
void cache__rescue_plan(struct cache *c, struct rescue *rescue);
/* These fill it with pages of mappings instead. The second ends the collection. */
void cache__rescue_plan_pages(struct rescue *rescue, const struct fs_attr *file, const struct kv_op *write);
void cache__rescue_plan_collected(struct rescue *rescue);

#endif
