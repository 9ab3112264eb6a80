/* absence.h - the space of members and disks that are away for a while.
 *
 * Programs delete files when df falls, so the space of a member or a disk counts until --repair-after gives it up. The
 * member's last report with all its disks has that space. With bands or data disks, where spaces add up, the leader
 * also records it in the map. */
#ifndef QFS_KV_SPACE_ABSENCE_H
#define QFS_KV_SPACE_ABSENCE_H

#include "kv/space/place_view.h"

/* Changes the budget as if they were back, and as if no log kept a margin. `seen` is in the order of
 * b->members. Returns false if nothing is known about some voter, which then counts like the largest member. */
bool absence_ignore(struct budget *b, const struct place_member *seen, const struct omap *map);
/* As budget_keeps_snapshots(). After --repair-after, the cluster no longer expects a member back, nor the space of
 * other programs' files that have stopped growing. It waits for a disk until the owner replaces or removes it. */
bool absence_keeps_snapshots(const struct budget *b, const struct place_member *seen);
/* Returns whether a rebalance is to be expected, because a member has just arrived or is going to regain a disk. */
bool absence_moves_data(const struct budget *b, const struct place_member *seen);
/* Returns whether the member's recorded space should be replaced by its present one. */
bool absence_needs_record(const struct budget *b, const struct place_member *seen, unsigned member,
                          const struct omap *map);

#endif
