quorumfs-status(1)

# NAME

quorumfs-status - watch the health, the space and the load of a cluster

# SYNOPSIS

*quorumfs* *status*|*notify*|*top*|*du*|*stats* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## status

Shows how many failures the cluster survives, its members, copies, disks and mounts, and its problems with their
remedies. The exit code is 3 if the cluster cannot complete operations, as without a leader or a quorum.

*--check*
	Print a one-line verdict, and exit with 1 if the cluster is degraded. Warnings do not count.

*--clear* _CODE_
	Clear the warnings with this code for the whole cluster, until the event recurs. This needs the role admin. The code
	can be disk-errors, writes-rescued, snapshots-deleted, join-unfinished or zone-at-risk. It can also be limit-near,
	if the warning is about the number of members, data disks or standbys.

## notify

Runs the *NOTIFY* command of *quorumfs-node.conf*(5) if a problem or warning of *status* has begun, worsened or ended
since the command last succeeded. The command gets the verdict in QUORUMFS\_HEALTH, the worst problem or warning in
QUORUMFS\_SUMMARY, and the verdict, the problems, their hosts and their remedies on standard input. The exit status is
1 if the command fails.

*--test*
	Run the command even if nothing has changed.

*--config* _FILE_
	Read the settings from _FILE_ instead of /etc/quorumfs/node.conf.

*--state* _FILE_
	Keep the known problems in _FILE_ instead of /run/quorumfs-notify.state.

A *NOTIFY* command that fails or takes more than two minutes runs again at the next check.

## top

*top*
	Show what each mount and client asks of the cluster, busiest first.

*top* _MOUNTPOINT_
	Show the busiest processes and files of a mount. This needs no identity. Users other than root and the mount's
	owner see only their own requests, and no path that they could not list.

*--once*
	Print one report and exit. Otherwise a terminal is updated every second until you press q.

## du

*du* [_PATH_]
	Show the space and the inodes of a directory and its sub-directories, largest first. _PATH_ is in a mount, in the
	cluster or in a snapshot. The default is the root. If the mount or the identity is limited to one directory, it is
	that directory. A file with several names counts once. If a quota that applies there is at least half used, the
	command also shows on standard error what takes that quota's space.

*--absolute*
	_PATH_ starts at the root of the cluster, whatever this machine has mounted.

*-d*, *--depth* _N_
	Show directories down to _N_ levels below _PATH_, at most 1000. The default is 1, or 0 with *--by*.

*--by* user
	Also show the space of each owner. The names are those of this machine.

The leader runs at most 16 such scans at once.

## stats

*stats* _MOUNTPOINT_
	Show a mount's operation rates and latencies, cache hit rate, leases, recalls and uncommitted
	bytes.

*--once*
	As for *top*.

The command also works during an outage.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: status, notify, top, du, stats

Check the health from a script:

```
quorumfs status --check
```

Send a test notification:

```
quorumfs notify --test
```

Find the busiest processes and files of a mount:

```
quorumfs top /mnt/quorumfs
```

Find the largest directories:

```
quorumfs du /mnt/quorumfs --depth 2
```

See whose files take the space:

```
quorumfs du /mnt/quorumfs --by user
```

See what a mount does, or why it waits:

```
quorumfs stats /mnt/quorumfs
```

# SEE ALSO

*quorumfs*(1), *quorumfs-storage*(1), *quorumfs-json*(7)
