quorumfs(1)

# NAME

quorumfs - replicated filesystem for small clusters

# SYNOPSIS

*quorumfs* _COMMAND_ [_OPTIONS_]

# DESCRIPTION

quorumfs replicates one filesystem to several machines with Raft. It is available while a majority of the voting
nodes runs. Clients mount it or use it as a key/value store.

An _ADDR_ is _HOST_:_PORT_, [_IPV6_]:_PORT_ or unix:_PATH_. To listen on all IPv4 and IPv6 addresses,
use \*:_PORT_. A _TIME_ is a whole number of seconds, or has the unit
ms, s, m, h or d. A _SIZE_ is a number of bytes, or has the unit k, M, G, T or P, as in 1.5T. All
units are binary, so 10G, 10g, 10GB, 10Gi and 10GiB are the same.

# COMMON OPTIONS

*-C*, *--cluster*, *--dir* _CLUSTER_
	The cluster to use: a comma-separated list of hosts or addresses, a mount point, or a directory made by *up*,
	*init* or *join*. The default port is 7100, and one reachable member is enough.

	Without this option, a command uses *QUORUMFS_CLUSTER*. If that is not set, it uses the cluster that contains the
	current directory, or else the one that this machine has joined.

*--identity* _FILE_
	The TLS identity for TCP connections, as written by *cert issue*. The default is
	*QUORUMFS_IDENTITY*, and then the identity that *init* or *join* gave this machine.

*--json*
	Print JSON. Most commands that report something have this option. See *quorumfs-json*(7).

*--timeout* _TIME_
	How long a client command waits for the cluster, also while it has no leader. The default is usually 30s; see
	*--help*. *status*, *top* and *notify* wait this long for each member's reply.

*-h*, *--help*
	Print the usage of a command.

*--version*
	In place of a command, print the version.

An option that names a target, such as *-C*, *--volume* or *--output*, is refused with two different values.

# PATHS

The commands *kv*, *backup* and *restore* take paths in the cluster. With the cluster mounted at /mnt/quorumfs, each of
these names the same directory:

*/home/ann*, *home/ann*
	A path normally starts at the root of the cluster.

*/mnt/quorumfs/home/ann*
	A path of this machine that leads into a mount means that location.

*./ann*
	If the current directory is /mnt/quorumfs/home, a path that begins with ./ starts there. Outside a mount,
	such a path is refused.

*ann*
	With *-C* _CLUSTER_:/home, paths start at /home. They also do if the command runs without *-C* inside a mount that
	shows only /home.

In /mnt/quorumfs/staging, the name *db* could mean /db or /staging/db. *volume delete*, *volume rollback*,
*restore --replace* and *snapshot delete* refuse that name if /db exists. Other commands that take a directory
refuse it if both exist. Write /db or ./db instead.

# COMMANDS

*init*, *join*, *token*, *leave*, *address*, *up*, *down*
	Create a cluster, and add or remove machines. See *quorumfs-setup*(1).

*mount*
	Mount a cluster at a directory. See *mount.quorumfs*(8).

*status*, *notify*, *top*, *du*, *stats*
	Watch the health, the space and the load of a cluster. See *quorumfs-status*(1).

*disk*, *copies*, *parity*, *compression*, *scrub*
	Manage disks, copies, parity and compression. See *quorumfs-storage*(1).

*member*, *transfer*, *recover*
	Change the members of a cluster, or recover from their loss. See *quorumfs-member*(1).

*volume*, *quota*
	Manage volumes and quotas. See *quorumfs-volume*(1).

*service*
	Control the services of a machine and of its volumes. See *quorumfs-service*(1).

*snapshot*, *undelete*
	Take snapshots, and restore files from them. See *quorumfs-snapshot*(1).

*backup*, *restore*
	Write and load archives. See *quorumfs-backup*(1).

*standby*
	Keep a copy at another site, and switch to it. See *quorumfs-standby*(1).

*lock*, *locks*
	Run a command on one machine at a time, and list locks. See *quorumfs-lock*(1).

*kv*
	Read and write files as keys, without a mount. See *quorumfs-kv*(1).

*mr*
	Run jobs on files. See *quorumfs-mr*(1), *quorumfs-mr-each*(1) and *quorumfs-mr-tables*(1).

*volume-plugin*, *pod*, *provisioner*
	Provide volumes to Docker, Podman and Kubernetes. See *quorumfs-containers*(1).

*cert*
	Create, renew and revoke TLS identities. See *quorumfs-cert*(1).

*node*
	Run one member of a cluster. See *quorumfs-node*(1).

*verify*, *sim*
	Test mounts, and simulate clusters. See *quorumfs-verify*(1).

# EXIT STATUS

*0*
	Success.

*1*
	The operation failed.

*2*
	The command line is invalid.

*3*
	The cluster did not answer in time.

*4*
	Something does not exist. For example, *undelete* found no snapshot with the path, or *cert renew* found no node
	that holds the CA.

*5*
	*lock --wait* did not get the lock in time.

*7*
	The command has finished, but its result is incomplete. Damaged files were left out, or a volume is unfinished or
	missing from the snapshot. *backup --from-survivor* also exits with 7 if it has found other damage.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: up, down, status

Start three nodes on this machine, and mount them at ~/qfs/mnt:

```
quorumfs up --dir ~/qfs
```

Stop the cluster that up has started, and keep its data:

```
quorumfs down --dir ~/qfs
```

Check the health from a script:

```
quorumfs status --check
```

# SEE ALSO

*quorumfs-json*(7), *quorumfs-node.conf*(5), *quorumfs-internals*(7)

The full manual, with a guide for each common task, is in /usr/share/doc/quorumfs or /usr/local/share/doc/quorumfs. The
names in capitals on these pages, such as COPIES.md, are files in its directory docs.
