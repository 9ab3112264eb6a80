/* loader.h - recognizes the handles through which programs and libraries are loaded. Private to mount/.
 *
 * mmap(2) of a direct_io handle drops all cached pages of the file, also from processes that are running it
 * (fuse_file_mmap() in fs/fuse/file.c). The handles of execve(2) and of glibc's dynamic loader therefore use the page
 * cache. No program gets such a handle, so its read(2) calls still bypass that cache. */
#ifndef QFS_MOUNT_LOADER_H
#define QFS_MOUNT_LOADER_H

#include "mount/request.h"

/* Sets r->loader.confirmed for an OPEN, and calls `resume` at once or within a few milliseconds. */
void mount__loader_identify(struct request *r, void (*resume)(struct request *r));
/* Takes note of data that was read from the start of a file. */
void mount__loader_note_header(struct node *node, struct slice data);

#endif
