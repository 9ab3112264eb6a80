/* restart.h (public) - lets another process take over a mount, after a crash or for an upgrade.
 *
 * The ledger is a memory file that outlives the mount process. It has three parts: the header below, a table of what is
 * open, locked or damaged (ledger.h), and in an upgrade the saved state (restart/saved.c). The first two are current
 * whenever a reply reaches the kernel, so they suffice after a crash. docs/dev/FORMATS.md has the layout. */
#ifndef QFS_MOUNT_RESTART_H
#define QFS_MOUNT_RESTART_H

#include "kv/handover.h"
#include "mount/mount.h"

#define MOUNT_LEDGER_VERSION 11u /* of all three parts, and of the kinds of FUSE requests to expect */
#define MOUNT_LEDGER_FLOOR   10u /* that of the previous release, which is the oldest that can be taken over */
#define MOUNT_RESTARTS_MAX   10u
#define MOUNT_LEDGER_MEMBERS 9u

/* The state of -o inotify (inotify.h). */
struct inotify_ledger {
    struct kv_feed_cursor cursor; /* of the first change that has not been replayed */
    uint64_t events, missed, gaps;
    int32_t process, helper_thread;
    uint32_t gap;            /* has yet to be signalled */
    uint32_t closes_pending; /* closes or postponed changes wait, which a successor would miss */
};

struct mount_ledger {
    char magic[8];
    uint32_t version;
    uint32_t ending; /* the mount must not be restarted */
    int32_t guard;   /* the only process that may restart it */
    /* Descriptors that the successor inherits, or -1. */
    int32_t device_fd, guard_fd, pidfile_fd;
    uint32_t slots;
    uint32_t restarts, upgrades;
    uint32_t loss_unreported; /* the next fsync must fail because of a crash */
    uint64_t device;
    uint64_t root;               /* the inode of a mounted sub-directory, once it is known */
    uint64_t follows_volumes;    /* The options allow write-back in the volumes that have it (cache/modes.h). */
    uint64_t changed, committed; /* write-back has uncommitted changes while the first number is higher */
    uint64_t saved_size;         /* 0 unless the predecessor has saved its state */
    struct kv_position position; /* without saved state, only its level is valid */
    uint64_t restarted_at[MOUNT_RESTARTS_MAX];
    uint64_t init_size;
    uint8_t init[256];                       /* the kernel's INIT request */
    char members[MOUNT_LEDGER_MEMBERS][256]; /* addresses; the unused ones are empty */
    struct kv_published client;
    uint8_t request[64]; /* the start of the request that is being dispatched; the kernel writes it here */
    struct inotify_ledger inotify;
    uint64_t nodes_incomplete; /* in an upgrade: nodes.incomplete */
    uint64_t inotify_weakened;
    struct kv_moment moment;
    uint64_t quickstat; /* that option, which a remount can change */
    uint64_t volume;    /* whose lock an exclusive mount holds, or 0 */
};

/* Returns the descriptor of an empty ledger. */
int mount_ledger_create(void);
/* Returns NULL if the descriptor is not a ledger that this program can read. */
struct mount_ledger *mount_ledger_map(int fd);
/* Whether that mount process has let a change return before it was committed. It works on a stopped process too. */
bool mount_has_written_back(pid_t process);
void mount_ledger_unmap(struct mount_ledger *ledger);

/* ---- upgrades ---- */

/* Reading this attribute of the mount point requests an upgrade and waits for the result. The value is a message that
 * begins with '+' if the new program has sent it, and with '-' if the old one continues. */
#define MOUNT_UPGRADE_XATTR     "system.quorumfs.upgrade"
#define MOUNT_UPGRADE_REPLY_MAX 8192u
#define MOUNT_UPGRADE_TIMED_OUT "after 20 seconds, " /* begins the reason if the mount has not become idle */

bool mount_upgrade_requested(const struct mount *m);
/* Call it every few milliseconds. Returns NULL if the state can be saved now, and otherwise what is in the way. */
const char *mount_upgrade_step(struct mount *m);
/* While this is true, mount_ready() reads no requests, so mount_fd() must not be watched. */
bool mount_paused(const struct mount *m);
/* Saves the state and lets the descriptors survive execve(2). Returns 0 or a negative errno. */
int mount_upgrade_save(struct mount *m);
/* Returns to normal service and gives the reason to whoever requested the upgrade. */
void mount_upgrade_abandon(struct mount *m, const char *reason);

#endif
