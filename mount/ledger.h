/* ledger.h - the table of a mount's ledger (restart.h), and the rest of mount/restart/. Private to mount/.
 *
 * The id of a slot is its index with a generation in the upper half. The kernel's file handles are such ids. */
#ifndef QFS_MOUNT_LEDGER_H
#define QFS_MOUNT_LEDGER_H

#include "mount/libfuse.h"
#include "mount/restart.h"

#define LEDGER_HEADER_BYTES 65536u /* a multiple of every page size */

/* A SLOT_CLOSED is a file with an uncommitted change that no open handle records. A SLOT_MARK is a cache_mark. */
enum slot_kind { SLOT_FREE, SLOT_FILE, SLOT_DIRECTORY, SLOT_HOLDER, SLOT_FORMER_HOLDER, SLOT_CLOSED, SLOT_MARK };

struct slot {
    uint64_t target; /* the node id of a file or directory; the handle of a lock holder; the inode of a mark */
    union {
        uint64_t change; /* of a file: the write-back number of the last change through this handle */
        uint64_t detail; /* of a mark */
    };
    uint32_t generation;
    uint32_t pid; /* of a holder */
    uint8_t kind;
    bool synchronous;  /* O_SYNC or O_DSYNC; a COPY_FILE_RANGE request carries no open flags */
    bool fenced;       /* the file was open when the mount lost its locks or its changes */
    bool lost_changes; /* close(2) reports that */
    bool warned;       /* a call of the former holder has failed with EIO */
    uint8_t mark;      /* enum cache_mark_kind */
    uint8_t unused[2];
};

struct ledger {
    int fd;
    bool borrowed;
    struct mount_ledger *head;
    struct slot *slots;
    void **objects; /* of this process, by index */
    uint32_t count;
    struct buf free;   /* u32 indexes */
    struct buf closed; /* u64 ids of the SLOT_CLOSED */
};

struct request;

/* ---- restart/ledger.c ---- */

/* `fd` is borrowed. With 0, the ledger is a new one that no other process will read. */
void mount__ledger_open(struct ledger *l, int fd);
void mount__ledger_close(struct ledger *l);
/* Returns the id. Pointers to slots become invalid. */
uint64_t mount__slot_new(struct ledger *l, struct slot value, void *object);
void mount__slot_free(struct ledger *l, uint64_t id);
/* Keeps a change of a file on record until mount__ledger_committed() covers it. */
void mount__ledger_changed(struct ledger *l, uint64_t target, uint64_t change);
/* Frees the slot of a file, but keeps its last change on record. */
void mount__slot_close(struct ledger *l, uint64_t id);
void mount__ledger_committed(struct ledger *l, uint64_t change);
/* Returns NULL if the slot has been freed. */
struct slot *mount__slot_find(const struct ledger *l, uint64_t id);
/* The offset of the saved state in the file. */
off_t mount__ledger_end(const struct ledger *l);

static inline uint64_t mount__slot_id(const struct ledger *l, uint32_t index)
{
    return (uint64_t)l->slots[index].generation << 32 | index;
}

static inline struct slot *mount__slot(const struct ledger *l, uint64_t id)
{
    struct slot *slot = mount__slot_find(l, id);
    check(slot);
    return slot;
}

static inline void *mount__slot_object(const struct ledger *l, uint64_t id)
{
    return l->objects[mount__slot(l, id) - l->slots];
}

/* ---- restart/takeover.c ---- */

/* Rebuilds the state of a started mount from the ledger. */
void mount__take_over(struct mount *m);
/* Replies as a dead mount would, and returns true, if the request would keep a restarted mount from being unmounted. */
bool mount__let_unmount(fuse_req_t req, uint64_t ino);
/* Passes a request that an earlier process has read to libfuse. */
void mount__replay(struct mount *m, struct slice request);

/* ---- restart/saved.c. Loading sets in->bad if the input is malformed. ---- */

void mount__state_save(struct mount *m, struct buf *out);
void mount__state_load(struct mount *m, uint32_t version, struct reader *in);

/* ---- restart/upgrade.c ---- */

enum upgrade_phase { UPGRADE_NONE, UPGRADE_PREPARING, UPGRADE_EMPTYING, UPGRADE_PAUSED };

struct upgrade {
    enum upgrade_phase phase;
    struct request *request;
    uint64_t change; /* the last one before the upgrade began */
    uint64_t until;  /* the end of a pause, or of the time between two pauses */
    bool replaying;
};

/* Handles a read of MOUNT_UPGRADE_XATTR. */
void mount__upgrade_request(struct request *r);
/* Keeps a copy of a request that may wait indefinitely. Call it while the request is in the input buffer. */
void mount__upgrade_keep(struct request *r);

/* ---- restart/successor.c ---- */

/* Runs in the guard after the mount process has died. Returns true if another process has taken over. */
bool mount__start_successor(const struct mount *m, int device);

#endif
