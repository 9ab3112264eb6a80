/* told.h - remembers which process has received which quick reply, and decides whom that has misled. Pure.
 *
 * The next real reply to the same query proves a quick reply true or untrue. A process with an untrue one is refused
 * until it has been refused and has then fetched the real attributes. A script reads attributes in one process and sets
 * them in another, so the next change of attributes from the same session is refused too, but only once.
 *
 * An untrue mode, owner or group travels further: through sudo to another session, and to files that are to resemble
 * the directory. A change that sets exactly such a value is refused once if it is either to the same directory or from
 * the same session.
 *
 * The time of a directory changes with every name in it, so an old time is refused only if it is written back. */
#ifndef QFS_MOUNT_QUICKSTAT_TOLD_H
#define QFS_MOUNT_QUICKSTAT_TOLD_H

#include "mount/quickstat.h"

#define TOLD_MAX     4096u             /* records; the oldest is dropped */
#define TOLD_KEPT_NS (3600 * NS_PER_S) /* after a reply has proved untrue; process ids are reused */

/* The queries that stat(1), df(1) and `ls -l` make of a mount point, in the order in which they are fetched. The stored
 * replies use these numbers. */
enum root_query { ROOT_ATTR, ROOT_STATFS, ROOT_XATTRS, ROOT_ACL, ROOT_DEFAULT_ACL, ROOT_LABEL, ROOT_QUERIES };

#define QUERY_BIT(query) (1u << (query))
#define XATTR_QUERIES    (QUERY_BIT(ROOT_QUERIES) - QUERY_BIT(ROOT_XATTRS))

struct told {
    struct buf records;
};

struct told_caller {
    uint64_t dir;
    pid_t process, session;
};

/* What a program can act on in a reply. */
struct told_reply {
    enum root_query query;
    uint64_t digest;
    struct new_attributes values; /* The mask is 0 unless the query is ROOT_ATTR. */
};

struct told_reply told__reply_of(enum root_query query, const struct fs_attr *attr, struct slice data);
/* Returns false if the process already had a reply to this query that is not yet proved. */
bool told__add(struct told *t, struct told_caller caller, struct told_reply quick);
/* The attributes have only served the kernel to check a path. */
void told__withdraw(struct told *t, uint64_t dir, pid_t process);
void told__prove(struct told *t, uint64_t dir, struct told_reply real, uint64_t now);
/* Returns whether any process has a record for the directory. */
bool told__concerns(struct told *t, uint64_t dir, uint64_t now);
/* Returns whether `sets`, which may be NULL, has a mode, owner or group that has proved untrue for any directory.
 * Unless this or told__concerns() is true, the two functions below change nothing. */
bool told__has_old_permissions(const struct told *t, const struct new_attributes *sets);
/* Returns 0 or -ECANCELED. Returns 1 if the verdict depends on the real reply to *needed. */
int told__judge(struct told *t, struct told_caller caller, enum directory_use use, const struct new_attributes *sets,
                enum root_query *needed);
/* The process has fetched the real attributes. */
void told__correct(struct told *t, uint64_t dir, pid_t process);
/* Appends the newest records that fit in `max` bytes. */
void told__encode(const struct told *t, size_t max, struct buf *out);
/* `t` must be empty. Damaged input gives no records, and bytes after the encoding are ignored. */
void told__decode(struct told *t, struct slice in);

#endif
