/* contents.h - decides the steps for Kubernetes' snapshots, and finds the source of a claim. It does no I/O.
 *
 * The user installs the snapshot-controller, which creates a VolumeSnapshotContent for each VolumeSnapshot. This takes
 * the part of CSI's sidecar:
 *
 *   A new content      TAKE_SNAPSHOT under the content's name, and PATCH_CONTENT with the handle VOLUME/NAME
 *   An imported one    PATCH_CONTENT, as ready or with an error
 *   A lost one         PATCH_CONTENT with an error, PATCH_SNAPSHOT with the same, and REFUSE for its event
 *   A deleted one      DELETE_SNAPSHOT if its policy says so, and PATCH_CONTENT to remove the finalizer
 *
 * A content that has had its handle is never taken again, because that would save other data under its name. A handle
 * also finds its volume after the claim has been deleted. */
#ifndef QFS_DAEMON_VOLUME_CONTENTS_H
#define QFS_DAEMON_VOLUME_CONTENTS_H

#include "daemon/volume/claims.h"

#define CONTENTS_GROUP "snapshot.storage.k8s.io"

/* Returns the set of the volumes whose snapshots the survey must have, for its member Saved. */
json_t *contents_new_interest(const json_t *objects);
void contents_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step),
                   void *arg);
/* Returns a patch that puts the message in the status of a content or VolumeSnapshot, or NULL if it is there. */
json_t *contents_new_error(const json_t *content, const char *message);

/* The source of a claim is either a claim or a VolumeSnapshot, or of a kind that another program serves. */
bool contents_has_source(const json_t *claim);
bool contents_has_populator(const json_t *claim);
/* Returns whether the claim's dataSource is a VolumeSnapshot that exists. */
bool contents_finds_snapshot(const struct claims_state *state, const json_t *claim);
/* Sets the request's Source, which is a name of the survey, and perhaps its Snapshot. Returns NULL, or a problem that
 * the caller frees. */
char *contents_find_source(const struct claims_state *state, const json_t *claim, json_t *request);

#endif
