/* session.h - files that lose their last name: who may still have them open, and when they go. */
#ifndef QFS_FS_SESSION_H
#define QFS_FS_SESSION_H

#include "fs/data/extent.h"

/* Frees an inode whose last reference goes: contents, attributes, counters. */
struct funeral {
    struct plan plan;
};
/* 0 or -EUCLEAN, for a regular file with unsound extents. funeral_free in any case. */
int fs__funeral_init(struct funeral *f, const struct omap *map, const struct inode *n, const struct counters *c);
void fs__funeral_apply(struct funeral *f, struct fs *fs, struct inode *n, struct counters *c);
void fs__funeral_free(struct funeral *f);

/* One name of a file or directory goes. Prepared before anything is changed; a directory must be empty. */
struct unname {
    struct inode *inode;
    struct counters counters;
    bool dies, nameless, asks;       /* asks: sessions that may have it open */
    struct funeral funeral;
};
int fs__unname_init(struct unname *u, const struct fs *fs, const struct fs_ctx *ctx, bool held, struct inode *inode);
/* Writes all that is to change but for the entry and its directory. */
void fs__unname_apply(struct unname *u, struct fs *fs, const struct fs_ctx *ctx, bool held);
void fs__unname_free(struct unname *u);

/* Keeps a new file that has no name until the session releases it. */
void fs__orphan_hold(struct omap *map, uint64_t session, uint64_t ino);
/* Undoes fs__orphan_hold, because the file is getting a name. Returns false if the session does not hold the file. */
bool fs__orphan_adopt(struct omap *map, uint64_t session, uint64_t ino);

/* Has n too many extents to free them now, or has this entry of the log done enough? */
bool fs__must_wait(const struct fs *fs, const struct inode *n);
/* Empties n, in memory, at no cost: a new file without a name takes its extents over, and fs_sweep frees that. Stores the
 * counters. */
void fs__leave_contents(struct fs *fs, struct inode *n, struct counters *c);

#endif
