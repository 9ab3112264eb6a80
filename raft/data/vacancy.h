/* vacancy.h - the data of a band whose keepers are no longer members.
 *
 * A column is *vacant* if its keeper has been removed, and so is a band's whole copy if all keepers have. It is in
 * nobody's share until the band has settled again, which may never happen: three members cannot hold a code of four
 * data columns. One member's scrub therefore reads the vacant data, and so finds out whether it is lost.
 *
 * A coded band is *stranded* if the members have fewer than K counted columns. `recover --copy-to` gives a keeper
 * further ones, which the rows do not record. The keeper then offers the band to the leader (surplus.h). */
#ifndef QFS_RAFT_DATA_VACANCY_H
#define QFS_RAFT_DATA_VACANCY_H

#include "raft/data/data.h"

/* Adds about 1 MiB of the vacant data that this node has to scrub, from the entries `first` to `last`. It visits a
 * bounded number of bands and entries, and returns the index at which to continue. */
uint64_t data__vacant_ranges(const struct node_data *nd, uint64_t first, uint64_t last, struct ranges *out);
/* Returns whether the entry's band has vacant data that this node has to scrub. */
bool data__scrubs_vacancy(const struct node_data *nd, uint64_t index);

bool data__is_stranded(const struct node_data *nd, const struct band *b);
/* Returns whether this keeper of a coded band stores some of another column. The search begins after the entry
 * `*searched`, which it advances, and ends early when it has used up `*budget` live ranges. */
bool data__finds_other_column(const struct node_data *nd, const struct band *b, uint64_t *searched, uint32_t *budget);

#endif
