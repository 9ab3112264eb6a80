quorumfs-standby(1)

# NAME

quorumfs-standby - keep a copy at another site, and switch to it

# SYNOPSIS

*quorumfs* *standby* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## standby

See STANDBY.md. Each of these commands can be repeated after an interruption. A standby keeps about 32 transferred
snapshots at most, in addition to those of its own schedule.

*standby sync*
	Wait until the standby has the snapshot that is now the source's newest. On the source, wait for all standbys.
	The command takes no snapshot, and it fails if the transfer has stopped or does not report. It also fails if a file
	is left out because the source cannot read it.

*standby verify* [*--repair*]
	Compare the latest snapshot with its original, and print the files that differ. With *--repair*, compare with the
	source's newest snapshot, fetch the differences and publish a new snapshot. If the source can no longer read some data,
	the standby keeps its own copy of that data.

*standby set*
	Print or change this machine's *--via*, *--rate*, *--max-lag* and *--skip-damaged*.

*standby demote* [*--force*]
	Wait for the changes of write-back mounts, take the snapshot demoted-_DATE_, and refuse all further changes.
	Print a token for *standby push*, which is valid for a day. Without *--force*, it refuses if some files would not
	reach a standby, or if a service or another exclusive mount holds a volume.

*standby promote* [*--force*]
	Make a standby accept changes. Without *--force*, the command refuses if the switch could lose changes, or if
	another standby may have taken over. After a forced promotion, new files get inode numbers above 2^32.

	On a demoted cluster, the command undoes the demotion.

*standby release*
	A promotion keeps the existing snapshots from expiring. This command lets the schedule delete them again.

*standby follow* [_TOKEN_] [*--force*]
	Make this cluster a standby of the one that made the token, or give a standby a new token. The cluster must be
	empty, or hold a copy of the same filesystem, as a former source or standby does. If it has files in a volume with
	*--no-snapshots*, the command needs *--force*, because no snapshot can save them. They are deleted if the new source
	lacks that volume. Without _TOKEN_, this command and *standby push* ask for it or read it from stdin, so that no
	other user can see it.

*standby push* [_TOKEN_]
	Make the demoted cluster that printed the token a standby, and send this cluster's snapshots to it.

*standby remove* _NAME_
	On the source, release a standby's snapshots, and revoke the identity that its transfers use.

*standby run* [*--node* _ID_]
	The service that transfers the snapshots. Its messages go to the log of the node that starts it.

*--via* _HOST_:_PORT_
	Reach the other cluster only at this address. The value off selects the addresses of the members.

*--rate* _SIZE_
	Transfer at most this many bytes per second. The default, 0, sets no limit.

*--max-lag* _TIME_
	Both clusters are degraded while the copied snapshot is older than this. The default is 1h.

*--skip-damaged*, *--no-skip-damaged*
	Choose what happens if the source cannot read a part of a file. By default, the standby's snapshot has
	the earlier version of that file, or lacks it, until the file is replaced or deleted. With *--skip-damaged*,
	the file arrives with a hole of up to 1 MiB for each such part. The previous snapshot is kept as a manual one. A
	warning then stays until *standby verify --repair* finds no such hole.

*--timeout* _TIME_
	Give up after this time. By default a command gives up only if a cluster is out of reach for 30s.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: standby

Wait until the standby has the newest snapshot:

```
quorumfs standby sync
```

Compare the standby with its source, and fetch what differs:

```
quorumfs standby verify --repair
```

Limit the transfers to 2 MiB per second:

```
quorumfs standby set --rate 2M
```

Make the source read-only before a planned switch:

```
quorumfs standby demote
```

Let the standby accept changes:

```
quorumfs standby promote
```

Make this cluster a standby of another:

```
quorumfs standby follow
```

Make a demoted cluster a standby of this one:

```
quorumfs standby push
```

Make the source forget the standby named vault:

```
quorumfs standby remove vault
```

Let the schedule delete the snapshots that a promotion has kept:

```
quorumfs standby release
```

Run the transfers in the foreground:

```
quorumfs standby run
```

# SEE ALSO

*quorumfs*(1), *quorumfs-setup*(1), *quorumfs-backup*(1)
