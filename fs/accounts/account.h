/* account.h (public) - the use and the limits of volumes, users and groups, which are all called accounts.
 *
 * An inode is charged to its volume, its owner and its group. A volume counts blocks and inodes (volume.h). Users and
 * groups also count extended attributes as bytes, and each further name as a file, because those take memory. From
 * LEVEL_0_8, a further name is charged to the owner and group of its directory (account_names.c), and before that to
 * those of its file.
 *
 * Users and groups are counted from the time that one of them first gets a limit, which needs LEVEL_0_7. fs_sweep()
 * then adds the existing inodes in steps. Until it has finished, the use is a lower bound. It also starts a new count
 * when the cluster has reached LEVEL_0_8. */
#ifndef QFS_FS_ACCOUNT_H
#define QFS_FS_ACCOUNT_H

#include "fs/fs.h"

/* ---- ids ---- */

/* An id combines a kind with a number, so that the id of a volume is also that of its account. No account has id 0. */
enum fs_account_kind { FS_ACCOUNT_VOLUME, FS_ACCOUNT_DEFAULT, FS_ACCOUNT_USER, FS_ACCOUNT_GROUP };
#define FS_ACCOUNT_KIND_SHIFT 56U
/* This account has the limits of all users but root, unless they have their own. Nothing is charged to it. */
#define FS_DEFAULT_ACCOUNT ((uint64_t)FS_ACCOUNT_DEFAULT << FS_ACCOUNT_KIND_SHIFT)

static inline uint64_t fs_user(uint32_t uid) { return (uint64_t)FS_ACCOUNT_USER << FS_ACCOUNT_KIND_SHIFT | uid; }
static inline uint64_t fs_group(uint32_t gid) { return (uint64_t)FS_ACCOUNT_GROUP << FS_ACCOUNT_KIND_SHIFT | gid; }
static inline unsigned fs_account_kind(uint64_t id) { return (unsigned)(id >> FS_ACCOUNT_KIND_SHIFT); }
static inline uint64_t fs_account_number(uint64_t id) { return id & (FS_DEFAULT_ACCOUNT - 1); }
static inline bool fs_account_inherits(uint64_t id) { return id > fs_user(0) && id <= fs_user(UINT32_MAX); }
/* Returns "volume", "default", "user" or "group". */
const char *fs_account_kind_name(uint64_t id);

/* The accounts of one inode. Those that it lacks are 0. */
enum { FS_PAYER_VOLUME, FS_PAYER_USER, FS_PAYER_GROUP, FS_PAYERS };
struct fs_payers {
    uint64_t ids[FS_PAYERS];
};
struct fs_payers fs_payers_of(const struct fs *fs, uint64_t volume, uint32_t uid, uint32_t gid);

/* Returns whether a process may list every directory above the directory `dir`, and so learn its path. `process` has
 * the u64 ids of its user and its groups. */
bool fs_may_see_path(const struct fs *fs, uint64_t dir, struct slice process);

/* ---- limits ---- */

enum {
    FS_LIMIT_BYTES = 1,
    FS_LIMIT_FILES = 2,
    FS_LIMIT_RETAINED = 4, /* on the data that only snapshots keep; the leader enforces it (kv/server/space/quotas.h) */
    FS_LIMIT_EXEMPT = 8,   /* The files in this volume are charged to no user or group. */
    FS_LIMITS_OF_OWNERS = FS_LIMIT_BYTES | FS_LIMIT_FILES | FS_LIMIT_RETAINED,
    FS_LIMITS_OF_VOLUMES = FS_LIMIT_RETAINED | FS_LIMIT_EXEMPT, /* fs_volume_set() changes the others. */
};

/* A limit of 0 means none. */
struct fs_limits {
    uint32_t given; /* the FS_LIMIT_* that have been set for this account itself */
    uint64_t bytes, files, retained;
};

struct fs_account {
    uint64_t id;
    struct fs_limits limit;          /* including inherited ones */
    struct fs_amount used, unlinked; /* as in struct fs_volume */
};

/* Returns false for a missing volume or an invalid id. Every user and group exists. */
bool fs_account_get(const struct fs *fs, uint64_t id, struct fs_account *out);
/* Returns the first id above `after` that is a volume or has a use or a setting, or else 0. */
uint64_t fs_account_next(const struct fs *fs, uint64_t after);
/* Removes the settings `unset`, and then stores those of limit->given. Fails with EINVAL or ENODEV. */
int fs_account_set(struct fs *fs, uint64_t id, uint32_t unset, const struct fs_limits *limit);

/* An account is tight if the uncommitted changes of one write-back mount could exceed a limit. */
#define FS_TIGHT_BYTES        ((uint64_t)16 * MIB)
#define FS_TIGHT_FILES        1024U
#define FS_TIGHT_VOLUME_FILES 16384U

/* A file can have this many names in a directory of another user, whatever the caller's own limit is. */
#define FS_GUEST_NAMES 4U
bool fs_account_is_tight(const struct fs_account *account);
/* Returns whether an inode is in a directory named FS_RESCUE_NAME, or below one. A change there is a rescue only if a
 * mount makes it for no process. */
bool fs_is_rescued(const struct fs *fs, uint64_t ino);

/* ---- the state of all accounts ---- */

struct fs_accounting {
    uint64_t revision;    /* rises with each setting, and when a user or group becomes or stops being tight */
    uint64_t generation;  /* rises with each new count; 0: users and groups are not counted */
    uint64_t cursor, end; /* The inodes in this range have not been counted yet. */
    struct fs_limits defaults;
    bool names_by_directory; /* This count follows the rule of LEVEL_0_8. */
};
/* The result is zero until the first fs_account_set(). */
struct fs_accounting fs_accounting(const struct fs *fs);

/* Reads the accounts of fs_account_next() in order, without a search for each. The map must not change meanwhile. */
struct fs_account_iter {
    struct fs_account account; /* Its id is 0 at the end. */
    const struct fs *fs;
    struct fs_accounting state;
    struct omap_iter row; /* of a user or group */
};
void fs_account_iter_seek(struct fs_account_iter *it, const struct fs *fs, uint64_t after);
void fs_account_iter_next(struct fs_account_iter *it);
static inline bool fs_is_counting(struct fs_accounting state) { return state.cursor < state.end; }

#endif
