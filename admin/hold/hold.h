/* hold.h - lets a command hold volumes as an exclusive mount does, so that it is their only writer (kv/exclusive.h).
 *
 * The functions block, and run the loop meanwhile. The holds stay alive while anybody runs that loop. A command that
 * does not run it for 10 s loses them if somebody else wants one. Every later change of its client then fails with
 * QE_SESSION. */
#ifndef QFS_HOLD_H
#define QFS_HOLD_H

#include "io/io.h"
#include "kv/exclusive.h"

/* Returns "HOST:quorumfs COMMAND (process N)". Others see the name of the client as the holder, so pass it this one. */
struct hold_name {
    char text[192];
};
struct hold_name hold_name(const char *command);

struct holds;
/* `timeout_ms` limits each request, unless it is 0. */
struct holds *holds_new(struct io_loop *loop, struct kv_client *client, uint64_t timeout_ms);
/* Call it before the client is closed, which releases the volumes. The marks stay. It accepts NULL. */
void holds_free(struct holds *holds);

/* The others return 0, or a negative error for which holds_why() has a sentence. `volume` is the id of a volume. */
const char *holds_why(struct holds *holds);

/* Returns once the write-back mounts have sent their changes of the volume. It waits for the eviction of a silent
 * holder. -EBUSY: a live holder has it, which takes up to 7 s to prove. A volume may be taken again. */
int holds_take(struct holds *holds, uint64_t volume);
int holds_release(struct holds *holds, uint64_t volume);
/* Marks a held volume as unfinished, or replaces its advice. No mount can hold it until a command that holds it calls
 * holds_finish(). The advice is a sentence that says what has begun, and how to finish or undo it. It is cut to
 * FS_VOLUME_ADVICE_MAX bytes. */
int holds_begin(struct holds *holds, uint64_t volume, const char *advice);
int holds_finish(struct holds *holds, uint64_t volume);

/* Appends the advice to stop the service of the volume with this key, and then a NUL. It starts with a semicolon. */
void hold_advise_stop(struct slice key, struct buf *out);
/* Appends a sentence that names the holder and the next step, or says why the volume is unfinished, and then a NUL. */
void hold_explain(const struct kv_volume_use *use, struct buf *out);
/* Does that for the volume that contains an inode. Returns false if the cluster does not tell, or if nobody else holds
 * it. With `of_mount`, it returns whether it is unfinished instead. */
bool hold_explain_refusal(struct io_loop *loop, struct kv_client *client, uint64_t ino, bool of_mount, struct buf *out);

#endif
