/* guess.h - guesses where a record of a CSV file starts, from the few kilobytes around it.
 *
 * Only the text before a line end shows whether it lies inside quotes, so a guess can be wrong, for example in a field
 * that holds another table. Each task therefore checks that its last record ends with its split
 * (mr__split_check_end()). The first split starts with a record, so all cuts are right if all tasks succeed.
 *
 * A summary of 96 MB that a machine without a node starts on three hosts sends under 0.01 bytes over the links for
 * each byte, and 0.79 if it scans the file instead. The row "client" of `bench/run locality` is such a job. */
#ifndef QFS_MR_PLAN_GUESS_H
#define QFS_MR_PLAN_GUESS_H

#include "mr/plan/split.h"

struct mr_guesser;

/* Returns NULL if the file cannot be read from any offset, or if `step`, the distance between cuts, is so short that
 * a scan reads little more. */
struct mr_guesser *mr__guesser_open(const struct input_file *file, const struct format *f, uint64_t step);
void mr__guesser_close(struct mr_guesser *g);

/* Returns the likely start of the first record at or after `offset`, or 0 if the lines around it do not have as many
 * fields as the file's first row. At least a tenth of the step must lie on each side of the offset. */
uint64_t mr__guess_record(struct mr_guesser *g, uint64_t offset);

#endif
