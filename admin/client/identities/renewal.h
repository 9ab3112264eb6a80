/* renewal.h - renews certificates when two thirds of their life have passed.
 *
 * A renewal connects with the identity that it renews, so a revoked identity is refused. A long-running process
 * therefore starts `quorumfs cert renew` for each file, and then reloads its own identity. Files that
 * are not valid now are left to reissue.h. */
#ifndef QFS_CLUSTER_RENEWAL_H
#define QFS_CLUSTER_RENEWAL_H

#include "admin/client/cluster.h"

/* `quorumfs cert renew`. `path` and `spec` may be NULL. The exit code is EXIT_ABSENT if no node can renew the file. */
int renewal_run(const char *path, const char *spec, bool only_if_due, uint64_t timeout_ms);

/* Renews a file that is due at any of these addresses, for a machine that cannot reach a majority to confirm the time.
 * It may select the file as the identity of the process. Returns when to call it again, in seconds since 1970. */
int64_t renewal_from_afar(const char *path, const struct cluster *cluster);

struct renewal_config {
    const char *dir; /* its *.pem files are renewed too; may be NULL */
    const struct trace *trace;
    uint32_t (*members)(void *arg, struct raft_member out[RAFT_PEERS_MAX]);
    void (*reload)(void *arg); /* the identity file of this process is newer than the one in use */
    void *arg;
};

struct renewal;
/* Watches the loop's identity until renewal_stop(). Returns NULL if the process has no identity file. */
struct renewal *renewal_start(struct io_loop *loop, const struct renewal_config *config);
/* Looks at the certificates again soon, because they may have been replaced. Both functions accept NULL. */
void renewal_check(struct renewal *r);
void renewal_stop(struct renewal *r);

#endif
