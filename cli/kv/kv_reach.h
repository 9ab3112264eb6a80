/* kv_reach.h - the directory entries that a program can reach through a watched prefix, also by symbolic links. */
#ifndef QFS_CLI_KV_REACH_H
#define QFS_CLI_KV_REACH_H

#include "cli/kv.h"

struct kv_reach {
    struct cli_client *client;
    const struct kv_args *args;
    struct slice key;
    /* The rest is private, and starts as zeros. */
    struct omap *entries;     /* u64 directory and a name; without a name, all entries of the directory */
    struct kv_entry_name top; /* the names that begin with the last component of the prefix */
    struct buf unlisted;      /* u64 directories */
};

/* Reads the directories again. It waits for the cluster without a time limit, and skips what it may not read. */
void kv_reach_scan(struct kv_reach *reach);
bool kv_reach_includes(const struct kv_reach *reach, const struct kv_change *change);
/* Returns true if the change may alter what can be reached. */
bool kv_reach_is_altered_by(const struct kv_change *change);
void kv_reach_free(struct kv_reach *reach);

#endif
