/* kernel.h - the mount's record of what the kernel has cached, and the notifications that correct it. */
#ifndef QFS_MOUNT_KERNEL_KERNEL_H
#define QFS_MOUNT_KERNEL_KERNEL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "mount/kernel/links.h"
#include "mount/kernel/moves.h"
#include "mount/kernel/overwritten.h"
#include "mount/kernel/pages.h"
#include "mount/kernel/permissions.h"
#include "mount/caller/readers.h"
#include "mount/mount.h"

struct request;

/* ---- inodes that the kernel knows (node.c) ---- */

#define ALIAS_SHIFT    56u  /* alias.c */
#define ALIAS_STAND_IN 255u /* This serial number is for the stand-ins of inotify.h. */

/* The inode number of a node id, which may be an alias. */
static inline uint64_t mount__inode_of(uint64_t id) { return id & ((UINT64_C(1) << ALIAS_SHIFT) - 1); }

struct node {
    struct node *next; /* in its bucket */
    struct list idle;  /* in mount.idle while nothing holds it, oldest first */
    uint64_t ino;      /* the node id */
    uint64_t lookups;  /* entry replies that FORGET has not yet returned */
    uint64_t pins;     /* directory streams and notifications in flight */
    uint64_t opens;    /* handles, and OPENs under way */
    uint64_t handles;
    bool owed;                      /* has no name; the store keeps it until this mount releases it */
    struct fs_attr attr;            /* as last reported to the kernel */
    int64_t checked_ctime;          /* in the last GETATTR reply */
    bool acl_read;                  /* the kernel has been given an ACL or a capability */
    bool executed;                  /* one of the `opens` is for execve(2); only with -o inotify */
    bool may_get_pid;               /* it was created with O_EXCL, and has had no WRITE (pid_file.h) */
    uint8_t prunes;                 /* attempts to drop its unused names (dentry.c) */
    struct pages pages;             /* of a regular file */
    struct mapping *mapping;        /* while it is open (mappings.h), or NULL */
    struct permissions permissions; /* Use mount__node_permissions(). */
    struct mount_check *check;      /* in progress, or NULL */
    unsigned refreshes;             /* notifications in flight that a check has to wait for */
    struct overwritten overwritten;
    unsigned overwrites;        /* changes in flight that bypass the pages (mapped.c) */
    struct list page_waiters;   /* requests that wait for one of them */
    struct placement placement; /* of a directory */
    struct link_count links;
    struct buf target; /* of a symbolic link */
};

struct dentries {
    struct omap *by_name;  /* parent, name -> inode */
    struct omap *by_inode; /* inode, parent, name */
    struct buf evicting;   /* stack of u64 inodes */
    bool notifying;        /* an eviction is in flight */
};

struct nodes {
    struct node **buckets;
    size_t nbuckets, count;
    struct list idle;
    size_t nidle;
    size_t idle_max;
    bool incomplete;    /* the kernel may hold inodes and names that these tables lack */
    uint64_t evictions; /* nodes that were dropped before their FORGET */
    struct dentries dentries;
    struct dentries special;  /* the names of symbolic links, devices and the like; only for links.h and checks.h */
    struct buf links_at_risk; /* of struct finding (links.c), oldest first */
    struct permissions root;  /* The kernel holds the root even while it has no node. */
    uint64_t *dropped;        /* digests of the permissions of dropped nodes, by their ids */
};

/* ---- the notifier threads (notify.c) ---- */

#define NOTIFIERS_MAX        32u
#define URGENT_NOTIFIERS_MAX 64u /* further threads, for the notices that all others may be waiting for */
/* These notices can wait for a request that needs a thread itself. With MOVED_NOTICES_MAX, they leave some free. */
#define RELOAD_NOTICES_MAX 16u

struct notice {
    struct list link;
    uint64_t ino;
    uint64_t id;                /* the kernel's number for ino; set by mount__notify() */
    char name[FS_NAME_MAX + 1]; /* if not empty: drop this entry of the directory ino */
    struct slice expire;        /* NUL-terminated entries of the directory ino that must be looked up again */
    bool prune;                 /* drop the entries of ino that nothing uses */
    bool drop;                  /* drop the pages of off and len; len 0 means all */
    bool extends;               /* the reply that follows may raise the size */
    bool urgent;                /* it does not queue behind ordinary notices */
    uint64_t off, len;
    uint64_t size, shrinks; /* if size is not 0: raise the size, unless node->pages.shrinks has changed */
    struct node *node;
    dev_t reload; /* if not 0: the mount's device; reload the size through the caller's descriptor */
    dev_t advise; /* likewise; turn off the read-ahead of the caller's descriptors */
    pid_t caller;
    uint64_t fills, version;     /* for pages__dropped() */
    uint64_t serial;             /* tells `done` which sweep or write has sent the notice */
    struct request *request;     /* waits for the notice; NULL if there is none or it was cancelled */
    int (*run)(const void *arg); /* if not NULL: other work that can wait for this mount; returns the status */
    const void *arg;
    void (*then)(void *arg);                                    /* of mount__order_notify() */
    void (*done)(struct mount *m, const struct notice *notice); /* or NULL */
    int status;
    bool timed_out;       /* It has stopped waiting for another thread. */
    _Atomic pid_t thread; /* that delivers it, or 0 while it is queued */
};

struct guard {
    pid_t pid;
    int device;        /* a clone of the FUSE device */
    int loop_alive[2]; /* a pair of sockets; the guard process watches the first */
    int threads_alive; /* the write end of a pipe that it watches */
};

struct notifier {
    struct guard guard;
    int event; /* eventfd: readable while the done list is not empty */
    pthread_t threads[NOTIFIERS_MAX + URGENT_NOTIFIERS_MAX];
    unsigned n, busy;  /* threads */
    unsigned under;    /* notifications under way */
    unsigned ordinary; /* threads that are delivering a notice that is not urgent */
    bool stop;
    pthread_mutex_t lock; /* guards n, busy, ordinary, stop, todo, done */
    pthread_cond_t wake;
    struct list todo, done;
    atomic_bool any_done;
    struct page_readers readers;
    struct list checks; /* checks.h */
    struct list probes; /* short_reads.h */
    unsigned nprobes;
    bool opens_nodes; /* This process may open inodes by file handle. */
};

/* node.c */
#define NODE_BYTES (sizeof(struct node) + 160) /* with a typical name and overhead */
void mount__nodes_init(struct nodes *t, uint64_t cache_bytes);
void mount__nodes_free(struct nodes *t);
struct node *mount__node_find(const struct mount *m, uint64_t ino);   /* NULL */
struct node *mount__node_bucket(const struct mount *m, uint64_t ino); /* a chain with the inode and its aliases */
struct node *mount__node_get(struct mount *m, uint64_t ino);          /* made if it is not there */
/* Call it after a reference count of the node has changed. It frees a node that nothing refers to. */
void mount__node_settle(struct mount *m, struct node *n);
void mount__node_pin(struct mount *m, struct node *n);
void mount__node_unpin(struct mount *m, struct node *n);
void mount__node_forget(struct mount *m, uint64_t ino, uint64_t lookups);
struct permissions *mount__node_permissions(struct mount *m, struct node *n);
enum writer_kind { WRITER_ANY, WRITER_UNFENCED };
bool mount__node_has_writer(const struct mount *m, const struct node *n, enum writer_kind kind);
/* Returns the permissions if they are in doubt and their last check has failed, and otherwise NULL. */
const struct permissions *mount__node_unconfirmed(struct mount *m, uint64_t id);
/* Whether the kernel was known to have these permissions and this link count when their node was dropped. */
bool mount__node_had_permissions(const struct nodes *t, const struct fs_attr *attr);

/* dentry.c. The key of a name that is too long stays empty, and an empty key is ignored. */
void mount__dentries_init(struct dentries *d);
void mount__dentries_free(struct dentries *d);
void mount__dentry_key(struct buf *key, uint64_t parent, const char *name);
static inline struct slice mount__dentry_name(struct slice dentry)
{
    return slice_sub(dentry, sizeof(uint64_t), dentry.n - sizeof(uint64_t));
}
uint64_t mount__dentry_get(const struct dentries *d, struct slice dentry); /* 0 if it is not recorded */
uint64_t mount__dentry_set(struct dentries *d, struct slice dentry,
                           uint64_t ino); /* 0 removes; returns the old inode */
/* Stores one name of the inode and returns the node id of its directory, or returns 0. */
uint64_t mount__dentry_locate(const struct dentries *d, uint64_t ino, char name[FS_NAME_MAX + 1]);
/* The same, but with a first and a last choice. Each is a mount__dentry_hash() or 0. */
uint64_t mount__dentry_choose(const struct dentries *d, uint64_t ino, uint64_t preferred, uint64_t avoided,
                              char name[FS_NAME_MAX + 1]);
static inline uint64_t mount__dentry_hash(struct slice dentry) { return hash64(0, dentry.p, dentry.n); }
/* Returns the union of the bits that classify() returns for the names of the inode. */
unsigned mount__dentry_classify(const struct dentries *d, uint64_t ino, unsigned (*classify)(struct slice name));
void mount__dentry_forget(struct dentries *d, uint64_t ino);
void mount__dentry_evict(struct mount *m, uint64_t ino); /* makes the kernel drop all names of ino */
/* Completes and sends a notice that drops one name of ino. Returns false if no name is recorded. */
bool mount__dentry_drop(struct mount *m, uint64_t ino, struct notice *notice);
/* The kernel now has n, which may be NULL, under this name. Returns the inode that had the name. */
uint64_t mount__dentry_bind(struct dentries *d, struct slice dentry, struct node *n);

/* moved.c */
void mount__moved_init(struct mount *m);
void mount__moved_free(struct mount *m);
/* Replies to a LOOKUP that found a directory, if necessary after a delay. */
void mount__moved_reply(struct request *r, const struct fs_attr *attr);
void mount__moved_note_use(const struct request *r); /* of each new request */

/* alias.c */
/* The node id that the kernel has for the directory under this parent, or else the inode number. */
uint64_t mount__alias_under(struct mount *m, uint64_t id, uint64_t parent);
uint64_t mount__alias_unused(struct mount *m, uint64_t id); /* `id` if all aliases are in use */
/* Whether the kernel has more than one inode for the directory, or may get a second one soon. */
bool mount__alias_possible(struct mount *m, uint64_t id);
/* These translate a request's node ids before its call and after it. The result is `reply` or `copy`. */
void mount__alias_remove(struct request *r);
const struct kv_reply *mount__alias_restore(struct request *r, const struct kv_reply *reply, struct kv_reply *copy);

/* guard.c. If mount__guard_start() fails, g->device still works, but without the protection. */
int mount__guard_start(struct mount *m, int session_fd);
/* Leaves a copy of the main descriptor for the guard, or takes it back if `session_fd` is -1. */
void mount__guard_entrust(const struct guard *g, int session_fd);
int mount__clone_device(int device);                                /* returns -1 if that fails */
void mount__guard_enter_thread(const struct guard *g, int keep_fd); /* closes the thread's other descriptors */
void mount__guard_take_over(struct guard *g);                       /* the loop reads no more requests */
void mount__guard_stop(struct guard *g);

/* notify.c */
void mount__notify_init(struct mount *m, int session_fd);
void mount__notify_free(struct mount *m);
void mount__notify(struct mount *m, const struct notice *notice); /* copies it; done() runs later, on the loop */
/* For notifier threads. Waits until a larger size that is on its way has reached the kernel. Returns pages->raiser. */
pid_t mount__outwait_raiser(const struct pages *pages);
void mount__notify_collect(struct mount *m);

#endif
