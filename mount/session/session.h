/* session.h - mounting, unmounting and the INIT exchange with the kernel. */
#ifndef QFS_MOUNT_SESSION_SESSION_H
#define QFS_MOUNT_SESSION_SESSION_H

#include "mount/libfuse.h"
#include "mount/mount.h"

/* ---- the INIT exchange (init.c) ---- */

/* All that depends on the kernel's version. docs/dev/KERNEL.md gives the fall-backs. */
struct kernel_features {
    bool direct_mmap;     /* direct_io handles support MAP_SHARED */
    bool parallel_writes; /* Parallel direct writes are safe beside a shared mapping. */
    bool can_expire;      /* FUSE_EXPIRE_ONLY */
    bool can_prune;       /* FUSE_NOTIFY_PRUNE */
    bool copies_pages;    /* for writing them, so that a page is clean before its write has ended */
    bool statx;           /* the request that is being dispatched arrived as STATX */
};

/* attach.c. The first function adds the kernel flags to a libfuse option list. The second one mounts; it returns 0, or
 * a negative errno after writing the reason to the libfuse log. The third one unmounts if `device` is still at `point`.
 */
int mount__attach_options(const struct mount_options *o, char **list);
int mount__attach(struct fuse_session *se, const char *point, const struct mount_options *o);
void mount__detach(struct fuse_session *se, const char *point, dev_t device);
/* Gives libfuse an open descriptor of the device. It reports a failure like mount__attach(), and then closes `fd`. */
int mount__adopt(struct fuse_session *se, int fd);

/* place.c: the mount point */
int mount__place_prepare(const struct mount_options *o, bool dry_run, char **point, struct buf *why);
void mount__place_explain(const struct mount_options *o, const char *log, struct buf *why);
dev_t mount__place_device(const char *point);
void mount__place_unmount(const char *point, dev_t device, bool abort);
void mount__place_readahead(const char *point, unsigned kib);
void mount__say(struct buf *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* init.c. Answers the kernel's INIT request, or repeats the exchange of an earlier process for libfuse alone. Returns
 * 0, or a negative errno after writing any details to the libfuse log. */
int mount__negotiate(struct mount *m);

/* receive.c. Reads one request into m->in. Returns its size, 0 once the connection has ended, or a negative errno. */
int mount__receive(struct mount *m);

#endif
