quorumfs-volume(1)

# NAME

quorumfs-volume - manage volumes and quotas

# SYNOPSIS

*quorumfs* *volume*|*quota* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## volume

See VOLUMES.md. A volume's *holder* is its only writer, such as an exclusive mount. A holder is *live* while it
responds. All subcommands but *list* and *export* need the role admin. *--absolute* is as for *du*.

*volume create*|*set* _PATH_ [*--size* _SIZE_] [*--files* _N_] [*--retained* _SIZE_] [*--no-user-quotas*|*--user-quotas*]
	Make a directory a volume, or change its limits. 0 means no limit. *create --no-snapshots* keeps the contents out
	of all snapshots, and needs a new or empty directory. *--retained* limits the old data that snapshots keep of the
	volume, and *quota list* shows that amount. With *--no-user-quotas*, the volume's files are charged to no user or
	group. *--no-scheduled-snapshots* keeps the contents out of the cluster's future scheduled snapshots only, and
	*--scheduled-snapshots* ends that. Listing the volume in such a snapshot fails with ENODATA.

*volume create*|*set* _PATH_ *--exclusive*, *volume set* _PATH_ *--shared*
	Choose whether the containers of only one host can use the volume at a time. *set* fails while it has a live holder.

*volume create*|*set* _PATH_ *--writeback*, *volume set* _PATH_ *--no-writeback*
	Choose whether every mount lets changes in the volume return before they are committed; see CACHING.md. A restore
	gives the option only to a volume that it creates. *--no-writeback* returns when the mounts have committed their
	changes. If a write-back mount is silent, it turns the option off, names the mount and exits with 1.

*volume create*|*set* _PATH_ [*--parity*] [*--no-standby*|*--standby*] [*--dry-run*]
	*--parity* stores the volume's old files with parity, unless *parity off* has been run; see COPIES.md.
	*--no-standby* keeps its files off standbys; see STANDBY.md. *--dry-run* only shows the effect on the space.

*volume list* [_PATH_] [*--json*]
	Show the use and the limits of the volumes at or below _PATH_, and who holds each. JSON has *parity*, *standby*, *exclusive*,
	*writeback*, *unfinished*, *holder* and *holder\_silent*.

*volume release* _PATH_ [*--force*]
	Take the volume from a silent holder. *--force* also accepts the files of an unfinished rollback or restore.

*volume delete* _PATH_ [*--force*] [*--recursive* [*--yes*] [*--no-undo*]]
	Remove an empty volume that has no snapshots of its own. With *--recursive*, also delete its files and snapshots.
	The command then asks on the terminal unless *--yes* is given. If no snapshot of the cluster has the files, *--yes*
	also needs *--no-undo*. A volume with *--no-snapshots* is exempt from that. The command refuses a volume that has a
	live holder, or whose service has not been stopped. A volume with locked files needs *--force*. So does one with
	*--no-standby* after a promotion, because the former source stops copying rather than lose its files there.

*volume rollback* _PATH_ _NAME_ [*--dry-run*] [*--force*] [*--no-undo*] [*--no-verify*]
	Return a volume to a snapshot, as *undelete --replace --from* _NAME_ does. *--force* is needed if the volume was
	unfinished in the snapshot, or has since swapped paths with another volume. See SNAPSHOTS.md.

*volume clone* _PATH_ _TARGET_ [*--from* _NAME_] [*--size* _SIZE_] [*--files* _N_]
	Make a volume that shares the data of another, as it is now or in a snapshot. The clone fails if its files exceed
	the *--size* or *--files* that you give. The name of _TARGET_ can have 237 bytes. The command exits with 4 if the
	source does not exist, and with 5 if _TARGET_ does. It refuses a clone that more users could read than its source.

*volume clone --discard* _TARGET_
	Remove an interrupted clone, and the snapshot that it has taken of its source.

*volume export*
	Print all volumes with their limits, options, schedules and claims, and the quotas of users and groups, as JSON. See
	guides/backups.md.

*volume import* [*--no-limits*]
	Read that from stdin, create the missing volumes, and apply the settings. The command can be repeated.

	Use *--no-limits* before you restore the files, which may exceed the limits. It removes the limits of the listed volumes,
	users and groups, and sets no claims or schedules. Afterwards, import again without the option.

## quota

Limits users and groups; see VOLUMES.md.

*quota* [_PATH_] [*--json*]
	Show the caller's use and limits, those of the caller's groups that have any, and the volume of _PATH_. This asks
	the mount, and needs no identity.

*quota set* _USER_|*--group* _GROUP_|*--default* [*--size* _SIZE_] [*--files* _N_] [*--retained* _SIZE_]
	Change the given limits, which needs the role admin. 0 means no limit. A user who has no limit of some kind gets the
	one from *--default*, except for root. *--retained* limits the old data and metadata in snapshots. _USER_ and
	_GROUP_ are names or numbers. A name takes precedence, unless the number has a plus sign, as in *+1000*.

*quota unset* _USER_|*--group* _GROUP_|*--default*
	Remove the limits that *set* has stored.

*quota list* [*--json*]
	Show all volumes, users and groups.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: volume, quota

Make a writable copy of a volume, which shares its data:

```
quorumfs volume clone /db /db-test
```

Create a directory that can hold 100 GiB:

```
quorumfs volume create /teams/web --size 100G
```

Delete an empty volume:

```
quorumfs volume delete /teams/web
```

Print the settings of all volumes and quotas:

```
quorumfs volume export
```

Create the volumes of such an export, from standard input, before you restore their files:

```
quorumfs volume import --no-limits
```

Show the use and the limits of all volumes:

```
quorumfs volume list
```

Take a volume from a holder that has fallen silent:

```
quorumfs volume release /db
```

Return a volume to a snapshot:

```
quorumfs volume rollback /db before-upgrade
```

Raise the limit of a volume:

```
quorumfs volume set /teams/web --size 200G
```

Show the use and the limits of all volumes, users and groups:

```
quorumfs quota list
```

Limit the space of a user:

```
quorumfs quota set ann --size 1T
```

Remove that user's limits:

```
quorumfs quota unset ann
```

# SEE ALSO

*quorumfs*(1), *quorumfs-snapshot*(1), *quorumfs-service*(1), *quorumfs-json*(7)
