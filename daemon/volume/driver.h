/* driver.h - carries out one call of Docker's volume plugin protocol, or of the provisioner, in the cluster. It keeps
 * no state between calls, and it can block for as long as a mount does. */
#ifndef QFS_DAEMON_VOLUME_DRIVER_H
#define QFS_DAEMON_VOLUME_DRIVER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/base.h"
#include "fs/accounts/marks.h"

#define DRIVER_NAME_MAX   200                  /* leaves space for the suffix of a removed volume */
#define DRIVER_REMOVED    ".removed"           /* The name of a removed volume starts with this directory. */
#define DRIVER_UNFINISHED ".unfinished-clone." /* precedes the name of a volume that `volume clone` is making */
#define DRIVER_EXPIRED    "expired"            /* the label of a volume whose files are being deleted */
#define DRIVER_REUSED     "reused " /* precedes the label of a removed volume while a PersistentVolume refers to it */
#define DRIVER_EXPIRE_MS  2000U     /* One call deletes files for this long. */
#define DRIVER_BOUND      "bound "  /* precedes the NAMESPACE/NAME of a volume's claim */
/* A survey reports this in place of DRIVER_BOUND from `volume import` until the next DRIVER_LABEL. */
#define DRIVER_RESTORED "restored "

/* Unprivileged containers can neither see nor change these. */
#define DRIVER_LABEL_XATTR    FS_CLAIM_XATTR
#define DRIVER_RESTORED_XATTR FS_RESTORED_XATTR

struct driver {
    const char *directory; /* absolute, and inside a mount of the cluster; each volume is an entry of it */
    uint64_t timeout_ms;
    const char *cluster; /* If it is set, no mount is used, and `directory` is a path in this cluster. */
};

enum driver_verb {
    DRIVER_CREATE, /* It also closes the directory of the volumes to all but its owner. */
    DRIVER_REMOVE,
    /* For an exclusive volume, these three replies and that of DRIVER_CREATE have the member Exclusive, and no
     * container may get their Mountpoint. That member has the Id, and the Source and Writeback for its own mount. */
    DRIVER_MOUNT, /* If the request's IfFree is true, it refuses a volume whose holder responds. */
    DRIVER_PATH,
    DRIVER_GET,
    DRIVER_LIST,
    DRIVER_PROTECT, /* only closes that directory, and has no request */
    /* The remaining verbs are the provisioner's. A label is a text that is stored with a volume. */
    /* The reply's Volumes maps each name to its Id, Label, Size, Empty, Unfinished and, if it is removed, its ctime
     * Changed. Reading the Label and Changed recalls a lease, so they are copied from those Volumes that the request
     * has with the same Id and Size. A volume that is removed and empty, or whose present or former name is a key of
     * the request's Saved, also has the members of saved_describe(). */
    DRIVER_SURVEY,
    DRIVER_LABEL,  /* sets the Label */
    DRIVER_SAVE,   /* takes the Snapshot of the volume, unless it exists */
    DRIVER_UNSAVE, /* deletes it */
    /* The remaining verbs refuse a volume without a label. */
    DRIVER_RETIRE, /* as DRIVER_REMOVE, unless one of the Paths leads into the volume */
    DRIVER_GROW,   /* sets the limit to Size bytes if it is lower or missing */
    DRIVER_DELETE, /* deletes an empty volume */
    /* Deletes files of a removed volume. The reply has Early if Changed is less than Age ago. Times are in ms.
     * It also has Early if one of the Paths leads into the volume, and the age restarts once none does. */
    DRIVER_EXPIRE,
};

enum driver_outcome {
    DRIVER_DONE,
    DRIVER_ABSENT,    /* The cluster has confirmed that there is no such volume. */
    DRIVER_REFUSED,   /* The request is wrong, or the cluster has refused it. */
    DRIVER_UNMOUNTED, /* The mount is missing or dead. */
    DRIVER_SILENT,    /* The mount or the cluster has not replied in time. */
};

/* Returns whether Docker and Podman accept the name, and it is not too long. */
bool driver_name_is_valid(const char *name);
/* Returns whether a component of the path is the directory of a claim's volume. That name is unique, whereas the
 * directories above it have many spellings and mount points. A removed volume also matches its former name. */
bool driver_path_names(const char *path, const char *volume);
bool driver_mount_has_writeback(const char *point);
bool driver_label_is_reused(struct slice label);
/* Returns a reply with the member "Err". */
__attribute__((format(printf, 1, 2))) json_t *driver_error(const char *format, ...);
/* Returns the reply, which is an error unless the outcome is DRIVER_DONE. Except for the two lists, the request has a
 * valid Name. */
json_t *driver_call(const struct driver *d, enum driver_verb verb, const json_t *request, enum driver_outcome *outcome);

#endif
