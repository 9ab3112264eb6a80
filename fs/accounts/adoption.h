/* adoption.h (public) - makes a directory that has files a volume, in bounded steps. From LEVEL_0_15.
 *
 * An adoption walks the tree twice. The first walk only looks for an obstacle, and ends the adoption if it finds one.
 * The second writes the volume into each inode, and changes nothing else there. Meanwhile the volume is unfinished, and
 * has no limit and no option.
 *
 * Both walks need a tree whose names stay as they are. The caller must therefore delay each change of a name that
 * fs_adoption_covers(), and each snapshot. The contents and attributes of files may change. There is at most one
 * adoption.
 *
 *   key                value
 *   Q | 0 | "d"        u8 1 during the second walk, the walk as in a survey, and the settings as text16
 *   Q | volume | "b"   u64; the inodes below this number are older than the volume's adoption */
#ifndef QFS_FS_ADOPTION_H
#define QFS_FS_ADOPTION_H

#include "fs/accounts/volume_settings.h"

/* ---- surveys ---- */

enum fs_obstacle { FS_NO_OBSTACLE, FS_INNER_VOLUME, FS_OUTER_LINK };

/* A walk of a tree that counts its files, and stops at an obstacle. To begin, set only the first three. */
struct fs_survey {
    uint64_t root;
    bool is_volume;   /* The root is one already. */
    bool counts_data; /* It foresees a pass of fs/data/parity_mark.h. */
    uint64_t dir;     /* It continues after `name` in this directory. */
    uint8_t name[FS_NAME_MAX], name_bytes;
    bool has_ended;
    enum fs_obstacle obstacle;
    uint64_t culprit;      /* the inode of the obstacle */
    struct fs_amount used; /* as the volume would count it */
    uint64_t file, off;    /* the next extent to count, unless the file is 0 */
    uint64_t markable_bytes, left_bytes;
};
void fs_survey_encode(const struct fs_survey *survey, struct buf *out);
bool fs_survey_decode(struct reader *in, struct fs_survey *out);
/* Does a bounded amount of work. Fails with -ESTALE if the survey's position has left the tree. */
int fs_survey_page(const struct fs *fs, struct fs_survey *survey);

/* ---- adoptions ---- */

/* Returns the directory that is being adopted, or 0. */
uint64_t fs_adoption_root(const struct fs *fs);
/* Returns EEXIST, EXDEV or EMLINK as fs_volume_create() would for this directory, or 0. */
int fs_adoption_refusal(const struct fs *fs, uint64_t dir);
/* `settings->volume.id` is the directory. Fails with the errors of fs_volume_create(), with EALREADY if this adoption
 * has begun, and with EBUSY if another has. */
int fs_adoption_begin(struct fs *fs, const struct fs_volume_settings *settings);
/* Returns whether the inode is in the tree that is being adopted. */
bool fs_adoption_covers(const struct fs *fs, uint64_t ino);

/* Returns whether somebody has a copy of the inode, which would keep the old volume. */
typedef bool fs_is_cached_fn(void *ctx, uint64_t ino);
/* Asks about the next inodes of the first walk. Returns whether the walk has to wait for the very next one. If it need
 * not, this asks about no other. */
bool fs_adoption_waits(const struct fs *fs, fs_is_cached_fn *is_cached, void *ctx);
/* Does a bounded amount of work, and stops before a cached inode. Returns the volume if that is now complete, or 0. */
uint64_t fs_adoption_step(struct fs *fs, int64_t now, fs_is_cached_fn *is_cached, void *ctx);

/* ---- within fs/ ---- */

struct inode;
/* A file without a name is in no tree, so it joins the volume only when it gets one. Returns whether `n` may do that.
 */
bool fs__adoption_has_missed(const struct fs *fs, const struct inode *n, uint64_t volume);
/* Stores an inode as part of a volume, with all that it is charged. */
void fs__inode_join(struct fs *fs, struct inode *n, uint64_t volume);
void fs__adoption_forget_volume(struct fs *fs, uint64_t volume);

#endif
