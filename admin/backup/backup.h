/* backup.h - writes a cluster's tree to a tar archive, verifies archives and restores them. See docs/BACKUP.md.
 *
 * The functions block and run the command's loop while they wait, so its timers and signal handlers keep working. They
 * return cmd->err. */
#ifndef QFS_BACKUP_H
#define QFS_BACKUP_H

#include "fs/accounts/volume_settings.h"
#include "io/io.h"
#include "kv/kv.h"

#define BACKUP_MESSAGE_MAX 1024

struct backup_cmd;

struct backup_progress {
    uint64_t entries, bytes; /* Bytes are file data without holes. */
    uint64_t total_bytes;    /* an estimate; 0: unknown */
    bool verifying;
};

/* Stands in for the cluster while a command reads the directories of stopped nodes. */
struct backup_offline {
    enum format_level level;
    uint64_t index; /* of the last entry */
    int64_t time;
    bool compression;
    /* Begins a query, and takes over the memory of `data` until finish() has waited for the reply. */
    void *(*start)(struct backup_offline *self, const struct kv_op *op, struct buf *data);
    void (*finish)(void *query, struct kv_reply *reply, struct buf *data);
    /* Gets each path that backup_create() leaves out. */
    void (*left_out)(struct backup_offline *self, struct slice path);
};

/* The part of a command for the commands that write or read archives. The caller sets the first two fields. */
struct backup_archive {
    uint64_t stall_ms;    /* for output that accepts nothing; 0: no limit */
    bool skip_damaged;    /* backup_create() leaves out the files that have lost data, and warns of each. */
    uint64_t index;       /* the log index of the snapshot; 0: the archive is an ordinary one, without checksums */
    uint64_t id, base_id; /* identify the archive's tree, and the tree that it continues if it is an increment */
    uint64_t time_s;      /* of that tree; 0: the archive does not tell */
    uint64_t sockets;     /* left out, because tar cannot store them */
    bool stuck; /* A thread is blocked on the output. The loop cannot be freed, so the process must _exit(). */
};

/* The part for backup_restore(). */
struct backup_restoring {
    void (*inform)(struct backup_cmd *cmd, const char *text); /* of a setting that it has changed */
    /* With this, the archive replaces the files of the volume that is the target. It is called while the command holds
     * that volume, before the first change. It sets cmd->advice, or makes the command fail. */
    void (*before_replacing)(struct backup_cmd *cmd, uint64_t volume, bool is_unfinished);
    bool frees_space; /* No snapshot is taken of the replaced files. */
};

/* The part for undelete, rollbacks and clones. The caller sets the first four fields. */
struct backup_copying {
    uint32_t caller;     /* the user who runs undelete */
    bool despite_locks;  /* --force: locked files are replaced too. See also replacing.h. */
    struct omap *copied; /* Unless NULL, it gets the files that undelete takes, or would take; see cmd.h. */
    struct omap *links;  /* Unless NULL, it lets several calls of backup_replace() restore the names of one file. */
    uint64_t kept;       /* entries that differ from the snapshot, and that undelete left alone */
    uint64_t denied;     /* In a mount, the user may not read or create so many entries, */
    uint64_t adopted;    /* and so many could not keep their owner or group. */
};

struct backup_cmd {
    /* The caller sets these fields and zeroes the rest. */
    struct io_loop *loop;               /* not needed in a mount (mounted.h) */
    struct kv_client *kv;               /* not needed for backup_verify() */
    struct backup_offline *offline;     /* in place of `kv`; usually NULL */
    uint64_t timeout_ms;                /* for each request; 0: no limit */
    const struct fs_snapshot *snapshot; /* the tree to read; NULL: the current one */
    const struct fs_snapshot *since;    /* the older tree of an increment or a comparison */
    void (*warn)(struct backup_cmd *cmd, const char *text);
    struct holds *holds; /* for the volumes that undelete and clones create (admin/hold/hold.h), */
    const char *advice;  /* and their advice while they are unfinished */
    bool files_only;     /* A restore or undelete makes plain directories for volumes, and sets no quotas. */
    struct backup_archive archive;
    struct backup_restoring restore;
    struct backup_copying copy;

    uint64_t unpaced_bytes; /* that may be written before backup__await_coding() */
    bool has_offered_parity;
    struct backup_progress progress;
    const char *action;  /* for messages */
    uint64_t damaged;    /* files that were left out because they have lost data */
    uint64_t omitted;    /* volumes that the result lacks, because its snapshot is a scheduled one */
    uint64_t unfinished; /* volumes that were unfinished when the archive was made */
    bool changed;        /* The command has begun to change the tree. */
    int err;             /* the first failure */
    char message[BACKUP_MESSAGE_MAX];
};

/* Archives the contents of `dir`. The snapshot stays pinned until the caller closes the client. */
int backup_create(struct backup_cmd *cmd, const char *dir, int fd, bool compress);
int backup_verify(struct backup_cmd *cmd, int fd);
/* Whether the file begins as a backup or another tar archive does, plain or compressed. It also holds if libarchive
 * is missing, because a backup then fails for that cause and replaces nothing. */
bool backup_may_be_archive(struct io_loop *loop, int fd);
/* Extracts an archive and its increments into `dir`, which must be empty or absent unless it is replaced. Input that
 * can seek is verified before anything changes, and several inputs must all be able to. */
struct backup_input {
    int fd;
    const char *name;
};
int backup_restore(struct backup_cmd *cmd, const struct backup_input *inputs, size_t count, const char *dir);

/* Returns whether a restore has failed to replace this volume, and nobody has changed it since. The command holds it.
 */
bool backup_has_only_leftovers(struct backup_cmd *cmd, uint64_t volume, const char *path);

/* A search for the files whose data is lost. */
struct backup_check {
    const struct omap *only; /* the files to read, as in backup_cmd.copied; NULL: all */
    /* Both may be NULL. The path is relative to the top of the search. */
    void (*report)(struct backup_check *check, struct slice path);
    void (*progress)(struct backup_check *check, uint64_t bytes);
    uint64_t unreadable;
};
/* Reads the file or tree at a path of the snapshot, or of the current tree if that is NULL. */
int backup_find_unreadable(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const char *path,
                           struct backup_check *check);
/* Reports the regular files of a snapshot whose u64 inode numbers are keys of `inodes`, with their paths. */
typedef void backup_name_fn(void *ctx, uint64_t ino, const char *path);
/* For a snapshot of the cluster, `volume_key` is empty. */
void backup_find_names(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, struct slice volume_key,
                       const struct omap *inodes, backup_name_fn *report, void *ctx);
/* Fills an empty buffer with the reply to a VSNAP_LIST for the key, unless a survivor is too old. Returns cmd->err. */
int backup_list_volume_snapshots(struct backup_cmd *cmd, struct slice key, struct buf *reply);
/* Returns whether the snapshot has this inode, but not at this path. */
bool backup_has_moved(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, uint64_t ino, const char *path);

/* A volume whose files a snapshot lacks. */
struct backup_omission {
    const struct fs_snapshot *snapshot;
    uint64_t volume;
    struct slice key; /* its present path, as "a/b"; empty if it has been deleted */
    bool by_schedule; /* Otherwise it has no snapshots at all. */
};
typedef void backup_omission_fn(void *ctx, const struct backup_omission *omission);
/* Reports them in the order of the snapshots. Unless `only` is 0, it asks about no other volume. */
int backup_find_omitted(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count, uint64_t only,
                        backup_omission_fn *report, void *ctx);

/* Reports the differences from cmd->since to cmd->snapshot. The paths are relative to `dir`, of any type. The files of
 * a volume that cmd->snapshot omits do not count as removed. */
enum backup_difference { BACKUP_ADDED, BACKUP_CHANGED, BACKUP_REMOVED };
typedef void backup_diff_fn(void *ctx, enum backup_difference kind, struct slice path, const struct fs_attr *attr);
int backup_diff(struct backup_cmd *cmd, const char *dir, backup_diff_fn *report, void *ctx);
/* Copies what is missing at `to` from the path `from` of cmd->snapshot. Repeating it completes an interrupted call. */
int backup_undelete(struct backup_cmd *cmd, const char *from, const char *to);
/* Reports what backup_replace() would change now, unless `report` is NULL, and counts it in cmd->progress. Fails if
 * something would stop it. */
int backup_replace_check(struct backup_cmd *cmd, const char *path, backup_diff_fn *report, void *ctx);
/* Appends the u64 inode numbers of all present files that backup_replace() covers, changed or not. It scans the tree.
 * Without cmd->snapshot, those are all files at the path. */
int backup_replace_files(struct backup_cmd *cmd, const char *path, struct buf *files);
/* Returns whether one of these u64 inodes may have several names. */
bool backup_any_linked(struct backup_cmd *cmd, struct slice inodes);
/* Makes a path equal to cmd->snapshot. cmd->since is a snapshot of the present state. If that is NULL, nothing keeps
 * the present files, and on a full cluster the call removes them first and waits for their space. */
int backup_replace(struct backup_cmd *cmd, const char *path);
/* While the rollback of a path is unfinished, the cluster records the id of the snapshot that has the state before its
 * first attempt. The id 0 stands for no record. A record that cannot be written only causes a warning. */
uint32_t backup_undo_point(struct backup_cmd *cmd, const char *path);
void backup_set_undo_point(struct backup_cmd *cmd, const char *path, uint32_t id);
/* Returns whether a failed backup_replace() has left the path as cmd->since has it. It then also removes its mark. */
bool backup_replace_withdraw(struct backup_cmd *cmd, const char *path);

struct backup_clone {
    /* The caller sets these fields and zeroes the rest. The paths have the form "/a/b". */
    const char *source, *target;
    const struct fs_snapshot *from; /* NULL: the present state */
    struct fs_amount must_fit;      /* A larger clone fails. 0: no such limit */

    struct fs_volume_settings
        settings; /* backup_clone_check() reads those of the source. The caller may change them. */
    uint8_t root_flags;
    bool is_continued; /* It shows the moment of an earlier attempt. */
    bool is_private;   /* The source is a deleted volume, so only its owner may enter the clone. */
    bool has_draft;    /* A failure has left an unfinished clone. */
};
/* Changes nothing. Fails with -ENOENT if there is no such source. */
int backup_clone_check(struct backup_cmd *cmd, struct backup_clone *clone);
/* Makes the target, whose directory must exist, a volume with the source's files and settings. It appears whole or not
 * at all. Repeating the call completes an interrupted one. It fails with -EEXIST if the target exists by then. */
int backup_clone(struct backup_cmd *cmd, struct backup_clone *clone);
/* Removes an unfinished clone and its temporary snapshot, if there is one. */
int backup_clone_discard(struct backup_cmd *cmd, const char *target, bool *found);

/* Deletes the volume at the path with its files and snapshots. Until it is gone, it is unfinished with cmd->advice. */
int backup_delete_volume(struct backup_cmd *cmd, uint64_t volume, const char *path);

/* Looks up a path in a snapshot, or in the current tree if that is NULL. `link` may be NULL; it gets the target of a
 * symbolic link. A result of -ENOENT does not make the command fail. */
int backup_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const char *path, struct fs_attr *out,
                struct buf *link);
/* If undelete had not finished a directory that backup_find() has found, returns the id of the snapshot that it was
 * copying from, and otherwise 0. */
uint32_t backup_unfinished(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const struct fs_attr *dir);
/* A snapshot does not record the options of a volume, so its root also has that mark while it is unfinished.
 * This sets or removes it, and returns the command's error. */
int backup_show_unfinished(struct backup_cmd *cmd, uint64_t id, bool is_unfinished);
#define BACKUP_UNFINISHED_SNAPSHOT                                                                                     \
    "its files are from a snapshot that was taken during a rollback or restore; roll it back to another one"
/* Keeps the schedule from deleting a snapshot until the client is closed. */
int backup_hold(struct backup_cmd *cmd, const struct fs_snapshot *snapshot);

/* Makes the command fail, unless it has failed already. Control characters in the message are replaced. */
__attribute__((format(printf, 3, 4))) int backup_fail(struct backup_cmd *cmd, int err, const char *format, ...);

#endif
