/* first_schedule.h (public) - a default for the schedule of snapshots, which must not undo an administrator's
 * choice. */
#ifndef QFS_KV_PROTO_FIRST_SCHEDULE_H
#define QFS_KV_PROTO_FIRST_SCHEDULE_H

/* If this byte follows the schedule in a SNAPSHOT_SCHEDULE, the operation has no effect on a cluster whose schedule has
 * ever been set or turned off. */
#define KV_SCHEDULE_IF_FIRST 1U

#endif
