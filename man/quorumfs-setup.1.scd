quorumfs-setup(1)

# NAME

quorumfs-setup - create a cluster, and add or remove machines

# SYNOPSIS

*quorumfs* *init*|*join*|*token*|*leave*|*address*|*up*|*down* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## init

Creates a cluster that uses TLS and *copies auto*, starts its first node, mounts it, and makes both start at boot.
Without *--dir*, it needs root and the installed systemd services. It never overwrites a cluster. Repeat it after an
interruption, or to correct *--address*, *--data* or *--http*.

*--address* _HOST_[:_PORT_]
	Where the other machines reach this one. The default is the address of the default route, with port 7100.

*--data* _DIR_
	The node's data directory, which must be empty. The default is /var/lib/quorumfs.

*--store* _DIR_
	Also keep file data in this empty directory, on another disk. Repeat the option for each disk. With *join*, it can
	also be a data disk of a replaced or removed member, whose data is then reused. To add a disk later, use *disk add*,
	which needs no restart of the node.

*--remove-store* _DIR_
	In a repeated command, stop using a data disk that *status* shows as retired.

*--http* _HOST_:_PORT_
	Serve /metrics, /health and the status page there. The value off stops that.

*--mount* _DIR_
	The mount point, which must be empty. The default is /mnt/quorumfs, or _DIR_/mnt with *--dir*.
	To change it later, repeat the command with *--no-mount*, and then with the new *--mount*.

*--no-mount*
	Run only the node, which needs no FUSE. On a machine that has a mount, this removes it. The option
	stays in force until the command is repeated with *--mount*.

*--mount-options* _LIST_
	Further options for the mount, separated by commas. Repeating the command with another list mounts again, which
	is refused while a program uses the mount.

*--zone* _NAME_
	The room, rack or hypervisor whose members fail together; see COPIES.md. The default is this machine. A name has
	at most 64 bytes, and is not a number.

*--writeback*
	Mount in write-back mode; see *mount.quorumfs*(8).

*--compression*
	Compress new file data, as after *compression on*.

*--dir* _DIR_
	Keep everything in _DIR_ and do without systemd. Give the same option to later commands, including *leave*,
	*address* and *disk*.

*--adopt*
	Continue the cluster of one machine whose data directory, given with *--data*, has survived a reinstallation.
	Its data disks must be mounted. The cluster keeps its files and snapshots, and a standby stays a standby. The
	address may differ. The cluster gets a new CA, so its clients must join again. A standby also needs a new token;
	give that with *--standby*.

*--standby* [_TOKEN_]
	Make the new cluster a standby of the one where *token create --standby* made the token. Without _TOKEN_, the command
	asks for it or reads it from stdin, so that no other user can see it. *quorumfs-standby*(1) describes the further
	options *--via*, *--rate*, *--max-lag* and *--skip-damaged*.

## join

*join* [_TOKEN_]
	Add this machine to a cluster, with *init*'s options *--address*, *--data*, *--http*, *--store*,
	*--remove-store*, *--mount*, *--no-mount*, *--mount-options*, *--zone*, *--writeback* and *--dir*. The token is
	read from standard input if it is omitted or -. Once it has been accepted, a repeated command needs none.

	To change one of these options on a machine that is already set up, repeat *init* or *join* with it.

*--witness*
	Vote, but keep file data only until the other members have it. A machine that replaces a witness becomes one even
	without this option, unless it has data disks.

A cluster that has shrunk to two storage members returns to three copies when another joins. If the new member lacks
the space, *join* warns, and the cluster keeps two copies until you run *copies auto*.

## token

*token create* [*--role* _ROLE_] [*--volume* _PATH_] [*--ttl* _TIME_]
	Print a token with which one machine can join, by default within 1h. The default role, node,
	stores data or is a witness. A machine with the role read-write or read-only only mounts, and one with the role
	admin can also administer the cluster. The command needs the role admin. With *--volume*, the
	machine mounts only that volume, and its default role is read-write.

	Standard output has the token and nothing else, so a script can run *quorumfs token create | ssh host2 quorumfs join*.
	Do not take tokens from the output of *init*, whose wording can change.

*token create --replace* _MEMBER_ [*--with-stores*]
	Print a token whose node takes the place of a member. See guides/replace-a-machine.md. Add *--with-stores* if you
	will move the old member's data disks to the new machine, and name them with *join --store*.

*token create --standby*
	Print a token for *init --standby* or *standby follow* at another site. Unless the snapshot schedule already has
	*--every*, this schedules a snapshot every five minutes and keeps two.

*token list* [*--json*]
	List the tokens that can still be used, with their ids and who created them.

*token revoke* _ID_ | _TOKEN_
	Cancel a token that has not been used. A token also ends when its creator is revoked or leaves.

A dead member can have the only copies of some data. To replace it, give *join* a *--store* for each of its data
disks. If some of that data is not on them, *join* fails and the old member stays. Repeat it with the missing disks,
or first give the data up with *member remove ID --force*.

If the new machine has the old one's address, *join* must remove the old member before it can read those disks. It then
checks only that they hold enough bytes, and warns afterwards if some data is missing.

## leave

Undoes *init* or *join*: it moves the node's data to the other members, unmounts, removes the node,
revokes the machine, and deletes its identities and settings. The data directory and the data disks are kept.
Without *--dir*, the mount point stays immutable, as it does after *--no-mount*. Run *chattr -i* on it before you delete
it or use it for something else.

It changes nothing if the cluster would lose its majority, or if the data cannot move.

*--force*
	Leave even if the cluster cannot be reached, this is its last node, or the data cannot move. Also unmount a mount
	that is in use or has unwritten pages of a mapping. The command lists the files whose only copy is here.

*--dry-run*
	Print the space and the failures survived, before and after, and change nothing. The exit code is 1 if the change
	would be refused.

## address

*address* [_HOST_[:_PORT_]]
	Change the address of this machine's node, and restart the node. The port stays the same unless one is given.
	Without an argument, print the address, and fail if the machine has lost it.

*--peer* _HOST_[:_PORT_]
	The new address of another member. Give it if the addresses of all members have changed. On a machine that runs the
	transfers of a standby, it can also be a new address of the other cluster.

## up

Starts a cluster on this machine and mounts it at _DIR_/mnt. The same command resumes after *down* or a crash. In a
directory made by *init* or *join*, it starts only that node and its mount.

*--dir* _DIR_
	The directory for data, sockets and logs. Required.

*--nodes* _N_
	The number of nodes in a new cluster, from 1 to 9. The default is 3.

*--no-mount*
	Start only the nodes.

*--writeback*, *--compression*
	As for *init*.

*--http* _HOST_:_PORT_
	Serve the pages of *node --http* from a separate process that survives the loss of any node. It has the metrics
	of all nodes, and its /health fails only if the cluster is unavailable.

*--wait* _TIME_
	How long to wait for a leader. The default is 60s.

## down

Unmounts _DIR_/mnt and stops the processes that *up* started. The nodes stop only after the mounts have stored their
changes. Other mounts stay mounted. The data is kept, but files that are still open in _DIR_/mnt stop working. If the
mount has pages of a mapping that the cluster had no space for, the command stops nothing without *--force*.

*--dir* _DIR_
	The directory given to *up*. Required.

*--wait* _TIME_
	How long to wait for a write-back mount. After that, the command fails and the nodes keep running. The default is
	60s.

*--force*
	After the wait, stop the nodes anyway. A write-back mount that has been unmounted, but is still sending, then
	loses its remaining changes.

The exit code is 1 if a mount has lost changes, and no program has learned of that from *fsync*(2).

*down* waits only for the mounts of users who may write to _DIR_/mounts. The changes of any other write-back mount stay
in its memory until the next *up*.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: init, join, token, leave, address, up, down

Create a cluster, which the other machines reach under the name host1:

```
quorumfs init --address host1
```

Create a cluster that keeps its log on an SSD, and file data on a hard disk:

```
quorumfs init --data /srv/ssd/quorumfs --store /srv/disk1
```

Add this machine to a cluster, and mount at another place than /mnt/quorumfs:

```
quorumfs join --mount /mnt/shared
```

Add a small machine that only votes:

```
quorumfs join --witness
```

Let a machine join that may only read:

```
quorumfs token create --role read-only
```

Let a new machine take the place of host3:

```
quorumfs token create --replace host3
```

List the tokens that can still be used:

```
quorumfs token list
```

Cancel one of them:

```
quorumfs token revoke 5f0c2a9e41b7
```

Take this machine out of its cluster:

```
quorumfs leave
```

Move this machine's node to a new address:

```
quorumfs address 192.0.2.7
```

Do the same when the addresses of the other members have changed too:

```
quorumfs address 192.0.2.8 --peer 192.0.2.7
```

Start three nodes on this machine, and mount them at ~/qfs/mnt:

```
quorumfs up --dir ~/qfs
```

Stop the cluster that up has started, and keep its data:

```
quorumfs down --dir ~/qfs
```

# SEE ALSO

*quorumfs*(1), *quorumfs-member*(1), *quorumfs-node*(1), *quorumfs-cert*(1)
