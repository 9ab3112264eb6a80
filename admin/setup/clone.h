/* clone.h - tells a machine from a copy of it, such as a cloned virtual machine or a copied directory. A copy has the
 * original's node id and identities, so whatever it does to its membership happens to the original. */
#ifndef QFS_SETUP_CLONE_H
#define QFS_SETUP_CLONE_H

#include "admin/client/host/machine.h"

/* Who replies under the machine's node id, at the address that the cluster has for it. */
enum clone_reply {
    CLONE_NOBODY,
    CLONE_OWN_NODE,
    CLONE_OTHER_NODE,
    CLONE_UNKNOWN_NODE, /* a node replies, but the one on this machine is running and cannot be asked */
};

struct clone_evidence {
    enum clone_reply reply;
    bool other_directory; /* the directory in which the machine was set up still holds it */
    bool other_machine;   /* /etc/machine-id has changed since then */
    bool address_missing; /* the node's address is not one of this machine's */
};

enum clone_verdict {
    CLONE_ORIGINAL,
    CLONE_UNSURE,
    CLONE_COPY,
    CLONE_COPY_OF_RUNNING, /* and the original replies */
};

enum clone_verdict clone_judge(const struct clone_evidence *e);
/* Collects the evidence and judges it. `addr` is the node's address according to the cluster. */
enum clone_verdict clone_examine(const struct machine *m, const char *addr);
/* Refuses a copy whose original is running. Returns an exit code. */
int clone_refuse_running(const struct machine *m, const char *addr);

/* Returns true if the settings in `dir` were made under another machine id. */
bool clone_is_other_machine(const char *dir);
/* These record or forget which machine the settings belong to. They return an exit code. */
int clone_bind(const struct machine *m);
int clone_unbind(const struct machine *m);

#endif
