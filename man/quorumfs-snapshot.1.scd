quorumfs-snapshot(1)

# NAME

quorumfs-snapshot - take snapshots, and restore files from them

# SYNOPSIS

*quorumfs* *snapshot*|*undelete* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## snapshot

*snapshot create* [_NAME_]
	Take a snapshot of the whole tree and print its name.

*snapshot* _VERB_ *--volume* _PATH_ ...
	Use the snapshots and the schedule of one volume. Such a snapshot contains only that volume. *delete --all* deletes
	all of them. A command that is given a path in the volume finds these snapshots too. SNAPSHOTS.md describes what
	happens if the cluster has one of the same name. A standby keeps the snapshots of a volume that its source has
	deleted. Use the _PATH_ that *list* shows for them.

*snapshot list* [*--json*]
	Show the snapshots, the space that they retain, and the schedules.

*snapshot delete* _NAME_...
	Delete snapshots. This needs the role admin.

	If a standby still needs the snapshot, it is only hidden. It keeps its space until the standby's next transfer, or
	until the disks are full. To free the space at once, also delete it under its hidden name, .standby-_ID_, which
	*--dry-run* prints.

*snapshot delete* *--dry-run* [*--json*] _NAME_...
	Delete nothing, and print how much file data deleting all of these snapshots would free, counting one copy. The
	JSON fields are *freed\_bytes*, and *after\_backups\_bytes* for data that a running backup keeps until it ends.

*snapshot schedule* [*--hourly* _N_] [*--daily* _N_] [*--weekly* _N_] [*--every* _TIME_ *--keep* _N_] [*--off*]
	Replace the schedule, which keeps the newest _N_ snapshots of each kind. This needs the role admin. Without
	options, show the schedule. A standby relies on the snapshots of *--every*. While the cluster has a standby, a new
	schedule therefore keeps that period, unless you give *--every* or *--off*.

*snapshot schedule --when-full* keep-day|keep|delete
	Choose which scheduled snapshots a write may delete when it finds the disks full. If that frees too little, the
	write fails. The default, keep-day, spares the newest snapshot that is at least a day old. If none is that old, it
	spares the one that retains the most data. With keep, all are spared, and with delete, none. A standby always keeps its snapshots.

*snapshot diff* _OLDER_ [_NEWER_] [*--path* _PATH_] [*--renames*] [*--json*]
	List the paths that were added (A), changed (M) or removed (D). _NEWER_ defaults to the current tree.
	With *--renames*, a removal and an addition of the same inode are one line (R), which also covers what has moved
	with a directory. JSON calls such a change "renamed", and has the old path in *from*.

*snapshot diff* does not walk the whole tree. It takes longer the more changes the snapshots retain. The same is true
of an incremental backup, and of *undelete* if it has an identity and no *--to*. *snapshot diff* reports a directory
as changed only for its owner, permissions or attributes, and warns of omitted volumes.

## undelete

*undelete* [*--from* _NAME_] [*--to* _PATH_] [*--files-only*] [*--no-verify*] [*--timeout* _TIME_] _PATH_...
	Restore each file or tree from the newest snapshot that has it, or from _NAME_. The command never overwrites: a
	directory that still exists gets only the entries that it lacks. A missing file or tree is restored whole or not at
	all, and repeating the command completes an interrupted one. It exits with 1 if nothing was missing, and with 4 if
	no snapshot has the path.

	A snapshot can lack the files of a volume. The command then restores the rest. If the schedule omitted the volume,
	it exits with 7, even with *--replace*. The same holds for an exclusive volume that has *--no-snapshots*. If it
	creates such a volume, it marks it *unfinished*, so that no service starts there. When it copies through a mount
	(see below), any volume with *--no-snapshots* gives the code 7.

	A file whose permissions were reduced after the snapshot returns with the reduced ones. In an append-only
	directory, a tree becomes visible before it is complete.

	The command refuses to restore into a directory that now has another owner. It leaves out an entry if restoring it
	would show it to more users than the snapshot does. Its message explains each refusal, and how to restore elsewhere
	with *--to*.

	The command reads the files that it restores, names those that have lost data, and then exits with 1. For a single file
	without *--from*, it takes the newest readable version. *--no-verify* omits the reading.

	Volumes and *--files-only* work as for *restore*, but a volume that exists keeps its settings. A file that moves into
	or out of a volume with parity gets a copy of its data, which takes space.

	Without *--to*, a deleted hard link is restored as a link if the file still has another name, with the same
	contents and permissions. The search for that name is limited to two million entries.

*undelete --replace* [*--from* _NAME_] [*--dry-run*] [*--force*] [*--no-undo*] _PATH_...
	Make each file, tree or volume equal to the snapshot. With *--dry-run*, it only lists the paths that it would
	add (A), modify (M) and delete (D). If a file or key there is locked, it names the lock holders and changes nothing,
	unless *--force* is given. With *--no-undo*, which needs *--from*, it takes no snapshot first.

*undelete --list* _PATH_...
	Show the distinct versions of each _PATH_, each with the newest snapshot that has it.

With an identity, the command works directly on the cluster. For an ordinary user without an identity, it copies
from _.snapshots_ in a mount instead, with that user's permissions. On a cluster without TLS, *-C* selects the
direct method. Copying through a mount differs in these ways:

- Each _PATH_ must be in a mount, and *--replace* is not available.
- The command reports the entries that the user may not read or create, restores the others, and exits with 1.
- A volume becomes a plain directory. The restored files belong to the user, and lack inode flags and privileged
  attributes. Another user's file loses its set-ID bits. If the user may not give a file its old group, its new group
  gets no more rights than others have.
- The schedule can delete the snapshot while the command runs.
- If a directory above _PATH_ has since moved to another parent, give the former path and *--to*.
- To restore a hard link, the command must find the file's other name. If that name has changed, the command
  searches only the smallest tree that contained all of the file's names.

These rules apply to *--replace*:

- If you repeat an interrupted command, it takes another snapshot. The undo command that it prints still returns to the
  state before the first attempt.
- The command changes nothing if a version that it would restore has lost data, unless *--no-verify* is given.
- It also changes nothing if it would have to remove a volume, or change an immutable or append-only file.
- It stops at a file that has been written or locked since it took its snapshot. Repeat it to save the new contents
  and continue. This check and the replacement are atomic.
- A volume made with *--no-snapshots*, or one that the snapshot omits, stays as it is, and a path inside it is refused.
- A hard link outside the tree keeps the present contents of a changed file.

An identity that is confined to a volume can use *--replace* only with *--dry-run*.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: snapshot, undelete

Take a snapshot:

```
quorumfs snapshot create before-upgrade
```

Delete a snapshot:

```
quorumfs snapshot delete before-upgrade
```

List what has changed in a directory since a snapshot:

```
quorumfs snapshot diff before-upgrade --path /projects
```

Show the snapshots and the space that they retain:

```
quorumfs snapshot list
```

Keep a day of hourly snapshots and a week of daily ones:

```
quorumfs snapshot schedule --hourly 24 --daily 7
```

Restore a deleted file from the newest snapshot that has it:

```
quorumfs undelete /mnt/quorumfs/report.txt
```

List the versions of a file:

```
quorumfs undelete --list /mnt/quorumfs/report.txt
```

Return a whole directory to a snapshot:

```
quorumfs undelete --replace --from before-upgrade /mnt/quorumfs/projects
```

# SEE ALSO

*quorumfs*(1), *quorumfs-volume*(1), *quorumfs-backup*(1)
