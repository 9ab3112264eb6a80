/* state.h - what the files of mount/ share: the mount, a request under way, an inode that the kernel knows, a directory
 * stream. Private to the folder.
 *
 * Life of a request: mount__begin() -> mount__send() -> finish() -> one mount__reply_*(), which ends it. finish() may
 * send a second operation instead of replying. It gets errors, too; an interrupted one has status -EINTR. */
#ifndef QFS_MOUNT_STATE_H
#define QFS_MOUNT_STATE_H

#define FUSE_USE_VERSION 35

#include <fuse3/fuse_lowlevel.h>
#include <pthread.h>
#include <stdatomic.h>

#include "mount/mount.h"
#include "mount/pages.h"
#include "mount/stats.h"

#define MOUNT_LIBFUSE_HAS_TMPFILE (FUSE_VERSION >= FUSE_MAKE_VERSION(3, 17))
#define MOUNT_IO_MAX (1u * 1024 * 1024)     /* of one READ or WRITE */

/* ---- inodes that the kernel knows (node.c) ---- */

#define ALIAS_SHIFT    56u            /* alias.c */
#define PARENT_UNKNOWN UINT64_MAX

/* The inode number of a node id, which may be an alias. */
static inline uint64_t mount__inode_of(uint64_t id) { return id & ((UINT64_C(1) << ALIAS_SHIFT) - 1); }

struct node {
    struct node *next;                /* in its bucket */
    struct list idle;                 /* in mount.idle while nothing holds it, oldest first */
    uint64_t ino;                     /* the node id */
    uint64_t lookups;                 /* entry replies that FORGET has not yet returned */
    uint64_t pins;                    /* directory streams and notifications in flight */
    uint64_t opens;                   /* handles, and OPENs under way */
    uint64_t handles;
    bool owed;                        /* has no name; the store keeps it until this mount releases it */
    struct fs_attr attr;              /* as last reported to the kernel */
    int64_t checked_ctime;            /* in the last GETATTR reply */
    bool acl_read;                    /* the kernel has been given an ACL or a capability */
    struct pages pages;               /* of a regular file */
    uint64_t parent;                  /* of a directory: where the kernel has its entry, 0 or PARENT_UNKNOWN */
    uint64_t keep_until;              /* moved.c does not drop that entry before this time */
    uint64_t replied;                 /* when a lookup last returned the directory */
    struct buf target;                /* of a symbolic link */
};

struct dentries {
    struct omap *by_name;             /* parent, name -> inode */
    struct omap *by_inode;            /* inode, parent, name */
    struct buf evicting;              /* stack of u64 inodes; not empty while a notification is in flight */
};

struct nodes {
    struct node **buckets;
    size_t nbuckets, count;
    struct list idle;
    size_t nidle;
    size_t idle_max;
    struct dentries dentries;
};

/* ---- open files (handle.c) ---- */

struct handle {
    struct list link;                 /* mount.handles */
    bool fenced;                      /* it was open when the mount lost its locks */
    bool synchronous;                 /* O_SYNC or O_DSYNC; a COPY_FILE_RANGE request carries no open flags */
    bool lost_changes;                /* write-back lost changes of the file, which close(2) reports */
    struct node *node;
};

/* Valid for regular files only: the fh of a directory is a struct dir. */
static inline struct handle *mount__handle_of(const struct fuse_file_info *fi)
{
    return (struct handle *)(uintptr_t)fi->fh;
}

/* ---- the INIT exchange (init.c) ---- */

struct kernel_features {
    uint64_t offered;                 /* protocol flags of the INIT request */
    uint64_t init_unique;             /* id of the INIT request until it is answered */
    bool direct_mmap;                 /* direct_io handles support MAP_SHARED */
};

/* ---- directory streams (dir.c) ---- */

struct dir;

/* ---- requests (request.c) ---- */

enum phase {
    REQUEST_CALL,                     /* at the cluster */
    REQUEST_PARKED,                   /* waits for other requests of this mount */
    REQUEST_NOTICE,                   /* with a notifier thread */
};

struct request {
    struct list link;                 /* mount.active or mount.free */
    struct list parked;               /* the list that it waits in */
    struct list resolving;            /* mount.resolving */
    struct mount *m;
    fuse_req_t req;
    struct kv_call call;
    uint64_t ids[2];                  /* the node ids of call.op while the call is in flight */
    void (*finish)(struct request *r, const struct kv_reply *reply);
    enum phase phase;
    struct request_timing timing;
    struct {
        struct timer timer;
        uint64_t since;
    } interrupt;                      /* interrupt.c */
    struct {
        struct timer timer;
        uint64_t since;
    } delay;                          /* moved.c */
    /* Optional. Called once, from the loop, when the caller has any signal; the default policy applies afterwards. */
    void (*interrupted)(struct request *r);
    struct kv_lock_call *lock;        /* of a lock request */
    bool fenced;                      /* it was in progress when the mount lost its locks */
    bool must_complete;               /* EINTR would be wrong: a step has taken effect, or a page fault is waiting */
    uint64_t serial;                  /* a counter sampled at the start: resolve_serial, unsure or pages.shrinks */
    struct fuse_file_info fi;         /* of OPEN, CREATE */
    struct node *node;
    struct dir *dir;
    struct fs_attr attr;
    uint64_t off;
    size_t size;
    bool flag;                        /* the operation's own */
    bool direct;                      /* a READ or WRITE that bypasses the page cache */
    struct notice *notice;            /* in REQUEST_NOTICE */
    struct buf dentry[2];             /* the names involved, as keys of dentry.c */
    struct buf data;                  /* a copy of the data of a WRITE that cannot be sent at once */
};

/* ---- files without a name (owed.c) ---- */

struct owed {
    struct timer timer;
    uint64_t due;                     /* the timer's; 0: it is not armed */
    uint64_t pause;                   /* until the next round that nobody asks for; 0: there is none */
    bool running, again, calling;
    struct kv_call call;
    uint64_t after, barrier;
    struct buf give;                  /* u64 inos this round gives an answer for */
};

/* ---- the notifier threads (notify.c) ---- */

#define NOTIFIERS_MAX 32u
/* These notices can wait for a request that needs a thread itself, so together they must leave some threads free. */
#define MOVED_NOTICES_MAX  8u
#define RELOAD_NOTICES_MAX 16u

struct notice {
    struct list link;
    uint64_t ino;
    char name[FS_NAME_MAX + 1];       /* if not empty: drop this entry of the directory ino */
    bool drop;                        /* drop the pages of off and len; len 0 means all */
    uint64_t off, len;
    uint64_t size, shrinks;           /* if size is not 0: raise the size, unless node->pages.shrinks has changed */
    struct node *node;
    dev_t reload;                     /* if not 0: the mount's device; reload the size through the caller's descriptor */
    pid_t caller;
    uint64_t fills, version;          /* for pages__dropped() */
    struct request *request;          /* waits for the notice; NULL if there is none or it was cancelled */
    void (*resume)(struct request *r);
    void (*done)(struct mount *m, const struct notice *notice);
    int status;
};

struct guard {
    pid_t pid;
    int device;                       /* a clone of the FUSE device */
    int loop_alive, threads_alive;    /* write ends of pipes that the guard process watches */
};

struct notifier {
    struct guard guard;
    int event;                        /* eventfd: readable while the done list is not empty */
    pthread_t threads[NOTIFIERS_MAX];
    unsigned n, under;                /* threads; notifications under way */
    bool stop;
    pthread_mutex_t lock;             /* guards stop, todo, done */
    pthread_cond_t wake;
    struct list todo, done;
    atomic_bool any_done;
};

/* ---- directories that another mount has moved (moved.c) ---- */

#define MOVE_ATTEMPTS_MAX 32u

struct move_attempt {
    pid_t caller;                     /* 0: a free slot */
    uint64_t id;                      /* of the directory; 0 once the attempt counts as failed */
    uint64_t parent, name_hash;
    uint64_t since;
};

struct moved {
    pid_t dropping[MOVED_NOTICES_MAX]; /* the callers whose notices are in flight */
    struct move_attempt attempts[MOVE_ATTEMPTS_MAX];
};

struct mount {
    struct fuse_session *se;
    struct fuse_buf in;
    struct clock *clock;
    struct kv_client *client;
    struct cache *cache;
    struct cache_config cache_config;
    struct mount_stats stats;
    const struct trace *trace;
    bool debug, dead, inited, tuned;
    bool strict;
    struct kernel_features kernel;
    struct list handles;
    uint64_t soft_timeout_ms;
    char *point;                      /* absolute */
    dev_t device;                     /* of the mount */
    struct list active, free, resolving, dirs;
    size_t nactive, nfree;
    uint64_t resolve_serial;
    uint64_t unsure, sure;            /* sessions begun, and how many of them are known to be open */
    struct nodes nodes;
    struct {
        struct kv_locks *client;
        struct list reads;            /* parked while the locks are in doubt */
        struct list former_holders;
        bool shared_only;
    } locks;                          /* locks.h */
    struct owed owed;
    struct notifier notifier;
    struct moved moved;
    struct buf scratch;               /* directory replies are built here */
    pthread_t unmounter;
    bool unmounting;
};

/* attach.c. The first function adds the kernel flags to a libfuse option list. The second one mounts; it returns 0, or a
 * negative errno after writing the reason to the libfuse log. The third one unmounts if `device` is still at `point`. */
int mount__attach_options(const struct mount_options *o, char **list);
int mount__attach(struct fuse_session *se, const char *point, const struct mount_options *o);
void mount__detach(struct fuse_session *se, const char *point, dev_t device);

/* place.c: the mount point */
int mount__place_prepare(const struct mount_options *o, char **point, struct buf *why);
void mount__place_explain(const struct mount_options *o, const char *log, struct buf *why);
dev_t mount__place_device(const char *point);
void mount__place_unmount(const char *point, dev_t device, bool abort);
void mount__place_readahead(const char *point, unsigned kib);
void mount__say(struct buf *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* init.c. Call it after mounting and before reading the first request. Returns 0 or a negative errno. */
int mount__init_intercept(struct mount *m);

/* handle.c. mount__handle_new() sets fi->fh and fi->direct_io. */
struct handle *mount__handle_new(struct mount *m, struct node *node, struct fuse_file_info *fi);
void mount__handle_free(struct handle *h);
void mount__handles_free(struct mount *m);

/* ops.c and its parts: one function a FUSE operation */
extern const struct fuse_lowlevel_ops mount__ops;
void mount__op_init(void *mount, struct fuse_conn_info *conn);
void mount__op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup);
void mount__op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
void mount__op_readlink(fuse_req_t req, fuse_ino_t ino);
void mount__op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void mount__op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void mount__op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name);
void mount__op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name);
void mount__op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount__op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t to_parent, const char *to_name,
                      unsigned flags);
void mount__op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi);
void mount__op_statfs(fuse_req_t req, fuse_ino_t ino);
void mount__op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags);
void mount__op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void mount__op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void mount__op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);
void mount__op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned command, void *arg, struct fuse_file_info *fi,
                     unsigned flags, const void *in, size_t in_size, size_t out_size);
void mount__op_tmpfile(fuse_req_t req, fuse_ino_t parent, mode_t mode, struct fuse_file_info *fi);
void mount__op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);
void mount__op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void mount__op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
                     struct fuse_file_info *fi);
void mount__op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi);
void mount__op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);
void mount__op_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off, struct fuse_file_info *from_fi,
                               fuse_ino_t to, off_t to_off, struct fuse_file_info *to_fi, size_t len, int flags);
void mount__op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount__op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void mount__op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/* ops_file.c: the SETATTR flag that clears set-id bits when this caller changes a file, or 0. */
uint32_t mount__set_no_ids(const struct request *r);

/* ops_dir.c */
void mount__dirs_free(struct mount *m);

/* interrupt.c */
void mount__interrupt_watch(struct request *r);

/* request.c. mount__begin() returns NULL where the caller is gone already (it has replied then). */
struct request *mount__begin(fuse_req_t req, enum kv_code code, uint64_t ino,
                             void (*finish)(struct request *r, const struct kv_reply *reply));
/* Every cluster operation goes through mount__send() or, without a request, mount__call(). Both may run the completion
 * callback before they return, so the caller must not use the request afterwards. */
void mount__send(struct request *r);
void mount__call(struct mount *m, struct kv_call *call);
void mount__call_cancel(struct mount *m, struct kv_call *call);
uint64_t mount__deadline(const struct mount *m);        /* of a call that begins now; 0: none */
void mount__park(struct request *r, struct list *where);
void mount__end(struct request *r);                     /* after the reply */
void mount__cancel(struct request *r);                  /* replies EINTR */
void mount__withdraw(struct request *r);                /* the same, but only if it can never take effect */
void mount__requests_init(struct mount *m);
void mount__requests_free(struct mount *m);

/* reply.c, the only caller of fuse_reply_*. Those that take a request end it. */
void mount__reply_err(struct request *r, int status);                    /* 0 or a negative error */
void mount__reply_stale(struct request *r, int status); /* of an operation on an inode: ENOENT is ESTALE */
void mount__reply_entry(struct request *r, const struct fs_attr *attr);
void mount__reply_attr(struct request *r, const struct fs_attr *attr);
void mount__reply_readlink(struct request *r, struct slice target);
bool mount__reply_open(struct request *r);                               /* false: nobody wants the handle any more */
bool mount__reply_create(struct request *r, const struct fs_attr *attr);
void mount__reply_data(struct request *r, struct slice data);
void mount__reply_count(struct request *r, size_t n);                    /* of WRITE, COPY_FILE_RANGE */
void mount__reply_xattr(struct request *r, struct slice value);          /* r->size: the caller's room, 0: a question */
void mount__reply_ioctl(struct request *r, struct slice out);
void mount__reply_lseek(struct request *r, uint64_t off);
void mount__reply_statfs(struct request *r, const struct kv_statfs *s);
void mount__answer_err(fuse_req_t req, int status);
void mount__answer_none(fuse_req_t req);
bool mount__answer_open(fuse_req_t req, const struct fuse_file_info *fi);

/* node.c */
#define NODE_BYTES (sizeof(struct node) + 160)                           /* with a typical name and overhead */
void mount__nodes_init(struct nodes *t, uint64_t cache_bytes);
void mount__nodes_free(struct nodes *t);
struct node *mount__node_find(struct mount *m, uint64_t ino);            /* NULL */
struct node *mount__node_bucket(struct mount *m, uint64_t ino);          /* a chain with the inode and its aliases */
struct node *mount__node_get(struct mount *m, uint64_t ino);             /* made if it is not there */
/* Call it after a reference count of the node has changed. It frees a node that nothing refers to. */
void mount__node_settle(struct mount *m, struct node *n);
void mount__node_pin(struct mount *m, struct node *n);
void mount__node_unpin(struct mount *m, struct node *n);
void mount__node_forget(struct mount *m, uint64_t ino, uint64_t lookups);
struct node *mount__node_report(struct mount *m, const struct fs_attr *attr); /* the kernel gets these attributes */

/* dentry.c. The key of a name that is too long stays empty, and an empty key is ignored. */
void mount__dentries_init(struct dentries *d);
void mount__dentries_free(struct dentries *d);
void mount__dentry_key(struct buf *key, uint64_t parent, const char *name);
uint64_t mount__dentry_get(const struct dentries *d, struct slice dentry);         /* 0 if it is not recorded */
uint64_t mount__dentry_set(struct dentries *d, struct slice dentry, uint64_t ino); /* 0 removes; returns the old inode */
void mount__dentry_forget(struct dentries *d, uint64_t ino);
void mount__dentry_evict(struct mount *m, uint64_t ino);                 /* makes the kernel drop all names of ino */
/* Completes and sends a notice that drops one name of ino. Returns false if no name is recorded. */
bool mount__dentry_drop(struct mount *m, uint64_t ino, struct notice *notice);
/* The kernel now has n, which may be NULL, under this name. Returns the inode that had the name. */
uint64_t mount__dentry_bind(struct dentries *d, struct slice dentry, struct node *n);

/* moved.c. Replies to a LOOKUP that found a directory, if necessary after a delay. */
void mount__moved_reply(struct request *r, const struct fs_attr *attr);
void mount__moved_note_use(const struct request *r);                     /* of each new request */

/* alias.c */
/* The node id that the kernel has for the directory under this parent, or else the inode number. */
uint64_t mount__alias_under(struct mount *m, uint64_t id, uint64_t parent);
uint64_t mount__alias_unused(struct mount *m, uint64_t id);              /* `id` if all 255 aliases are in use */
/* Whether the kernel has more than one inode for the directory, or may get a second one soon. */
bool mount__alias_possible(struct mount *m, uint64_t id);
/* These translate a request's node ids before its call and after it. The result is `reply` or `copy`. */
void mount__alias_remove(struct request *r);
const struct kv_reply *mount__alias_restore(struct request *r, const struct kv_reply *reply, struct kv_reply *copy);

/* size.c. It sends requests to this mount, so only a notifier thread may call it. */
void mount__size_reload(pid_t caller, dev_t device, uint64_t ino);

/* removed.c. For an operation that failed with ENOENT: returns true if *reply is the answer to use instead. */
bool mount__removed_answer(struct mount *m, const struct kv_op *op, struct kv_reply *reply);

/* refresh.c. Both work on r->node and call resume() afterwards, at once if there is nothing to do. mount__refresh() needs
 * the current attributes in r->attr, and in r->serial the value that pages.shrinks had before they were fetched. */
void mount__refresh(struct request *r, struct refresh plan, void (*resume)(struct request *r));
void mount__refresh_range(struct request *r, uint64_t off, uint64_t len, void (*resume)(struct request *r));

/* guard.c. If mount__guard_start() fails, g->device still works, but without the protection. */
int mount__guard_start(struct guard *g, int session_fd);
void mount__guard_enter_thread(const struct guard *g, int keep_fd);      /* closes the thread's other descriptors */
void mount__guard_take_over(struct guard *g);                            /* the loop reads no more requests */
void mount__guard_stop(struct guard *g);

/* owed.c */
void mount__owed_init(struct mount *m);
void mount__owed_free(struct mount *m);
void mount__owed_soon(struct mount *m, uint64_t delay);                  /* ns */
void mount__owed_after_removal(struct mount *m, const struct node *n);   /* n may have become releasable; may be NULL */
void mount__owed_hold(struct request *r);                                /* r may reply with an existing file */
void mount__owed_go_on(struct mount *m);                                 /* such a request has ended */
bool mount__owed_gives(const struct mount *m, uint64_t ino);             /* is the answer for ino under way? */

/* notify.c */
void mount__notify_init(struct mount *m);
void mount__notify_free(struct mount *m);
void mount__notify(struct mount *m, const struct notice *notice);        /* copies it; done() runs later, on the loop */
void mount__notify_abandon(struct request *r);                           /* replies EINTR; the notice continues */
void mount__notify_collect(struct mount *m);

#endif
