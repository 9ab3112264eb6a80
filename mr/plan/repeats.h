/* repeats.h - finds the input files that were reached more than once: by name, link, bind mount or second mount. */
#ifndef QFS_MR_PLAN_REPEATS_H
#define QFS_MR_PLAN_REPEATS_H

#include "mr/plan/split.h"

/* Records the identity of the plan's next file. */
void mr__identities_add(struct buf *identities, const struct stat *st);

/* Keeps the first path of each file, in order. Reorders `identities`. */
/* With `by_path`, links to one file all stay, because each gets an output. */
void mr__drop_repeats(struct plan *p, struct buf *identities, bool by_path);

#endif
