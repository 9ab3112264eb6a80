/* lost_writers.h - keeps programs from destroying a file whose copy was lost in a crash of a write-back mount.
 *
 * Programs outlive the mount's process, and mv(1) would go on to remove its source. The ledger therefore records the
 * user of each unsent change. After a loss, those users cannot remove, replace, truncate or overwrite a file, unless
 * this mount has created it since. `sudo cp && rm` runs as two users, so the same holds for the process session of the
 * change (family__session()). Other users are spared, because a database beside a write-back volume must keep running.
 *
 * The restriction ends for a process when its own fsync has failed, and for a user and a session when their
 * `sync MOUNTPOINT` has. */
#ifndef QFS_MOUNT_LOST_WRITERS_H
#define QFS_MOUNT_LOST_WRITERS_H

#include "mount/state.h"

void mount__writers_init(struct mount *m);
void mount__writers_free(struct mount *m);

/* Records a change that has taken effect, after mount__note_change(). */
void mount__writers_note(const struct request *r, const struct kv_reply *reply);
/* After a crash that may have lost changes: restricts their users and sessions. It changes only the ledger. */
void mount__writers_lose(struct ledger *l);
/* Takes in a SLOT_LOST_WRITER or SLOT_INFORMED of an earlier process. */
void mount__writers_restore(struct mount *m, uint64_t slot);

/* Whether the user and the session of the process are known to have lost nothing. */
bool mount__writers_spare(struct mount *m, pid_t process);
bool mount__writers_refuse(const struct request *r);
/* Takes the result of an fsync, and returns the one that its caller must get. */
int mount__writers_synced(const struct request *r, int status);

#endif
