/* update.h - `mr each --update`: an ordinary job over the files that need it, which publishes into an existing output.
 *
 * update_state.c keeps the lock and the manifest, update_plan.c chooses the files, update_absent.c finds the deleted
 * ones, and update_publish.c changes the output. Functions that return an int return 0, or a negative error and `why`,
 * by default that of the run. */
#ifndef QFS_MR_EACH_UPDATE_H
#define QFS_MR_EACH_UPDATE_H

#include "mr/coordinator/coord.h"
#include "mr/coordinator/ticker.h"
#include "mr/each/manifest.h"

struct mr_update {
    char *output, *directory; /* absolute; the second holds the lock and the manifest */
    int lock;                 /* -1 in a dry run */
    int log;                  /* negative until the manifest can be appended to */
    struct mr_manifest *manifest;
};

/* Creates and locks the output, unless this is a dry run, and reads its manifest into r->update. */
int mr__update_open(struct run *r, const char *output);
void mr__update_close(struct mr_update *u);

/* Stores the records durably, applies them to the manifest and empties the buffer. */
int mr__update_append(struct mr_update *u, struct buf *records, struct buf *why);
/* Writes the manifest without its outdated records. Returns 0 or a negative error. */
int mr__update_compact(struct mr_update *u);

/* Opens the output, removes the unchanged files from the plan, and lists the deleted inputs in it. */
int mr__update_plan(struct run *r);
/* Opens the output of a resumed job. */
int mr__update_resume(struct run *r);

/* Removes the results of the deleted inputs before the job has begun, to make space for it. */
void mr__update_remove_deleted(struct run *r);

/* Fails if the command writes beside its input, or writes nothing in place of earlier results (each_job.c). */
int mr__each_check_empty(const struct run *r, const struct counters *all, struct buf *why);

/* Like mr__publish_files(). If some results cannot be published, it publishes the rest and then fails. */
int mr__update_publish(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why);

#endif
