/* absence.h - the space of members that are away for a while.
 *
 * Programs delete files when df falls, so a member's space counts until the cluster gives the member up. Its last
 * report has that space. With bands, where the members' spaces add up, the leader also records it in the map. */
#ifndef QFS_KV_SPACE_ABSENCE_H
#define QFS_KV_SPACE_ABSENCE_H

#include "kv/space/place_view.h"

/* Changes the budget as if these members were back, and as if no log kept a margin. `seen` is in the order of
 * b->members. Returns false if nothing is known about some voter, which then counts like the largest member. */
bool absence_ignore(struct budget *b, const struct place_member *seen, const struct omap *map);
/* Returns whether the member's recorded space should be replaced by its present one. */
bool absence_needs_record(const struct budget *b, unsigned member, const struct omap *map);

#endif
