/* misorder.h - warns if a --sort-key that compares text puts numbers or dates out of the order of their values.
 *
 * It reads the encoded keys after they were sorted, and compares the cells of neighbors under the sort key that has
 * ordered them. Padded numbers, dates in one zone and ties that an earlier key breaks therefore cause no warning. */
#ifndef QFS_MR_SHUFFLE_MISORDER_H
#define QFS_MR_SHUFFLE_MISORDER_H

#include "mr/job/format.h"
#include "mr/shuffle/sorted.h"

struct mr_misorder;

/* Returns NULL if the job has no such key, or if `warnings` is NULL. */
struct mr_misorder *mr__misorder_new(const struct format *f, struct buf *warnings);
void mr__misorder_free(struct mr_misorder *m);

/* Takes the next stored key. */
void mr__misorder_add(struct mr_misorder *m, struct slice key);

/* Returns a stream with the pairs of `stored`, which is one part, and takes their keys. `m` may be NULL. */
struct sorted *mr__misorder_watch(struct mr_misorder *m, struct sorted *stored, uint32_t part);

#endif
