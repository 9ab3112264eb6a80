/* host.h - runs programs on the host, so that they outlive the agent's pod.
 *
 * The host need not have quorumfs or its libraries, so the agent keeps a root directory there:
 *
 *     bin/, lib*    copies of the running program and of its libraries
 *     etc/          the file hosts, and the file cluster with the members' addresses
 *     mnt/, log/    the mounts and their logs
 *     run/          their identities, pid files and the kubelet's requests, in memory
 *     dev/, proc/, sys/
 *
 * It must have the same path in the container, with mounts that propagate both ways. The agent must be privileged, and
 * share the host's processes. A function that returns `char *` returns NULL, or a problem that the caller frees. */
#ifndef QFS_DAEMON_POD_HOST_H
#define QFS_DAEMON_POD_HOST_H

#include <stdint.h>

#define HOST_PROGRAM "/bin/quorumfs"

/* Creates or updates the root directory. The program becomes a new file exactly if it or a library has changed. */
char *host_install(const char *root);
/* Runs a program in the root directory, in the host's namespaces and outside the container's control groups. */
char *host_run(const char *root, const char *const *argv, uint64_t limit_ms);

#endif
