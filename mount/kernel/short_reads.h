/* short_reads.h - holds a short READ of pages until the kernel's file size no longer covers the padding.
 *
 * The kernel fills the rest of such pages with zeros. It also reduces the size, but not if any other update of the
 * inode has crossed the READ. After a truncation, one notifier thread therefore measures the kernel's size, and if that
 * is too large, another one lowers it with statx(2) and the read is repeated. The second thread then blocks on the
 * locked pages, so the READ cannot wait for it, nor for a check (checks.h). */
#ifndef QFS_MOUNT_KERNEL_SHORT_READS_H
#define QFS_MOUNT_KERNEL_SHORT_READS_H

#include "mount/request.h"

enum lowering { LOWERING_NONE, LOWERING_WANTED, LOWERING_CANCELLED };

/* r->data has the bytes. Calls advance() when they may be sent, or with ORDER_RESUME if they have to be read again. */
void mount__short_read_hold(struct request *r, void (*advance)(struct request *r));
/* Call it for each reply to a GETATTR. It tells whether the thread has asked in order to lower the size. */
enum lowering mount__short_read_claim(const struct mount *m, pid_t thread, uint64_t size);
/* Call it after the notifier threads have ended. */
void mount__short_reads_free(struct mount *m);

#endif
