quorumfs-backup(1)

# NAME

quorumfs-backup - write and load archives

# SYNOPSIS

*quorumfs* *backup*|*restore* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## backup

*backup* [_OPTIONS_] _FILE_
	Write one moment of the tree to a pax tar archive. A _FILE_ that ends in .zst is compressed, and - means
	standard output.

*--path* _DIR_
	Archive only the contents of this directory of the cluster. A _DIR_ in _.snapshots/NAME_ selects that snapshot.

*--snapshot* _NAME_ [*--since* _OLDER_]
	Archive a named snapshot. With *--since*, write only what changed after the snapshot _OLDER_.

*--from-survivor* _DIR_
	Read the data directory of a stopped node instead of a cluster; see guides/last-disk.md. Repeat the option for each
	survivor. It cannot be combined with *--since*.

*--store* _DIR_
	With *--from-survivor*, a data disk that is not at its recorded path, or whose own data directory is lost. Repeat
	the option for each disk.

*--newest*
	With *--from-survivor*, save the newest state of a node that was catching up, although it lacks the data of some
	files. By default, the command saves the last state for which the node has all data.

*--verify*
	Check the backup in _FILE_, without a cluster. Here - means standard input.

*--skip-damaged*
	Leave out the files that have lost data, list them on stderr, and exit with 7 if there are any. All data is read
	twice.

	With *--snapshot*, the command updates the ctime of those files, so that the next increment tries them again.
	If it cannot, it warns. In that case, make a full backup once the files are readable again.

	*backup --verify* and *restore* also exit with 7 for such an archive. If an increment lacks a file, *restore*
	keeps the version from the earlier archives. A file that was renamed gets its new name.

*--stall-timeout* _TIME_
	Fail if the output accepts nothing for this long. The default is 10m, and 0 means no limit.

*--timeout* _TIME_
	Fail if no data moves to or from the cluster for this long. The default is 30s, and 0 means no limit.

*-q*, *--quiet*
	Print only errors and warnings.

A backup normally continues when the leader changes. Without *--snapshot*, it can fail if the new leader has
restarted, joined or been rebuilt since the backup began. The nodes release the space of a killed backup after 60 s.

*backup* replaces a file that is not an archive only if that is confirmed on a terminal.

A killed backup may leave a file .quorumfs-\*.partial, which you can delete.

## restore

*restore* [_OPTIONS_] _FILE_ [_INCREMENT_...]
	Load a backup or another tar archive into an empty cluster or directory. The command needs no mount
	and overwrites files only with *--replace*. A _FILE_ of - means standard input. *--timeout*, *-q* and *--quiet* work as
	for *backup*.

*--to* _DIR_
	Restore into this directory of the cluster, which must be empty or absent.

*--replace*
	Replace all files of the volume _DIR_, which keeps its settings and snapshots. The command first takes a snapshot,
	and prints how to undo the restore. BACKUP.md lists the archives that it refuses.

*--force*, *--no-undo*
	With *--replace*, these work as for *undelete --replace*. *--force* also accepts an archive of another path, or one
	that lacks damaged files. With *--no-undo*, the archive must be a regular file.

*--files-only*
	Restore volumes as plain directories, and set no quotas.

*restore* refuses absolute paths, .., paths through symlinks and a later part of *tar --multi-volume*. If an archive
names a file twice, the later member replaces the earlier, as in tar.

Volumes get the limits, options and schedules that they had when the backup ran, even with *--snapshot*. That needs the
role *admin*. If you restore into an existing volume, it keeps its settings, and takes only the missing ones from
the archive.

The command fails if it cannot restore a volume or one of its settings. For example, volumes do not nest, so it cannot
restore one into another. If the archive is a regular file, the command then changes nothing. If it is a pipe, the
command stops at that volume.

GNU tar differs from *restore* in these ways:

- It ignores *chattr* flags.
- It leaves spaces and non-ASCII bytes in the names of attributes escaped as *%XX*.
- It can be up to 2 s off for times before 1970.
- Without *--acls*, a file with an ACL gets the permissions of its owning group as its group bits, instead of the ACL's
  mask.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: backup, restore

Write one directory to a compressed archive:

```
quorumfs backup --path /projects projects.tar.zst
```

Check that archive, without a cluster:

```
quorumfs backup --verify projects.tar.zst
```

Write only the changes between two snapshots:

```
quorumfs backup --snapshot tuesday --since monday tuesday.tar.zst
```

Load an archive into a new directory of the cluster:

```
quorumfs restore --to /restored projects.tar.zst
```

Load a full backup and an increment:

```
quorumfs restore --to /restored monday.tar.zst tuesday.tar.zst
```

# SEE ALSO

*quorumfs*(1), *quorumfs-snapshot*(1), *quorumfs-standby*(1)
