/* mount.h - the one door of mount/: FUSE requests become operations of a kv client, replies become FUSE replies.
 * Translation only: every operation runs in cache/ or in the store. The only folder that includes libfuse headers.
 *
 * read(2) and write(2) bypass the kernel's page cache (handle.c); pages.h covers what remains in it.
 * One loop, one thread: the caller watches mount_fd() and calls mount_ready(). */
#ifndef QFS_MOUNT_H
#define QFS_MOUNT_H

#include <sys/types.h>

#include "mount/cache/cache.h"

#define MOUNT_TYPE "fuse.quorumfs"
/* A virtual attribute of every file: the statistics of the mount as JSON. The kernel checks no permissions for this
 * namespace, so reading it from the mount point needs no answer from the cluster. */
#define MOUNT_STATS_XATTR "system.quorumfs.stats"
/* Reading this empty attribute writes back the dirty pages of all mappings. It is for root and the owner of the mount. */
#define MOUNT_WRITE_BACK_XATTR "system.quorumfs.write-back"
/* Reading one of these empty attributes sets the option of that name, with the same restriction. */
#define MOUNT_QUICKSTAT_XATTR   "system.quorumfs.quickstat"
#define MOUNT_NOQUICKSTAT_XATTR "system.quorumfs.noquickstat"

struct mount_options {
    const char *mountpoint;
    const char *subdir;                /* the directory to show, without ".."; NULL: the root. It must outlive the mount. */
    const char *snapshot;              /* the snapshot to show, with the current inode numbers; NULL: the current tree */
    size_t confined_length;            /* of the start of `subdir` that leads to the volume of a confined identity */
    bool allow_other;                  /* the default as root */
    bool strict;                       /* direct_io on every kernel, and all kernel timeouts 0 */
    bool pagecache;                    /* read-only descriptors use the page cache */
    bool writeback;                    /* changes return before they are committed */
    bool no_writeback;                 /* not even in the volumes that have that option */
    bool inotify;                      /* programs get inotify events for the changes of other sessions */
    bool quickstat;                    /* the mount point can be examined without the cluster (quickstat.h) */
    const char *last_known;            /* the file that keeps the replies of quickstat across boots, or NULL */
    uint64_t cache_bytes;              /* 0: no cache and no leases */
    const struct cache_allocator *cache_blocks;
    bool shared_locks_only;           /* the identity is read-only, so the nodes refuse its exclusive locks */
    bool no_database_guard;            /* a WAL or LMDB database may be opened while another mount has it open */
    bool serial_writes;                /* O_DIRECT writes to one file take turns, like all others */
    bool readonly, noexec, suid, dev, nosymfollow, sync, dirsync;
    bool debug;                        /* trace every FUSE request */
    uint64_t soft_timeout_ms;          /* 0: hard, wait for ever (killable); else operations fail with ETIMEDOUT */
    const char *fsname;                /* what /proc/mounts shows as source, with type fuse.quorumfs */
    const struct trace *trace;
    /* See restart.h. All of these may be zero. */
    int ledger_fd;                     /* if the ledger names a device, its mount is taken over */
    char *const *restart_argv;         /* the guard runs this program with these arguments after a crash */
    const char *program;               /* describes this program in the reply to an upgrade */
};

/* The lookups that lead from the root of the cluster to the directory that a mount shows. */
struct mount_route {
    const char *rest;     /* of the path */
    const char *snapshot; /* NULL once it has been entered */
    const char *entrance; /* the value of `rest` at which that happens; NULL while a volume's snapshot is tried */
};
struct mount_route mount_route_of(const struct mount_options *o);
/* Stores the next lookup, which starts at `directory`. Returns false if that is the end of the route. */
bool mount_route_next(struct mount_route *route, uint64_t directory, struct kv_op *out);
/* Stores another lookup if this status of the last one only means that the snapshot is not a volume's. */
bool mount_route_fall_back(struct mount_route *route, int status, struct kv_op *out);

struct mount;

/* Around mounts of which nobody knows whether they answer: a call on one waits until its cluster has a quorum.
 * mount_point(): the path made absolute, for the caller to free; NULL and errno if there is nothing of that name.
 * mount_ask(): 0; -ETIMEDOUT; else what a dead mount answers (ENOTCONN), or a path that is none. */
char *mount_point(const char *path);
int mount_ask(const char *point, unsigned ms);
/* Is anything mounted exactly there, by the kernel's table? The path itself is not asked. */
bool mount_is_at(const char *point);
/* The device of the quorumfs mounted exactly there, or 0. It does not wait for the mount process. */
dev_t mount_device(const char *point);
/* Disconnects and detaches the mount at `point`, if it still has this device number. */
void mount_abort(const char *point, dev_t device);
/* Replaces the kernel flags of the mount at options->mountpoint. Returns 0 or a negative errno. */
int mount_change_flags(const struct mount_options *options);
/* Changes that option of a running mount. Returns 0 or a negative errno. */
int mount_set_quickstat(const char *point, bool on);

/* Mounts (a dead or restarted mount of ours at the same place is detached first). The client is the caller's and must have been
 * made with config.mount. 0, or a negative errno with a text in `why` that says what to do. */
int mount_new(struct clock *clock, const struct mount_options *options, struct mount **out, struct buf *why);
/* The client calls back into the mount: give these to its config (arg: the mount). Then hand the client over. */
void mount_session_lost(void *mount);
void mount_owed(void *mount);
void mount_space_needed(void *mount);
void mount_start(struct mount *m, struct kv_client *client);

/* Call mount_note_exits() when this descriptor is readable. */
int mount_exit_fd(const struct mount *m);
void mount_note_exits(struct mount *m);

/* Call mount_ready() when either descriptor is readable. */
int mount_fd(const struct mount *m);
int mount_event_fd(const struct mount *m);
/* Reads and starts all requests that wait, without blocking. False once unmounted (or by an error). */
bool mount_ready(struct mount *m);
/* With -o quickstat, probes the cluster and returns for how many ns it has been silent. The caller polls it. */
uint64_t mount_silence(struct mount *m);
/* Begins to unmount; mount_ready() returns false when the kernel has let go. */
void mount_unmount(struct mount *m);
/* Completes `call` when the changes made so far are committed. It fails like mount_drain(), but the mount keeps serving,
 * and the next fsync still reports the loss. */
void mount_flush(struct mount *m, struct kv_call *call);
/* Once the kernel has let go, returns whether pages are kept. The mount then stops caching, and keeps sending them. */
bool mount_outlast_shortage(struct mount *m);
/* Stops caching and completes `call` when all changes are committed; with -EIO if some were lost and no fsync has
 * reported that. Call it before closing the client. */
void mount_drain(struct mount *m, struct kv_call *call);
/* Logs the path of everything whose changes are only in memory, each after `prefix`, and returns their number. */
uint64_t mount_log_uncommitted(const struct mount *m, const char *prefix);
/* Whether a program relies on a lock that closing the session would release too early (mount/lock_lease.h). */
bool mount_has_promised_locks(const struct mount *m);
/* Unmounts if that has not happened; what is under way gets EINTR. Before the client is freed. */
void mount_free(struct mount *m);
/* Requests under way, for a clean stop. */
unsigned mount_pending(const struct mount *m);

#endif
