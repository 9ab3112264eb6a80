/* readers.h - the threads that may be in the middle of a read through the page cache.
 *
 * Such a read takes a page first and the file's size afterwards. If the page is dropped and the size is raised in
 * between, the reader copies the old page's padding. That is likely for a thread that has just filled the page, because
 * the drop waits for it. The size is therefore raised only after each reader has slept or used CPU time. */
#ifndef QFS_MOUNT_CALLER_READERS_H
#define QFS_MOUNT_CALLER_READERS_H

#include <stdatomic.h>
#include <sys/types.h>

#include "base/base.h"

#define READERS_SLOTS 1024u

/* The loop writes a slot, and notifier threads clear it. */
struct page_readers {
    _Atomic uint64_t slots[READERS_SLOTS]; /* by thread id */
    uint8_t serial;
};

/* The two calls enclose a reply after which the thread reads pages of the inode. */
void readers__begin_reply(struct page_readers *readers, pid_t thread, uint64_t ino);
void readers__end_reply(struct page_readers *readers, pid_t thread);
/* Waits for at most a second, and returns false if that was too short. Only a notifier thread may call it. */
bool readers__outwait(struct page_readers *readers, uint64_t ino);

#endif
