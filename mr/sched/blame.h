/* blame.h - decides whether the records that a map attempt skipped are bad, or its machine is broken.
 *
 * Each machine that finishes a task reports how many records it had to skip. A machine that skips more than
 * another is broken. A report is reliable if its machine is not broken and has produced pairs in this job, which a
 * machine that fails on every record never does. Nothing here reads a clock or does I/O. */
#ifndef QFS_MR_SCHED_BLAME_H
#define QFS_MR_SCHED_BLAME_H

#include "base/base.h"

/* What a job knows about its machines. A zeroed one is empty. */
struct machines {
    struct machine_record {
        uint32_t id;
        bool productive, broken;
    } * v;
    size_t n;
};

/* Those of one task. A zeroed one is empty. */
struct skip_reports {
    struct skip_report {
        uint32_t machine;
        uint64_t skipped;
    } * v;
    size_t n;
};

void mr__machine_produced(struct machines *all, uint32_t machine);
bool mr__machine_is_broken(const struct machines *all, uint32_t machine);

/* Replaces what the machine said about the task before. */
void mr__blame_add(struct skip_reports *task, uint32_t machine, uint64_t skipped);
/* Marks one more machine as broken because of this task, and returns false if there is none. */
bool mr__blame_convict(const struct skip_reports *task, struct machines *all, uint32_t *machine);

bool mr__blame_heard(const struct skip_reports *task, uint32_t machine);
/* Returns true if two reliable reports agree. */
bool mr__blame_is_settled(const struct skip_reports *task, const struct machines *all);
/* Returns true if the machine has reported and is not broken, so that no other skipped fewer records. */
bool mr__blame_is_credible(const struct skip_reports *task, const struct machines *all, uint32_t machine);

#endif
