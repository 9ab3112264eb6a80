/* revoke.h - `quorumfs cert revoke` and `quorumfs cert list`. The functions return an exit code. */
#ifndef QFS_CLI_ADMIN_REVOKE_H
#define QFS_CLI_ADMIN_REVOKE_H

#include "cli/cli.h"

/* One of `file`, `serial`, `machine` and `name` is set. `ca` may accompany `name`. */
struct revoke_target {
    const char *file, *serial, *machine, *name, *ca;
};

int revoke_run(const struct cluster *cluster, const struct revoke_target *target, uint64_t timeout_ms);
int revoke_list_certificates(const struct cluster *cluster, uint64_t timeout_ms);
int revoke_list_machines(const struct cluster *cluster, uint64_t timeout_ms);

#endif
