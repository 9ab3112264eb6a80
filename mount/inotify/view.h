/* view.h - finds out what the kernel holds for the names and inodes of a change. */
#ifndef QFS_MOUNT_INOTIFY_VIEW_H
#define QFS_MOUNT_INOTIFY_VIEW_H

#include "mount/inotify/replay.h"

struct viewer;

/* One attempt to replay a change. */
struct attempt {
    struct kv_change change; /* Its inode is replaced by the kernel's node id. */
    unsigned alias;          /* A change is replayed in each of the kernel's inodes for its directory. */
    uint64_t used[2];        /* node ids that the gate has found in use */
    unsigned names_seen;
    struct kernel_view view;
    struct name_record records[2];
};

/* The viewer works on *attempt, which must outlive it. */
struct viewer *view__new(struct mount *m, struct attempt *attempt, void (*ready)(void *arg), void *arg);
void view__stop(struct viewer *v);
void view__free(struct viewer *v);
/* Fills in the view and the records and returns true, or returns false and calls ready() later. */
bool view__look(struct viewer *v);
/* Returns one of the kernel's node ids for the directory after skipping some, or 0. */
uint64_t view__held_directory(struct mount *m, uint64_t ino, unsigned skip);
/* A local program has changed the name, which is a key of dentry.c. */
void view__note_local(struct viewer *v, struct slice key);
/* All changes that preceded the last poll have had their turn, and the next poll has not been sent. */
void view__caught_up(struct viewer *v);

#endif
