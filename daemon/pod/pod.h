/* pod.h - the programs of the Helm chart's pods. Each returns an exit code.
 *
 *     setup     A job that creates the CA of a new cluster, and gives the first members' Nodes the label POD_LABEL.
 *     prepare   The first step of a member's pod, which runs on each Node with that label.
 *     control   Runs beside each member, and manages volumes, failovers and upgrades while that member leads.
 *     agent     Runs on every Node, and mounts volumes for its kubelet.
 *
 * Only the first three can read the CA's key. The kubelet gives the agent an identity for each volume, from a Secret
 * that the controller issues. A member's address is NODE.quorumfs, which the agents resolve in a hosts file. */
#ifndef QFS_DAEMON_POD_POD_H
#define QFS_DAEMON_POD_POD_H

#include "admin/client/member_name.h"

#define POD_LABEL     "quorumfs/member" /* Its value is the member's id. */
#define POD_DOMAIN    FACTS_CHART_DOMAIN
#define POD_PORT      "7100"
#define POD_MEMBER    "127.0.0.1:7100"
#define POD_VOLUMES   "/kubernetes"   /* in the cluster */
#define POD_RUNTIME   "/run/quorumfs" /* shared by the containers of a member's pod */
#define POD_TLS       POD_RUNTIME "/tls"
#define POD_CA_SECRET "quorumfs-ca"
#define POD_APP_LABEL "app.kubernetes.io/name"
#define POD_SELECTOR  POD_APP_LABEL "=quorumfs" /* our pods, and the Secrets of the volumes */
#define POD_PASS_MS   5000U
#define POD_UNSET     UINT32_MAX

struct pod_config {
    const char *node, *namespace;
    const char *state;                /* a directory that has the same path on the host */
    const char *kubelet;              /* the kubelet's directory, likewise */
    const char *members;              /* names of Nodes, separated by commas; may be NULL */
    const char *copies, *compression; /* arguments for those commands; may be NULL */
    uint64_t cache_bytes;             /* of each mount */
    uint64_t keep_deleted_ms;         /* UINT64_MAX: for ever */
    uint32_t hourly, daily, weekly;   /* how many scheduled snapshots are kept, or POD_UNSET */
    uint32_t pods_percent;            /* of the kubelet's filesystem; see share.h */
    bool force;                       /* of `pod purge` */
};

int pod_setup(const struct pod_config *config);
int pod_prepare(const struct pod_config *config);
/* Succeeds if this pod's member votes and has its data, whatever the state of the others. */
int pod_ready(const struct pod_config *config);
int pod_control(const struct pod_config *config);
int pod_agent(const struct pod_config *config);
/* Deletes the files of the deleted claim that had this volume, or with "" those of all deleted claims. */
int pod_purge(const char *volume);

#endif
