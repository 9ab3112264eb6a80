/* disk_advice.h (public) - what the note about a disk advises, so that no reader depends on its wording. */
#ifndef QFS_BASE_DISK_ADVICE_H
#define QFS_BASE_DISK_ADVICE_H

#include <stdint.h>

/* The values appear in a node's status, so they never change. */
enum disk_step {
    DISK_STEP_OTHER = 0,
    DISK_STEP_ADD = 1,           /* `quorumfs disk add` puts this disk to use again. */
    DISK_STEP_REPLACE = 2,       /* `quorumfs disk replace` */
    DISK_STEP_CONSENT = 3,       /* The operator may create STORE_CONSENT. */
    DISK_STEP_REVIEW_DAMAGE = 4, /* Only data that cannot be read is left on it. */
    DISK_STEPS,
};

struct disk_advice {
    enum disk_step step;
    uint32_t cause_bytes; /* The note begins with the cause of the fault. 0: all of it counts as the cause. */
    uint32_t command_at;  /* where the step's command begins, after a space, if that ends the note; otherwise 0 */
};

#endif
