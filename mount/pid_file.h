/* pid_file.h - makes a file with a process id mean on every machine what it means on one.
 *
 * A server creates such a file with O_EXCL and writes its own id. A rival removes the file only if kill(2) cannot find
 * that process, which on another machine it never can. The mount therefore takes the lock of kv/pid_lock.h before that
 * write, and holds it until the process ends or the file has no name. A silent mount loses it like any other lock, and
 * the process and its descendants are then fenced. A wrong match only keeps other mounts from changing the file.
 *
 * Data can begin with such a number too, above all in a container, where the ids are small. A pid file therefore has at
 * most 512 bytes, and one with an id below 1,000 has "pid", "lock" or "lck" in a name. A file that lacks only the name
 * is a *draft*. It is locked before a rename or link gives it one, and becomes a draft again when it loses the last.
 *
 * A *worker* is a child that runs the same program and has opened a file for writing. If its own server is killed, it
 * keeps the lock until it ends too. A backend of PostgreSQL would otherwise commit beside the next server. */
#ifndef QFS_MOUNT_PID_FILE_H
#define QFS_MOUNT_PID_FILE_H

#include "mount/state.h"

void mount__pid_files_init(struct mount *m);
/* Continues those of the ledger, once the lock client has the predecessor's locks. */
void mount__pid_files_take_over(struct mount *m);
void mount__pid_files_free(struct mount *m);

/* Called before a request's operation is sent and when its reply arrives. They return true if they have taken the
 * request over, by failing it or by passing it to send() later. */
bool mount__pid_file_send(struct request *r, void (*send)(struct request *r));
bool mount__pid_file_reply(struct request *r, const struct kv_reply *reply, void (*send)(struct request *r));
/* An UNLINK or RENAME has succeeded, and the dentries show that. `removed` is the inode whose name it has deleted, or
 * 0. */
void mount__pid_file_moved(const struct request *r, uint64_t removed);
/* Notes whether a worker has opened the handle, which has its SLOT_OPENER. */
void mount__pid_file_note_open(struct mount *m, struct handle *h);
/* The lock of this SLOT_PID_FILE has been lost, so its processes become former holders. */
void mount__pid_file_lost(struct mount *m, uint64_t slot);

#endif
