/* mappings.h - makes a lock protect a mapping as it protects read(2) and write(2).
 *
 * The locks of a file protect its own mappings. They also protect those that the locking process has of other files.
 * The indexes of SQLite and LMDB are left out, because only one mount can have them open.
 *
 *  1. Dirty pages are committed before the cluster learns of a release. A lock that stays delegated costs nothing.
 *  2. Stale pages are dropped, and the size is raised, before a lock is granted. Other files are examined only once for
 *     each delegation.
 *  3. While another mount may write to the file under another range or another lock file, only the changed bytes of a
 *     page are written back (originals.h).
 *  4. After a lock was lost, the descriptors that were open cannot load pages of its file.
 *
 * mappings.c decides what is due, and sweep.c does it. */
#ifndef QFS_MOUNT_KERNEL_MAPPINGS_H
#define QFS_MOUNT_KERNEL_MAPPINGS_H

#include "mount/kernel/originals.h"
#include "mount/kernel/sweep.h"
#include "mount/kernel/users.h"
#include "mount/state.h"

#define MAPPING_USERS   16U
#define MAPPING_LOCKERS 16U
#define MAPPING_MEMOS   509U /* a prime */

struct mapping_user {
    pid_t thread, process; /* The process is 0 until it is needed. */
};

/* An open file of which the kernel may have pages. FUSE does not say whether they are mapped. */
struct mapping {
    struct list link;
    uint64_t ino;
    uint64_t slot;     /* its SLOT_MAPPING once a lock protects it, or 0 */
    struct buf guards; /* the u64 inodes of the other files whose locks protect it */
    struct file_opener *openers;
    size_t opener_count;
    struct mapping_user users[MAPPING_USERS]; /* the latest threads that have opened it or loaded pages */
    unsigned next_user;
    bool has_locks, is_index;
    uint64_t exposed; /* the bytes that have been loaded since the last drop began; at first, they are unknown */
    bool crashed;     /* Its pages are from before a crash. */
    bool lapsed;      /* Its dirty pages are from under a delegation that has been lost. */
    struct originals originals;
    enum { ORIGINALS_OFF, ORIGINALS_ENDING, ORIGINALS_ON } recording;
    bool lacks_originals; /* Some of the pages that make it exposed have none. */
    bool merging;         /* mapped.c */
    struct sweep *sweep;  /* NULL if no work is due */
};

/* What has been done for one thread's locks under one delegation, so that its further locks examine no other file. */
struct locker_memo {
    uint64_t ino; /* 0 if the memo is void */
    uint64_t changes;
    pid_t thread;
    bool has_guards, has_entered;
};

struct mappings {
    struct list files;
    struct omap *by_inode; /* to the address of the file */
    uint64_t original_bytes;
    struct omap *locking; /* from each handle that has been used for an exclusive lock to the latest such pid_t */
    struct file_locker lockers[MAPPING_LOCKERS]; /* a cache, indexed by the remainder of the thread */
    struct locker_memo memos[MAPPING_MEMOS];     /* a cache */
    uint64_t changes;                            /* counts the events that make all memos obsolete */
    struct sweeps sweeps;
};

static inline struct mapping *mapping_of(struct list *link) { return container_of(link, struct mapping, link); }

static inline struct mapping *mount__mapping_find(const struct mount *m, uint64_t ino)
{
    struct slice value;
    struct mapping *f = NULL;
    if (omap_get(m->locks.mappings->by_inode, slice_of(&ino, sizeof ino), &value)) memcpy(&f, value.p, value.n);
    return f;
}

/* Whether the locks of file `ino` protect the mapping. */
static inline bool mapping_is_guarded_by(const struct mapping *f, uint64_t ino)
{
    if (f->is_index) return false;
    for (size_t at = 0; at < f->guards.n; at += sizeof ino)
        if (load_u64(f->guards.p + at) == ino) return true;
    return f->ino == ino;
}

void mount__mappings_init(struct mount *m);
/* Call it after the lock client has been freed and the notifier threads have ended. */
void mount__mappings_free(struct mount *m);

/* ---- files and pages ---- */

void mount__mappings_open(struct mount *m, struct handle *h, pid_t thread);
/* Returns false if the new handle must not store to the cached pages, because they lack the originals that are due. */
bool mount__mappings_may_keep_pages(struct mount *m, const struct handle *h);
/* Call it before the handle is freed. */
void mount__mappings_close(struct mount *m, const struct handle *h);
/* A READ or WRITE through r->fi.fh puts `data` into the kernel's pages of r->off and r->size. */
void mount__mappings_fill(struct request *r, struct slice data);
/* A change by this mount has left the file with these attributes. */
void mount__mappings_changed(struct mount *m, const struct fs_attr *attr);
/* Whether a fenced descriptor of the file must not load pages. */
bool mount__mappings_are_lost(const struct mount *m, uint64_t ino);
/* These return whether dirty pages may be written at all, and to a file that has this version. If not, the file is
 * fenced. */
bool mount__mappings_accept_write(struct mount *m, uint64_t ino);
bool mount__mappings_accept_version(struct mount *m, struct mapping *f, uint64_t version);

/* ---- locks ---- */

/* Whether another mount may hold an exclusive lock for other bytes of the file while this one does. */
bool mount__mapping_shares_writing(const struct mount *m, const struct mapping *f);
/* A sweep has brought the pages up to date. */
void mount__mapping_note_refresh(struct mount *m, struct mapping *f);
/* The thread asks for a lock or an unlock. */
void mount__mappings_note_request(struct mount *m, const struct handle *h, pid_t thread, const struct kv_lock *lock);
/* The thread may release locks by closing the handle. */
void mount__mappings_note_locker(struct mount *m, const struct handle *h, pid_t thread);
/* Calls r->finish() when the mappings are ready for a lock that has been granted on r->node, whose own stale pages
 * have been dropped. r->fi.fh is the handle, and r->call.op.mode the type of the lock. */
void mount__mappings_enter(struct request *r);
/* For an UNLINK or RENAME. The next program will lock another file of that name, so no recall announces it. This calls
 * resume() once the stores that the old file's locks protect have been written. */
void mount__mappings_before_removal(struct request *r, void (*resume)(struct request *r));
/* The callback `send` of the lock client. */
void mount__mappings_send(void *mount, struct kv_call *call);
/* The mount has lost a lock on the file. */
void mount__mappings_lose(struct mount *m, uint64_t ino);
/* For the end of a session. The unwritten stores under a released lock must not arrive late, so their file is fenced
 * when they appear. Returns whether some have already left the kernel, which only fencing the mount can stop. */
bool mount__mappings_lose_unwritten(struct mount *m);

/* ---- a new process ---- */

/* Call it once the handles, nodes and locks are restored. */
void mount__mappings_take_over(struct mount *m, bool crashed);
/* Loading sets in->bad if the input is malformed. */
void mount__mappings_save(const struct mount *m, struct buf *out);
void mount__mappings_load(struct mount *m, struct reader *in);

#endif
