/* entry.h (public) - the files of a volume as entries: their stamps (stamp.h) and labels. entry_name.h has their names.
 *
 * `root` is the key of the volume's root, and a *path* is the whole key of a file, as fs_walk() takes it. */
#ifndef QFS_FS_ENTRY_H
#define QFS_FS_ENTRY_H

#include "fs/keys/entry_name.h"
#include "fs/fs.h"

#define FS_ENTRY_ROOT_MAX (FS_KEY_MAX - FS_ENTRY_KEY_MAX - sizeof "//" FS_ENTRY_FOLDER)

/* A file's *label* is this extended attribute, so it survives a backup: u64 flags, u64 lock index, u8 ephemeral.
 * Without one of that size, all three are 0. */
#define FS_ENTRY_XATTR "user.quorumfs.entry"

struct fs_entry_label {
    uint64_t flags, lock_index;
    bool ephemeral; /* The entry exists only while it is locked. */
};

static inline bool fs_entry_label_eq(struct fs_entry_label a, struct fs_entry_label b)
{
    return a.flags == b.flags && a.lock_index == b.lock_index && a.ephemeral == b.ephemeral;
}

struct fs_entry {
    bool exists; /* There is a regular file. */
    struct fs_attr attr;
    struct fs_entry_label label;
    uint64_t named;    /* the highest such stamp on the path below the volume's root */
    uint64_t created;  /* the same on the whole path */
    uint64_t changed;  /* the stamp of the file itself */
    uint64_t modified; /* also the `changed` of the file, or else that of the deepest directory on the path */
    size_t obstacle;   /* If the path needs a directory in place of a file, the length of that file's path. */
};

/* Sets `path` to what the paths of all keys with this prefix start with. */
void fs_entry_path(const struct fs *fs, struct slice root, struct slice prefix, struct buf *path);
/* Looks up a valid key, and sets `path` to where its file is or belongs. Returns 0 or -EUCLEAN. */
int fs_entry_find(const struct fs *fs, struct slice root, struct slice key, struct buf *path, struct fs_entry *out);

/* Without an entry, `key` is only a place at which a listing can stop and later continue. */
typedef bool fs_entry_fn(void *ctx, struct slice key, struct slice path, const struct fs_entry *entry);
/* Visits the entries with a prefix, from the key `from` on and in the order of their keys, until `visit` returns false.
 * Sets *index to the highest stamp of the visited entries, and of the directories that have or could have such. */
int fs_entry_list(const struct fs *fs, struct slice root, struct slice prefix, struct slice from, fs_entry_fn *visit,
                  void *ctx, uint64_t *index);

/* Turns the file with this path into FS_ENTRY_VALUE in a new directory of the same name. It keeps its stamps. */
int fs_entry_nest(struct fs *fs, const struct fs_ctx *ctx, struct slice path);
int fs_entry_set_label(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct fs_entry_label label);
/* Raises the file's stamp for a change that is stored elsewhere, such as that of its holder. */
void fs_entry_touch(struct fs *fs, uint64_t ino);

#endif
