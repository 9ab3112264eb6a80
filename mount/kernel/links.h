/* links.h - keeps the kernel's link count of a file from becoming too low while one of its names is removed.
 *
 * The thread that has called unlink(2), or rename(2) over the name, subtracts 1 from that count when it next runs. If
 * another reply has installed the new count before, the file seems to have one name too few. At 0, link(2) fails with
 * ENOENT without asking the mount.
 *
 * Until that thread has certainly finished, the kernel therefore gets one more than the true count, without a timeout.
 * A reply that stat(2) may return carries the true count, and the kernel is made to discard it.
 *
 * That can leave the count too high. It has to reach 0 with the last name, or inotify reports no IN_DELETE_SELF and a
 * watch keeps the file. The removal of the last name therefore adds nothing, and a check first corrects any excess.
 *
 * The count is also too low if another client has added a name, and the kernel has discarded the reply that says so. A
 * count that has risen is therefore in doubt until a check has seen it in the kernel, as new permissions are. A
 * removal waits for that check, because it may take the only name by which the mount can reach the file.
 *
 * The count can still reach 0 if that check fails, or if the name is added during the removal of the last one. link(2)
 * need not ask for the file's attributes, but it always looks up the new name. The next LOOKUP of a thread that has
 * found such a file therefore waits for its check. No other LOOKUP does, because a silent lease holder can delay it. */
#ifndef QFS_MOUNT_KERNEL_LINKS_H
#define QFS_MOUNT_KERNEL_LINKS_H

#include <sys/types.h>

#include "fs/fs.h"

struct mount;
struct node;
struct request;

/* The ways in which the kernel's count may be wrong. */
enum {
    MISCOUNT_EXCESS = 1, /* It has been given more than the true count. */
    MISCOUNT_ZERO = 2,   /* A removal may have brought it to 0. */
    MISCOUNT_ONLY = 4,   /* It has risen, and nothing else has put the inode in doubt. */
};

/* The latest removal of one of an inode's names. The kernel's inode lock allows only one at a time. */
struct name_removal {
    uint32_t before;   /* node.links when it began, but at least 2 once the count has risen */
    pid_t thread;      /* 0 if it is in another PID namespace */
    uint64_t name;     /* its mount__dentry_hash(), or 0 once the thread has changed the count */
    uint64_t deadline; /* set when the request is first found to have ended */
};

/* The value for node.links. It is 0 for a directory, which link(2) refuses anyway. */
uint32_t mount__links_of(const struct fs_attr *attr);
/* Takes the attributes of every reply. Returns true if the kernel may have a lower count. */
bool mount__links_seen(struct node *n, const struct fs_attr *attr);
/* Call it when a LOOKUP has found r->attr, before that is seen. */
void mount__links_found(const struct request *r);
/* Call it for each entry that the kernel gets, after its attributes have been seen. */
void mount__links_note_entry(const struct request *r, const struct node *n);
/* Returns a file that needs a check before this LOOKUP, or NULL. It stores the hash of the file's name. `checked` is
 * the file whose check has just served the request, or NULL. */
struct node *mount__links_at_risk(const struct request *r, const struct node *checked, uint64_t *name);
/* Returns the thread that has last found the file in doubt under the name with this hash, or 0. */
pid_t mount__links_finder(const struct mount *m, uint64_t name);
/* Returns the file that needs a check before this UNLINK or RENAME, or NULL. It stores the hash of the file's name. */
struct node *mount__links_prepare_removal(const struct request *r, uint64_t *name);
/* Call it just before the request is sent. */
void mount__links_before_removal(const struct request *r);
/* Call it when that has succeeded, before the recorded names change. */
void mount__links_after_removal(const struct request *r);
/* Returns the link count that the kernel may install from this reply to `r`. It is at least attr->nlink. */
uint32_t mount__links_to_install(const struct request *r, const struct fs_attr *attr);

#endif
