/* cached_write.h - keeps the kernel's pages right after a write(2) through them. Such writes come from the NFS server,
 * and before Linux 6.6 from every descriptor that could be mapped.
 *
 * The kernel copies the data into its pages, unlocks them, and only then sends the WRITE. A page that is dropped and
 * loaded again before the commit gets the old bytes back. The pages that were read between the copy and the commit are
 * therefore treated as after a direct write (kernel/mapped.h).
 *
 * No request announces the copy, but it follows the writer's GETXATTR for capabilities, or its previous WRITE.
 *
 * If the last page was not loaded at the copy, the writer keeps it locked until the reply, and its drop cannot end. A
 * write therefore returns before its drop only if the other pages have been dropped separately, and a RETRIEVE, which
 * takes no lock, shows that the last page is missing or has the written bytes. A timer only decides when to ask. */
#ifndef QFS_MOUNT_OPS_CACHED_WRITE_H
#define QFS_MOUNT_OPS_CACHED_WRITE_H

#include "mount/state.h"

/* The caller may be about to copy data into the pages of the file. */
void mount__cached_write_expect(fuse_req_t req, uint64_t ino);
/* The kernel gets the pages of r->off and r->size. */
void mount__cached_write_note_read(const struct request *r);
/* Sends the write in r->call.op with mount__mapped_change(). */
void mount__cached_write_send(struct request *r);
/* Ends mount__mapped_change() for a write that has succeeded, and calls resume() once its pages are right. */
void mount__cached_write_finish(struct request *r, void (*resume)(struct request *r));

#endif
