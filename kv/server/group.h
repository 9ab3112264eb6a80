/* group.h - group commit: whether the next batch is proposed or waits for more changes. Private to kv/.
 *
 * An entry costs each member a durable write and some frames, however many changes it has. Clients that wait for their
 * answers come in groups: those that were answered with an entry ask again together, just after the others, who had to wait
 * for that entry, have made the next. Two groups then take turns, with twice as many entries as one would need. So one entry is under
 * way, unless it takes longer than KV_GROUP_BEHIND_NS or the next has KV_GROUP_BYTES, and who was
 * just answered is waited for, no longer than the entry before took, nor than KV_GROUP_NS. A wait in vain, for clients that do
 * something else between their changes, is paid back: the next 1, 2, 4 ... KV_GROUP_SKIP_MAX entries do not wait. PostgreSQL's
 * commit_siblings and commit_delay have the same purpose, with numbers that its user has to find. */
#ifndef QFS_KV_GROUP_H
#define QFS_KV_GROUP_H

#include <stdbool.h>
#include <stdint.h>

#define KV_GROUP_NS 1000000u
#define KV_GROUP_BEHIND_NS 5000000u         /* an entry that takes longer, between distant members, is not waited for */
#define KV_GROUP_SKIP_MAX 64u
#define KV_GROUP_BYTES (192u * 1024)        /* a batch of so many bytes is worth an entry in any case */

/* All zero: at rest. */
struct kv__group {
    uint32_t before, answered;              /* changes that waited when the last entry was applied; that it answered */
    uint64_t until;                         /* 0: nobody is waited for */
    uint32_t skip, skipped;
};

/* An entry was applied and nothing else is under way: `answered` clients may ask again, `before` changes wait. It took `took`
 * ns. */
void kv__group_applied(struct kv__group *g, uint32_t answered, uint32_t before, uint64_t took, uint64_t now);
/* `waiting` changes wait, and nothing is under way: 0: propose them. Otherwise until when (ns) to wait, or for the next change. */
uint64_t kv__group_wait(struct kv__group *g, uint32_t waiting, uint64_t now);

#endif
