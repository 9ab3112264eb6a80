/* quota.h - counts what each account uses, and enforces its limits. See account.h.
 *
 * A deleted file stays until every mount has released it. Its space is available to named files at once, as long as
 * the account stays within twice its limit. Only the leader can learn which of these files are really open. From
 * LEVEL_0_4 they therefore count only while it tries a change out (fs.local.open_unlinked), and not when the change is
 * applied. */
#ifndef QFS_FS_QUOTA_H
#define QFS_FS_QUOTA_H

#include "fs/accounts/account.h"
#include "fs/data/data.h"

static inline bool fs__is_volume_root(const struct inode *n) { return n->volume == n->a.ino; }
static inline bool fs__has_further_names(const struct inode *n) { return !fs__is_dir(n) && n->a.nlink > 1; }

/* ---- volume_row.c and account_row.c ---- */

struct fs_amount fs__amount_get(struct reader *in);
uint8_t *fs__amount_put(uint8_t *p, struct fs_amount amount);
bool fs__volume_get(const struct omap *map, uint64_t id, struct fs_volume *out);
void fs__volume_put(struct omap *map, const struct fs_volume *volume);
bool fs__has_too_many_volumes(const struct fs *fs);
struct fs_accounting fs__accounting_get(const struct omap *map);
void fs__accounting_put(struct omap *map, const struct fs_accounting *state);
bool fs__account_get(const struct omap *map, const struct fs_accounting *state, uint64_t id, struct fs_account *out);
void fs__account_put(struct omap *map, const struct fs_accounting *state, const struct fs_account *account);
bool fs__account_is_used(const struct fs_account *account);
/* Copies the limits that are given in `by`. */
void fs__limits_override(struct fs_limits *limit, const struct fs_limits *by);
struct fs_payers fs__payers(const struct omap *map, uint64_t volume, uint32_t uid, uint32_t gid);

struct first_name {
    uint64_t dir;
    uint64_t pending; /* The file's names in the directories from this number on are not counted yet; 0: all are. */
};
bool fs__first_name_get(const struct omap *map, uint64_t ino, struct first_name *out);
/* NULL deletes the row. */
void fs__first_name_put(struct omap *map, uint64_t ino, const struct first_name *first);
uint64_t fs__further_names(const struct omap *map, uint64_t dir);
void fs__further_names_put(struct omap *map, uint64_t dir, uint64_t count);

/* ---- account.c ---- */

/* The root of a volume is charged like an inode outside of it. */
struct fs_payers fs__payers_of_inode(const struct omap *map, const struct inode *n);
/* Returns the bytes that every account of the inode is charged for its data. */
uint64_t fs__charged_bytes(const struct omap *map, const struct inode *n);
/* Returns what the inode's user and group are charged. */
struct fs_amount fs__owned_amount(const struct fs *fs, const struct inode *n);

/* Returns the bytes that an attribute adds to the use of its inode's owner and group. */
uint64_t fs__xattr_charge(struct slice name, struct slice value);

/* Call these before the rows change. A removal includes the attributes. `value` is NULL if the attribute is removed. */
void fs__account_inode(struct omap *map, const struct inode *next);
void fs__account_removal(struct omap *map, uint64_t ino);
void fs__account_join(struct omap *map, const struct inode *stored, uint64_t volume);
void fs__account_xattr(struct omap *map, uint64_t ino, struct slice name, const struct slice *value);
/* Records a change of the packed extents of a file, and charges for their excess. */
void fs__account_packed(struct omap *map, uint64_t ino, struct fs_packed_sums change);
/* Changes the number of further names in a directory. */
void fs__account_names(struct omap *map, struct fs_accounting *state, uint64_t dir, int64_t more);
/* Charges an inode that the count has just passed to its owner and group. Returns the bytes of its attributes. */
uint64_t fs__account_add(struct omap *map, struct fs_accounting *state, const struct inode *n);

/* Recounts all accounts. Returns 0, or the number of an inode or the id of an account that contradicts the others. */
uint64_t fs__account_check(const struct fs *fs);

/* ---- account_names.c ---- */

/* Call this after a name of the file has moved between two directories. `from` is 0 for a new name, and `to` is 0 for a
 * removed one. A file that has no further name, before or after the change, needs no call. */
void fs__name_moved(struct omap *map, uint64_t ino, uint64_t from, uint64_t to);
/* Call this after a standby has imported an inode or one of its names. */
void fs__names_imported(struct omap *map, uint64_t ino);
/* Returns whether the directory would be charged less without one of its names of this file. */
bool fs__name_is_further(const struct omap *map, const struct inode *n, uint64_t dir);
/* Returns whether the file has FS_GUEST_NAMES or more names in the directory. */
bool fs__has_many_names_in(const struct omap *map, uint64_t ino, uint64_t dir);
/* Counts names of an existing file, and adds the work to *rows until that reaches `most`. Returns true when done. */
bool fs__names_count(struct omap *map, struct fs_accounting *state, const struct inode *n, uint64_t *rows,
                     uint64_t most);
/* Returns 0, or the number of an inode whose row contradicts the names. */
uint64_t fs__names_check(const struct fs *fs);

/* ---- account_count.c ---- */

/* Counts a bounded number of the inodes that have not been counted yet. */
void fs__account_sweep(struct fs *fs);
bool fs__account_unswept(const struct fs *fs);
/* Deletes the rows of a volume. */
void fs__volume_remove(struct fs *fs, uint64_t id);

/* ---- quota.c: each function returns 0 or -EDQUOT ---- */

/* For new inodes at and below `name`, which is empty for an unlinked file. */
int fs__quota_create(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *dir, struct slice name,
                     struct fs_amount more);
int fs__quota_link(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *dir, struct slice name,
                   const struct inode *n);
/* For a name of `n` that moves to another directory, where it takes the place of `displaced` unless that is NULL. */
int fs__quota_move(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, const struct inode *from,
                   const struct inode *to, const struct inode *displaced);
int fs__quota_plan(const struct fs *fs, const struct fs_ctx *ctx, const struct data *d);
/* For a file whose contents are replaced by `bytes` bytes. */
int fs__quota_replace(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, uint64_t bytes);
/* For a new file of `bytes` bytes that takes the only name of `n`. */
int fs__quota_supersede(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, uint64_t bytes);
int fs__quota_xattr(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, struct slice name,
                    struct slice value);
/* For the owner and the group that fs_setattr() would set. */
int fs__quota_chown(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, uint32_t mask,
                    const struct fs_attr *in);

#endif
