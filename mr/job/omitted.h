/* omitted.h - the directories that the search for input passes over although they may hold data. */
#ifndef QFS_MR_JOB_OMITTED_H
#define QFS_MR_JOB_OMITTED_H

#include <sys/stat.h>

#include "base/base.h"

enum omission {
    OMITTED_LINK,      /* a symbolic link to a directory */
    OMITTED_PARTITION, /* a directory named like _COLUMN=VALUE */
};

/* A zeroed one is empty. */
struct omitted {
    struct omap *read; /* by device and inode */
    struct buf entries;
};

bool mr__is_hidden_partition(struct slice name);
/* Does nothing if `path` does not lead to a directory. */
void mr__omitted_add(struct omitted *o, enum omission kind, const char *path);
void mr__omitted_note_read(struct omitted *o, const struct stat *directory);
/* Warns about each directory that was not read under another name, and frees `o`. */
void mr__omitted_finish(struct omitted *o, struct buf *warnings);

#endif
