/* links.h - applies the rules of link_count.h to the mount's requests.
 *
 * link(2) need not ask for the file's attributes, but it always looks up the new name. So if a thread has found a file
 * whose count may be 0, its next LOOKUP waits for a check. No other LOOKUP does, because a silent lease holder can
 * delay the check. */
#ifndef QFS_MOUNT_KERNEL_LINKS_H
#define QFS_MOUNT_KERNEL_LINKS_H

#include <sys/types.h>

#include "fs/fs.h"
#include "mount/kernel/link_count.h"

struct mount;
struct node;
struct request;

/* The value for link_count.least. It is 0 for a directory, which link(2) refuses anyway. */
uint32_t mount__links_of(const struct fs_attr *attr);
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
/* Returns the link count that the kernel may install from this reply to `r`. If it exceeds attr->nlink, it gets no
 * timeout. A reply that stat(2) may return carries the true count instead, and the kernel is made to discard it. */
uint32_t mount__links_to_install(const struct request *r, const struct fs_attr *attr);

#endif
