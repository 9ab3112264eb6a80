quorumfs-storage(1)

# NAME

quorumfs-storage - manage disks, copies, parity and compression

# SYNOPSIS

*quorumfs* *disk*|*copies*|*parity*|*compression*|*scrub* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## disk

The changes apply to the running node of a machine that *init* or *join* has set up.

*disk list* [*--timeout* _TIME_]
	Show the disks of all members, with their errors and SSD caches.

*disk add* _DIR_
	Keep file data on the disk that is mounted at _DIR_, and make the node's user its owner. It must be empty,
	or a data disk of this node or of a former member. This also cancels a removal, and retries a failed disk.

*disk replace* _OLD_ [_NEW_]
	Add _NEW_, remove _OLD_, and wait until the node has all its data. Without _NEW_, use the empty disk
	that is now mounted at _OLD_.

*disk remove* _DIR_
	Move the data to the machine's other disks, and stop using _DIR_. This is refused if the data would not fit.

*--dry-run*
	Only preview the change.

*--force*
	Give up a faulty disk that may have the only copy of some data, or start to empty one whose data may not fit.

## copies

*copies* [_N_ | *auto* | *all*] [*--json*]
	Show or set how many members keep each byte of file data; see COPIES.md. A higher number is refused unless the
	data is known to fit.

*--min* _N_
	Refuse new data with ENOSPC rather than keep fewer than _N_ copies of it. At first it is 1.

*--repair-after* _TIME_
	Copy a member's data again once it has been silent for this long. At first it is 30m.

*--dry-run*
	Only preview the change, as for *leave*.

## parity

*parity* [*on* | *off*] [*--dry-run*] [*--json*]
	Show or set whether old file data is kept in columns with parity; see COPIES.md. A change needs the role admin.
	Repeating *on* keeps the values that you omit.

*--all*, *--volumes*
	Use parity for all file data, or only for the volumes with *--parity*. If such a volume exists, you must
	give one of these options when you turn parity on. *--volumes* also chooses the number of parity columns for the
	present voters.

*--after* _TIME_
	Use parity for data that is at least this old. At first it is 7d. Data begins to age only when parity becomes
	possible. That needs more members than copies, or a volume with *--parity*.

*--columns* _K_
	Use 2, 3 or 4 data columns, or fewer once the members are too few. At first it is *auto*, which gives the most space.

## compression

*compression* [*on* | *off*] [*--json*]
	Show or set whether new file data is compressed; see COMPRESSION.md. A change needs the role admin.

*compression rewrite* _PATH_ [*--dry-run*] [*--json*]
	Bring the stored data of a file, or of all files below a directory, to the present setting. _PATH_ is as for *du*.
	The identity must be able to write in the whole cluster. The exit code is 1 if the rewrite has stopped early or met
	unreadable data. *--dry-run* only estimates the result.

## scrub

Makes every member verify its data on disk now and repair damage from the other members. If you interrupt the
command, the members keep scrubbing. The exit code is 1 if damage remains or a member refuses. Otherwise it is 3 if
a member does not answer.

*--node* _ID_
	Scrub only this member.

*--rate* _SIZE_
	The bytes that each member reads per second in this pass. The default is its own setting.

*--timeout* _TIME_
	Give up on a member that stops answering or is catching up for this long. The default is 60s.

*--list-damaged*
	After the pass, name every file and snapshot that refers to lost data, and print the commands that restore intact
	versions. With *--json*, the array *damaged* has the *type* and *name* of each, and the *lost_bytes* and any
	*intact_snapshot* of a file.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: disk, copies, parity, compression, scrub

Show the disks of all members:

```
quorumfs disk list
```

Store file data on another disk of this machine:

```
quorumfs disk add /srv/disk2
```

Move the data of one disk to a new one:

```
quorumfs disk replace /srv/disk1 /srv/disk2
```

Move the data off a disk, and stop using it:

```
quorumfs disk remove /srv/disk1
```

Keep three copies, and refuse writes that would get fewer than two:

```
quorumfs copies 3 --min 2
```

Store data that is 30 days old with parity:

```
quorumfs parity on --after 30d
```

See what parity for chosen volumes would change:

```
quorumfs parity on --volumes --dry-run
```

See whether all data would fit as whole copies again:

```
quorumfs parity off --dry-run
```

Estimate what compressing existing files would save:

```
quorumfs compression rewrite /mnt/quorumfs/logs --dry-run
```

Compress new file data:

```
quorumfs compression on
```

Verify and repair all data now, reading 50 MiB per second on each member:

```
quorumfs scrub --rate 50M
```

Also name the files that have lost data:

```
quorumfs scrub --list-damaged
```

# SEE ALSO

*quorumfs*(1), *quorumfs-status*(1), *quorumfs-member*(1), *quorumfs-json*(7)
