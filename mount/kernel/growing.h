/* growing.h - stops the kernel from reading ahead in a file that grows while a program reads it through its pages.
 *
 * Each append costs the kernel all pages of the file, including those that it has just read ahead. FUSE cannot limit
 * the read-ahead of one file, so the mount gives that advice on a copy of the reader's descriptor. The kernel then asks
 * for what the program reads, as it does with direct I/O, and the mount's own cache reads ahead when that pays. */
#ifndef QFS_MOUNT_KERNEL_GROWING_H
#define QFS_MOUNT_KERNEL_GROWING_H

#include "mount/request.h"

/* A GETATTR through the handle r->fi.fh has found this size. */
void mount__growing_note_size(struct request *r, uint64_t size);

#endif
