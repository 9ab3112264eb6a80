/* claims.h - decides the provisioner's next steps from the state of Kubernetes and of the volumes. It does no I/O.
 *
 * Each step can be repeated, and none depends on a process's memory. Several provisioners therefore need no leader, and
 * any of them can continue the work of one that was killed.
 *
 *   A new claim      CREATE_VOLUME with the label "pending", CREATE_OBJECT, and LABEL_VOLUME as "bound"
 *   A restored claim CREATE_OBJECT for the volume that an import has marked or its owner chooses, and LABEL_VOLUME
 *   A cloned claim   CLONE_VOLUME, FINISH_CLONE with the label "pending clone", CREATE_OBJECT, and LABEL_VOLUME
 *   A larger claim   GROW_VOLUME, PATCH_VOLUME_OBJECT and PATCH_CLAIM
 *   A deleted claim  RETIRE_VOLUME, DELETE_OBJECT and PATCH_FINALIZERS, or DELETE_VOLUME if it is pending and empty
 *   A retired volume EXPIRE_VOLUME if it is old enough, and DELETE_VOLUME once it is empty
 *
 * A volume without a label is never changed, unless it is the clone for a waiting claim. contents.h has the steps for
 * snapshots. */
#ifndef QFS_DAEMON_VOLUME_CLAIMS_H
#define QFS_DAEMON_VOLUME_CLAIMS_H

#include <stdint.h>

#include "daemon/volume/objects.h"

#define CLAIMS_PENDING_CLONE "pending clone"
#define CLAIMS_REREAD_MS     600000U
#define CLAIMS_UNDO_RESTORE  "There, `quorumfs pod purge /DIR` undoes a restore into /DIR"

/* The three lists must have been read in this order. */
struct claims_state {
    const json_t *earlier_volumes; /* may be NULL */
    const json_t *objects;         /* an array of all classes, claims, PersistentVolumes and snapshots */
    const json_t *volumes;         /* the result of DRIVER_SURVEY, or NULL */
    const char *outage;            /* why `volumes` is NULL */
    const char *directory;
    /* If it is set, the plan serves the classes of CSI_DRIVER instead of PROVISIONER_NAME, with volumes of that driver
     * instead of local ones. Their Secrets are in this namespace. */
    const char *csi_namespace;
    int64_t now_ms;  /* since 1970 */
    int64_t keep_ms; /* how long a retired volume keeps its files; negative: for ever */
};

enum claims_action {
    /* The argument is a request for driver.h. */
    CLAIMS_CREATE_VOLUME,
    CLAIMS_LABEL_VOLUME,
    CLAIMS_GROW_VOLUME,
    CLAIMS_RETIRE_VOLUME,
    CLAIMS_DELETE_VOLUME,
    CLAIMS_EXPIRE_VOLUME,
    CLAIMS_TAKE_SNAPSHOT,
    CLAIMS_DELETE_SNAPSHOT,
    /* The argument is a request for clones.h. */
    CLAIMS_CLONE_VOLUME,
    CLAIMS_FINISH_CLONE,
    CLAIMS_DISCARD_CLONE,
    CLAIMS_PATCH_CONTENT,       /* The argument is a patch for the subject's status or, without that, its finalizers. */
    CLAIMS_PATCH_SNAPSHOT,      /* The argument is a patch for the status of the subject, a VolumeSnapshot. */
    CLAIMS_CREATE_OBJECT,       /* The argument is the object. */
    CLAIMS_PATCH_VOLUME_OBJECT, /* The argument is a patch for the PersistentVolume of the subject. */
    CLAIMS_PATCH_CLAIM,         /* The argument is a patch for the subject's status. */
    CLAIMS_PATCH_FINALIZERS,    /* The argument is a patch for the subject, which is a PersistentVolume. */
    CLAIMS_DELETE_OBJECT,       /* There is no argument. */
    CLAIMS_ADVISE,              /* The argument is a message for an event. Nothing has failed. */
    CLAIMS_REFUSE,              /* The argument is a message. */
};

struct claims_step {
    enum claims_action action;
    const json_t *argument;
    const json_t *subject; /* the object that gets an event if the step fails, or NULL */
    const char *reason;    /* of that event */
};

void claims_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step), void *arg);
/* Returns a request for DRIVER_SURVEY with those of the volumes whose labels are not expected to change, and have been
 * read within CLAIMS_REREAD_MS. The time is monotonic. */
json_t *claims_new_survey(const json_t *volumes, uint64_t now_ms);
/* While a claim waits, removes from that request all volumes that it could get, so that no old label decides that. */
void claims_narrow_survey(json_t *request, const json_t *objects);
/* Returns whether a plan without `csi_namespace` needs the Nodes among its objects. */
bool claims_need_nodes(const json_t *objects);

#endif
