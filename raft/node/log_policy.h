/* log_policy.h - decides whether a node appends, applies, writes a checkpoint or installs one.
 *
 * On a full disk these wait for each other. Entries need space, only a checkpoint frees the log, a checkpoint can cover
 * only stored entries, and an incoming checkpoint suspends compaction. One pure function therefore decides all four,
 * and tests/explore/test_log_policy.c shows that the node can leave each state by itself. */
#ifndef QFS_RAFT_NODE_LOG_POLICY_H
#define QFS_RAFT_NODE_LOG_POLICY_H

#include "base/base.h"

enum node_log_space {
    NODE_SPACE_AMPLE,
    NODE_SPACE_TIGHT,
    NODE_SPACE_BLOCKED, /* An entry waits for space. */
    NODE_SPACE_STALLED, /* The log has also stored nothing for a second. */
};

/* The log handles one checkpoint at a time. */
enum node_log_task {
    NODE_TASK_NONE,
    NODE_TASK_WRITE,   /* the node's own checkpoint */
    NODE_TASK_FINISH,  /* the same, once it must not be cancelled */
    NODE_TASK_RECEIVE, /* the leader's checkpoint */
    NODE_TASK_SWITCH,  /* the same, once it replaces the state */
};

struct node_log_status {
    enum node_log_space space;
    enum node_log_task task;
    uint64_t checkpoint, durable, applied, commit;
    uint64_t candidate; /* the index of the own checkpoint that is being written or could be, or 0 */
    uint64_t incoming;  /* the index of the checkpoint that is being received */
    bool due;           /* The node wants a checkpoint, whatever its free space. */
    bool write_paused;  /* A checkpoint has just failed. */
    bool install_paused;
    bool install_ready; /* The previous installation has ended, and the data directory has its identity. */
    bool sender_gone;   /* Blocks are missing from the incoming checkpoint, and its sender's term is over. */
    bool trimming;      /* The space that the last checkpoint has released is not free yet. */
    bool compacting;    /* Compaction frees space without further entries. */
    bool holds_data;    /* The log's disk has file data that no other disk of this node can take. */
};

enum node_log_state {
    NODE_LOG_OPEN,       /* There is enough space, so the node applies entries while it stores them. */
    NODE_LOG_TIGHT,      /* It applies only stored entries, which a checkpoint can cover at once. */
    NODE_LOG_COVERING,   /* Entries wait for a checkpoint of the stored ones. */
    NODE_LOG_RECLAIMING, /* Entries wait for trimming, for compaction, or for another program to free space. */
    NODE_LOG_EXHAUSTED,  /* Only the waiting entries can free space, by deleting data or by settling bands. */
    NODE_LOG_RECEIVING,  /* The leader's checkpoint is arriving. */
    NODE_LOG_SUPERSEDED, /* That checkpoint will never be installed. */
    NODE_LOG_SWITCHING,  /* It is replacing the state. */
    NODE_LOG_STATES,
};

/* The reply to the first block of a checkpoint from the leader. */
enum node_log_install {
    NODE_INSTALL_IGNORE,
    NODE_INSTALL_LATER,   /* The node asks for it again when it can begin. */
    NODE_INSTALL_PREEMPT, /* It cancels the current task, and decides again. */
    NODE_INSTALL_BEGIN,
};

struct node_log_decision {
    enum node_log_state state;
    bool append;       /* The log may grow even into the space that is kept for a checkpoint. */
    uint64_t apply_to; /* Beyond `durable`, the node must retain states (retained.h). */
    bool checkpoint;   /* It begins one at `candidate`. */
    enum node_log_install install;
};

struct node_log_decision node__log_policy(const struct node_log_status *s);

#endif
