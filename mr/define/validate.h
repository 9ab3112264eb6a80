/* validate.h - refuses options that would have no effect on a job, or that would make its result wrong. */
#ifndef QFS_MR_DEFINE_VALIDATE_H
#define QFS_MR_DEFINE_VALIDATE_H

#include "mr/define/programs.h"

/* `o` shows which options the user gave. Returns 0, or -EINVAL and `why`. */
int mr__job_validate(const struct job *j, const struct mr_options *o, const struct programs *p, struct buf *why);

/* Gives a planned job one part if it can have no more, and warns if the user has asked for more than it makes. */
void mr__job_limit_parts(struct job *j, struct buf *warnings);

/* Checks a planned job, and warns of settings that may surprise. Returns 0, or an error and `why`. */
int mr__job_check(const struct job *j, struct buf *warnings, struct buf *why);

/* Returns true if the mapper is sort or grep, and its keys serve only to order the lines. */
bool mr__has_internal_keys(const struct job *j);
/* For such a job, returns false if each key is a piece of its line. */
bool mr__has_binary_keys(const struct format *f);

/* Returns false if the parts have the same bytes however the input is split. */
bool mr__splits_can_change_result(const struct job *j);

#endif
