/* lengths.h - estimates how much text the compressed and converted files of a plan hold. An error in an estimate makes
 * the tasks uneven, but never changes which records the job reads. */
#ifndef QFS_MR_PLAN_LENGTHS_H
#define QFS_MR_PLAN_LENGTHS_H

#include "mr/plan/split.h"

/* Sets `stream_bytes` from a sample of the largest files. A smaller file is assumed to expand like the smallest of
 * those with the same extension. */
void mr__lengths_estimate(struct plan *p, const struct format *f);

/* Returns the estimate for one file from a short sample, or 0 if the file is seekable or cannot be read. */
uint64_t mr__lengths_sample(const struct input_file *file, const struct format *f);

/* Estimates the processor time for reading all of such a stream. Returns 0 if it cannot be read. */
uint64_t mr__lengths_unpack_ns(const struct input_file *file, const struct format *f);

#endif
