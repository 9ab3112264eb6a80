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
	The cluster for a client command: a comma-separated list of hosts or addresses, a mount point, or a
	directory made by *up*, *init* or *join*. The default port is 7100.
	One reachable member is enough. The default is *QUORUMFS_CLUSTER*, and then the cluster whose mount
	or directory contains the current directory, and then the one that this machine has joined.

	For *kv*, *backup* and *restore*, keys and paths normally start at the root of the cluster. With
	_CLUSTER_:/_PATH_, they start at _PATH_. If the command runs in a sub-directory mount without *-C*, they start
	at the top of that mount. A path of this machine that leads into a mount of the cluster means that location.
	Inside a mount, write ./_NAME_ for a directory below the current one.

*--identity* _FILE_
	The TLS identity for TCP connections, as written by *cert issue*. The default is
	*QUORUMFS_IDENTITY*, and then the identity that *init* or *join* gave this machine.

*--json*
	Print one JSON object. Most commands that report something have this option. *snapshot diff* prints one object on
	each line. In *du*, *locks* and *mr*, a name that is not UTF-8 is in a field with the suffix *\_base64*.

*--timeout* _TIME_
	How long a client command waits for the cluster, also while it has no leader. The default is usually 30s; see
	*--help*. *status*, *top* and *notify* wait this long for each member's reply.

*-h*, *--help*
	Print the usage of a command.

*--version*
	In place of a command, print the version.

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
	Also keep file data in this empty directory, on another disk. Repeat the option for each disk. *join* also
	accepts a data disk of a replaced or removed member, and reuses its data. Unlike *disk add*, repeating the
	command restarts the node.

*--remove-store* _DIR_
	In a repeated command, stop using a data disk that *status* shows as retired.

*--http* _HOST_:_PORT_
	Serve /metrics, /health and the status page there. The value off stops that.

*--mount* _DIR_
	The mount point, which must be empty. The default is /mnt/quorumfs, or _DIR_/mnt with *--dir*.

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
	Its data disks must be mounted. The files, snapshots and role stay, and the address may differ. The CA is new,
	so clients must join again, and a standby needs a new token, which *--standby* accepts.

*--standby* _TOKEN_
	Make the new cluster a standby of the one where *token create --standby* made the token. With -, the token is read
	from stdin. See *standby* for the further options *--via*, *--rate*, *--max-lag* and *--skip-damaged*.

## join

*join* [_TOKEN_]
	Add this machine to a cluster, with *init*'s options *--address*, *--data*, *--http*, *--store*,
	*--remove-store*, *--mount*, *--no-mount*, *--mount-options*, *--zone*, *--writeback* and *--dir*. The token is
	read from standard input if it is omitted or -. Once it has been accepted, a repeated command needs none. On a
	machine that is set up, *init* and *join* both change these options.

*--witness*
	Vote, but keep file data only until the other members have it. A machine without data disks that replaces
	a witness becomes one too.

If a removal has lowered *copies auto* from three copies to two, the next storage machine restores the third. If
*join* warns about the space instead, the cluster keeps two until you run *copies auto*.

## token

*token create* [*--role* _ROLE_] [*--volume* _PATH_] [*--ttl* _TIME_]
	Print a token with which one machine can join, by default within 1h. The default role, node,
	stores data or is a witness. A machine with the role read-write or read-only only mounts, and one with the role
	admin can also administer the cluster. The command needs the role admin. With *--volume*, the
	machine mounts only that volume, and its default role is read-write.

*token create --replace* _MEMBER_ [*--with-stores*]
	Print a token whose node takes the place of a member. See OPERATIONS.md. *--with-stores* announces that *join*
	will get its data disks.

*token create --standby*
	Print a token for *init --standby* or *standby follow* at another site. Unless the snapshot schedule already has
	*--every*, this schedules a snapshot every five minutes and keeps two.

*token list* [*--json*]
	List the tokens that can still be used, with their ids and who created them.

*token revoke* _ID_ | _TOKEN_
	Cancel a token that has not been used. A token also ends when its creator is revoked or leaves.

A dead member can have the only copies of some data. To replace it, give *join* a *--store* for each of its data
disks. If some of that data is not on them, *join* fails and the old member stays. Repeat it with the missing disks,
or first give the data up with *member remove ID --force*. If the new machine has the old one's address, *join* can
check only the amount of data before it removes the old member, and it warns afterwards if some is missing.

## leave

Undoes *init* or *join*: it moves the node's data to the other members, unmounts, removes the node,
revokes the machine, and deletes its identities and settings. The data directory and the data disks are kept.

It changes nothing if the cluster would lose its majority, or if the data cannot move.

*--force*
	Leave even if a mount is in use or keeps refused pages, the cluster cannot be reached, this is its last node, or
	its data cannot move. The command lists the files whose only copy is here.

*--dry-run*
	Print the space and the failures survived, before and after, and change nothing. The exit code is 1 if the change
	would be refused.

## address

*address* [_HOST_[:_PORT_]]
	Change the address of this machine's node, and restart the node. The port stays the same unless one is given.
	Without an argument, print the address, and fail if the machine has lost it.

*--peer* _HOST_[:_PORT_]
	The new address of another member. It is needed if no known address is still valid. It may also be that of a
	standby's other cluster.

## service

*service suspend* [*--force*]
	Unmount, stop the node, and keep both from starting at boot. The machine stays a member.
	The command refuses while programs use the mount, or while a mount
	keeps pages that the cluster has refused. With *--force*, the mount loses its unsaved data.

*service resume*
	Undo that, and restore settings that a purge has deleted.

*service move* _NAME_
	Stop the services of quorumfs-volume@_NAME_.service on this machine, and wait until another has taken the volume. If
	none does, they start here again and the command fails. See SERVICES.md.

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
changes. Other mounts stay mounted. The data is kept, but files that are still open in _DIR_/mnt stop working. Without
*--force*, nothing is stopped while _DIR_/mnt keeps refused pages.

*--dir* _DIR_
	The directory given to *up*. Required.

*--wait* _TIME_
	How long to wait for a write-back mount. After that, the command fails and the nodes keep running. The default is
	60s.

*--force*
	After the wait, stop the nodes anyway. Unmounted filesystems lose the changes that they have not stored.

The exit code is 1 if a mount has ended with a loss that no *fsync*(2) reported. *down* finds only the mounts that
could register in _DIR_/mounts. If a write-back mount stays mounted, its later changes wait in memory for the next
*up*.

## node

Runs one member in the foreground. SIGTERM and SIGINT transfer leadership and stop it. SIGHUP
reloads its identity.

*--config* _FILE_
	Read the settings in _FILE_; see *quorumfs-node.conf*(5). Other options take precedence. The node does not start
	if a file named machine-id beside _FILE_ differs from /etc/machine-id.

*--get* _NAME_
	With *--config*, only print the value of this setting.

*--id* _N_
	The number of this member. Required.

*--data* _DIR_
	The data directory, which is created if it is missing. Required.

*--store* _DIR_
	Keep file data on this further disk, and only the log and metadata in *--data*. Repeat the option for up to 24
	disks, in any order. Existing data moves there. The node writes nothing to an unmounted mount point.

	To use a replaced or emptied disk, create the file _DIR_/new. To move the data off a disk, or to give up a lost
	one, create _DIR_/retire, and remove the option when *status* shows the disk as retired. Neither needs a restart.

	If a new _DIR_ does not seem to be on a disk of its own, the node waits for one to be mounted there. Create
	_DIR_/use-this-filesystem to use it anyway.

*--listen* _ADDR_
	The address for peers and clients. Required.

*--cluster* _ID_=_ADDR_,...
	All members of a new cluster. After the first start, the data directory records the members.

*--join* _ADDR_,...
	Members of a running cluster. The node waits for *member add*.

*--witness*
	As for *join*.

*--advertise* _ADDR_
	With *--join*: tell the members that this node has moved to _ADDR_, and look for them also at the _ID_=_ADDR_
	entries of that list.

*--new*
	Form the cluster without first waiting for members that may already hold data. Use it only for the
	first start of a cluster. A cluster of one node needs it.

*--http* _HOST_:_PORT_
	Serve /metrics, /health and a status page, without authentication.

*--ca* _DIR_
	Admit machines and renew certificates with the CA in _DIR_, and renew the identity files there whose
	names end in .pem.

*--member-file* _FILE_
	Keep the current addresses of the members in _FILE_.

*--plaintext*
	Serve TCP without an identity, so that anyone who can connect may read and change everything. Otherwise such a node
	does not start, even on loopback. QUORUMFS\_PLAINTEXT=1 has the same effect.

*--validate*
	Only check the options, the identity and the CA, and exit.

*--heartbeat* _TIME_, *--election* _TIME_
	The heartbeat interval and election timeout. The defaults are 100ms and 300ms.

*--no-lease-reads*
	Confirm each read with a majority. See "Clocks" in SEMANTICS.md.

*--no-defrag*
	Do not rewrite fragmented files or partly unused coded data while this node is the leader.

*--scrub-interval* _TIME_
	Verify all data on disk this often, or never with *off*. The default is 7d.

*--scrub-rate* _SIZE_
	The bytes that a scrub reads per second, at least 1M. The default is 32M.

*--keep-free* _SIZE_
	Leave this much of the filesystem of *--data* to other programs, such as 50G or 15.5%. The node may still
	store data in a twentieth of the filesystem, up to 4 GiB.

*--ssd-cache* _SIZE_
	Limit the copies that *--data* keeps of small files and databases on slower data disks, or delete them with *off*.
	See "Disks" in COPIES.md.

*--checkpoint* _SIZE_, *--eager*, *--trail* _SIZE_
	Tune how often checkpoints are taken, and how much log stays for slow followers; see *--help*.

*--segment* _SIZE_
	The size of a log segment. The default is 16M. A sole voter needs 4M to survive adjacent bad blocks, and *df*
	needs 512K to be accurate.

*--trace*
	Log every step.

## status

Shows how many failures the cluster survives, its members, copies, disks and mounts, and its problems with their
remedies. The exit code is 3 if the cluster cannot complete operations, as without a leader or a quorum.

*--check*
	Print a one-line verdict, and exit with 1 if the cluster is degraded. Warnings do not count.

*--clear* _CODE_
	Clear these warnings for the whole cluster until the event recurs. It applies to disk-errors, writes-rescued,
	snapshots-deleted, join-unfinished and limit-near (members, data disks, standbys), and needs the role admin.

In JSON, *slow* lists slow links and disks that do not change the verdict. Each member has *links*, with the
*peer*, *state*, *bytes\_per\_second* and *backlog\_seconds* of each.

Each member has the values of its scrub metrics in *scrub\_\** fields, and also *missing\_bytes*,
*refill\_seconds*, *behind\_seconds* and *file\_data*. The last is *complete*, *checking*, *refilling*,
or *incomplete* if no member has the rest.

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

With *--dry-run --json*, *copies*, *parity* and *member* print the objects *before* and *after*, each with
*size\_bytes*, *available\_bytes*, *copies*, *voters*, *survives*, *data\_columns*, *parity\_columns*,
*stored\_bytes* (on all disks), *limit\_bytes* (the most old data that fits) and *unbacked\_bytes* (reserved by *fallocate*(2), but without space).

Otherwise the JSON object has the following fields. *status --json* has it in the field *copies*.

*setting*, *copies*, *min*, *repair\_after\_seconds*
	The settings; *copies* is the number that is now in effect

*survives*, *size\_bytes*, *available\_bytes*
	How many more members can lose their disks, the capacity for file data, and the part that is free without any
	wait

*bytes\_by\_copies*, *volume\_columns\_by\_copies*
	File data with 0, 1, 2 and so on reachable copies, and the part of it that *parity on --volumes* has coded.
	Columns count as the copies that survive as many losses.

*short\_bytes*, *moving\_bytes*, *move\_bytes\_per\_second*, *obstacle*
	Data that lacks a copy or column, data that has yet to be copied, the recent speed, and why that cannot finish, or null

*members*
	For each: *id*, *witness*, *reachable*, *state* (*in*, *out* or *draining*), *held\_bytes*
	(including new data that has not been placed), *last\_copy\_bytes*, and in *obstacle* why its data
	cannot move

## parity

*parity* [*on* | *off*] [*--dry-run*] [*--json*]
	Show or set whether old file data is kept in columns with parity; see COPIES.md. A change needs the role admin.
	Repeating *on* keeps the values that you omit.

*--all*, *--volumes*
	Code all file data, or only that of the volumes with *--parity*. While parity is off and such a volume exists, one of
	the two is required. *--volumes* also chooses the number of parity columns for the present voters.

*--after* _TIME_
	Code the data that is at least this old. At first it is 7d. Age counts at the earliest from when the cluster
	first had more members than copies, or a volume with *--parity*.

*--columns* _K_
	Use 2, 3 or 4 data columns, or fewer once the members are too few. At first it is *auto*, which gives the most space.

The JSON object, which *copies* includes as *parity*, has *enabled*, *scope*, *after\_seconds*, *columns* (null for
*auto*), *data\_columns*, *parity\_columns*, *volume\_bytes* (of volumes with *--parity*),
*coded\_bytes*, *pending\_bytes*, *saved\_bytes* and *obstacle*.

## compression

*compression* [*on* | *off*] [*--json*]
	Show or set whether new file data is compressed; see COMPRESSION.md. A change needs the role admin.

The JSON object has the fields *enabled*, *bytes* and *stored\_bytes*.

*compression rewrite* _PATH_ [*--dry-run*] [*--json*]
	Bring the stored data of a file, or of all files below a directory, to the present setting. _PATH_ is as for *du*.
	The identity must be able to write in the whole cluster. The exit code is 1 if the rewrite has stopped early or met
	unreadable data. *--dry-run* only estimates the result.

Its JSON object has *enabled*, *examined\_bytes*, *rewritten\_bytes*, *stored\_before\_bytes* and
*stored\_after\_bytes*. *needed\_bytes* is the extra space that the rewrite takes, and *available\_bytes* is what it
may take. *shared\_bytes*, *changed\_bytes* and *unreadable\_bytes* were skipped. If it stops, *obstacle* is space,
snapshots, memory, backup, member or standby.

## member

Here and in *transfer*, *scrub* and *token*, a member's host name can stand for its id. A renamed machine keeps the
name with which it joined.

*member list* [*--json*]
	List the members and their progress.

*member add* _ID_=_ADDR_ [*--learner*]
	Add a node that was started with *node --join*. It becomes a voter when it has caught up, unless
	*--learner* is given.

*member promote* _ID_
	Make a learner a voter.

*member remove* _ID_ [*--revoke*] [*--force*]
	Move a member's data to the others and remove it. It may be the leader, or be down if its data has
	other copies. With *--force*, remove it even if its data cannot move, and list the files that this
	damages. With *--revoke*, also revoke its machine, even if
	the member was removed earlier.

*member remove* _ID_ *--cancel*
	Keep a member whose removal was interrupted.

*member replace* _OLD_ _NEW_=_ADDR_ [*--force*]
	Add _NEW_, wait until it votes, and remove _OLD_ as above. If _OLD_ is dead, wait until the missing copies have
	been restored.

*member zone* _ID_ _NAME_
	Name the member's zone, as *init --zone* does.

*member ok-to-stop* _MEMBER_... | *--zone* _NAME_ [*--wait* _TIME_] [*--json*]
	Exit with 0 if every file stays readable and writes continue while these members are stopped. Otherwise, also
	without a quorum, print the reason and exit with 1. With *--wait*, keep checking for this long. Name all members
	that are to be down together. The name of a zone or machine stands for all its members.

*--dry-run*
	Only preview *remove* or *replace*, as for *leave*.

*--timeout* _TIME_
	How long to wait, also for a leader. A change that has started continues. By default, the command waits until there
	has been no progress for 60s.

Before a running member is removed, the others read and repair their copies of its data. If every member keeps all
data, that is a scrub at full speed, which *--force* omits. A removal is refused before anything moves if the others
cannot hold the copies, or if fewer storage members than *copies --min* would remain. An interrupted removal loses no
copy, and the cluster may cancel it, as when a repair needs that member.

## scrub

Makes every member verify its data on disk now and repair damage from the other members. Interrupting the command
stops no pass. The exit code is 1 if damage remains or a member refuses, and otherwise 3 if a member does not answer.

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

## transfer

*transfer* [*--timeout* _TIME_] [*--json*] [_ID_]
	Transfer leadership to member _ID_, or to the most up-to-date voter.

## recover

Turns the most complete surviving data directory into a new cluster with one voter. Use it only when a majority is
permanently lost, because it can lose acknowledged writes. LAST-DISK.md has the procedure.

*--from-survivor* _DIR_
	The data directory of a stopped member. Repeat the option for each survivor.

*--survivor* _ID_
	A survivor on another machine. It stays a member, and the cluster waits for its data.

*--newest*
	Keep all entries of a member that was catching up, although files whose new data it never
	received are then unreadable. The default is its last complete state, unless *--survivor* is given.

*--rejoin* _CLUSTER_
	Make the directory a member of the cluster that was recovered from another survivor.

*--copy-to* _DIR_
	Give the stopped member in _DIR_ the file data that it lacks. The other members fetch it from there.

*--address* _ADDR_
	The address of the node. On a machine made by *init* or *join*, the default is the
	machine's address.

*--yes*
	Make the change. Without it, the command only reports what each directory holds.

Members and disks can turn up after the recovery:

- For a lost member, use *--rejoin*. If it has newer writes than the recovered cluster, use *--copy-to* instead.
- For a survivor's data disk, mount it at its old path, or give its new path to *disk add*.
- A data disk that was meanwhile used with another copy of the data directory shows as *failed*. The node copies the
  valid data from it. *disk add* accepts it again, and deletes its newer writes.

## quota

Limits users and groups; see VOLUMES.md.

*quota* [_PATH_] [*--json*]
	Show the caller's use and limits, those of the caller's groups that have any, and the volume of _PATH_. This asks
	the mount, and needs no identity.

*quota set* _USER_|*--group* _GROUP_|*--default* [*--size* _SIZE_] [*--files* _N_] [*--retained* _SIZE_]
	Change the given limits, which needs the role admin. 0 means no limit. Users other than root take the limits
	that they lack from the default. *--retained* limits the old data and metadata in snapshots. _USER_ and _GROUP_
	are names or numbers. A name takes precedence, unless the number has a plus sign, as in *+1000*.

*quota unset* _USER_|*--group* _GROUP_|*--default*
	Remove the limits that *set* has stored.

*quota list* [*--json*]
	Show all volumes, users and groups. The JSON object has *enabled*, which is false before the first *set*; *complete*,
	which is false during a count; and *accounts*. Each account has *kind*, *name*, *id*, *bytes*, *files*, *unlinked\_bytes*,
	*retained\_bytes*, *max\_bytes*, *max\_files*, *max\_retained\_bytes*, *writes\_refused* for that last limit, and
	*own\_limits* or, for a volume, *user\_quotas*.

## volume

See VOLUMES.md. All subcommands but *list* and *export* need the role admin. *--absolute* is as for *du*.

*volume create*|*set* _PATH_ [*--size* _SIZE_] [*--files* _N_] [*--retained* _SIZE_] [*--no-user-quotas*|*--user-quotas*]
	Make a new or empty directory a volume, or change its limits. 0 means no limit. With *--no-snapshots*, *create*
	keeps the contents out of snapshots. *--retained* is as for *quota*, which shows it. With *--no-user-quotas*,
	the volume's files are charged to no user or group. *--no-scheduled-snapshots* keeps the contents out of the cluster's
	future scheduled snapshots only, and *--scheduled-snapshots* ends that.

*volume create*|*set* _PATH_ *--exclusive*, *volume set* _PATH_ *--shared*
	Choose whether the containers of only one host can use the volume at a time. *set* fails while it has a live holder.

*volume create* _PATH_ *--parity*
	Let *parity on --volumes* code the volume's files; see COPIES.md. *set* cannot change this option.

*volume list* [_PATH_] [*--json*]
	Show the use and the limits of the volumes at or below _PATH_, and who holds each. JSON has *parity*, *exclusive*,
	*unfinished*, *holder* and *holder\_silent*.

*volume release* _PATH_ [*--force*]
	Take the volume from a silent holder. *--force* also accepts the files of an unfinished rollback or restore.

*volume delete* _PATH_
	Remove an empty volume that has no snapshots of its own.

*volume rollback* _PATH_ _NAME_ [*--dry-run*] [*--force*] [*--no-undo*] [*--no-verify*]
	Return a volume to a snapshot, as *undelete --replace --from* _NAME_ does. See SNAPSHOTS.md.

*volume clone* _PATH_ _TARGET_ [*--from* _NAME_] [*--size* _SIZE_] [*--files* _N_]
	Make a volume that shares the data of another, as it is now or in a snapshot. Other limits must hold that data.
	The name of _TARGET_ can have 237 bytes. The command exits with 4 if the source does not exist, and with 5 if
	_TARGET_ does. It refuses a clone that more users could read than its source.

*volume clone --discard* _TARGET_
	Remove an interrupted clone, and the snapshot that it has taken of its source.

*volume export*
	Print all volumes with their limits, options, schedules and claims, and the quotas of users and groups, as JSON. See S3.md.

*volume import* [*--no-limits*]
	Read that from stdin, create the missing volumes, and apply the settings. *--no-limits* omits the claims and schedules, and removes
	the limits of those volumes and quotas, so that the files can be restored first. The command can be repeated.

## volume-plugin

*volume-plugin* _DIR_ [*--socket* _PATH_] [*--state* _DIR_] [*--timeout* _TIME_]
	Serve the volume plugin protocol of Docker, Swarm and Podman, by default at /run/docker/plugins/quorumfs.sock.
	Each volume is a directory in _DIR_, which is inside a mount. Exclusive volumes are mounted below *--state*, by
	default /var/lib/quorumfs-volume-plugin, so do not delete that directory while containers run.

## pod

The Helm chart runs these commands in its pods; see CONTAINERS.md.

*pod setup* *--namespace* _NAME_ [*--members* _LIST_]
	Unless a Node has the label quorumfs/member, create the Secret quorumfs-ca and label the first members. A new CA
	replaces the identities of all volumes.

*pod prepare* *--namespace* _NAME_ *--node* _NAME_ *--state* _DIR_
	Write the identities and settings of this Node's member. A missing Secret is restored from _DIR_.

*pod ready*
	Exit with 0 if that member votes and has its data.

*pod control* *--namespace* _NAME_ [*--copies* _N_] [*--compression* on|off] [*--keep-deleted* _TIME_] [*--hourly* _N_] [*--daily* _N_] [*--weekly* _N_]
	While that member leads, serve claims and VolumeSnapshots, delete the pods of lost Nodes, and upgrade the members.

*pod agent* *--node* _NAME_ *--state* _DIR_ [*--kubelet* _DIR_] [*--cache* _SIZE_]
	Serve CSI's node service. It needs libnghttp2 and protobuf-c.

*pod purge* _VOLUME_|all
	Delete the files of a deleted claim now, or those of all deleted claims. Snapshots keep their data.

*pod purge* /_DIR_
	Empty that directory after a restore into it has failed. It refuses to touch any other volume.

## provisioner

*provisioner* _DIR_ [*--kubeconfig* _FILE_] [*--interval* _TIME_] [*--keep-deleted* _TIME_] [*--once*] [*--timeout* _TIME_]
	Give each Kubernetes claim of the class *quorumfs* a volume in _DIR_, which is inside a mount, and create that
	class if it is missing. With *--once* it exits when no further step is possible, with code 1 if a problem
	remains.

	It runs *kubectl* 1.24 or later, or *k3s kubectl*. Without *--kubeconfig* it uses the usual files or the service
	account of its pod.

	It changes only volumes with the extended attribute *trusted.quorumfs.claim*, and never lowers a quota. Claims
	with a *selector*, a *dataSource*, a *volumeAttributesClassName* or the mode *Block* are refused, and those of a
	volume populator are left alone.

	With *--keep-deleted*, the files of a volume in _DIR/.removed_ are deleted _TIME_ after the move or the last
	change of its top directory, unless a PersistentVolume refers to it.

## snapshot

*snapshot create* [_NAME_]
	Take a snapshot of the whole tree and print its name.

*snapshot* _VERB_ *--volume* _PATH_ ...
	Use the snapshots and the schedule of one volume, which keep nothing else. *delete --all* deletes all of them.
	Wherever a command is given a path in the volume, their names hide those of the cluster's snapshots.
	A former source keeps the snapshots of a volume that the new one has deleted, under the _PATH_ that *list* shows.

*snapshot list* [*--json*]
	Show the snapshots, the space that they retain, and the schedules.

*snapshot delete* _NAME_...
	Delete snapshots. This needs the role admin. One that a standby needs is only hidden until its next transfer, or
	until the disks are full. *--dry-run* prints the name, .standby-_ID_, under which you can then delete it at once.

*snapshot delete* *--dry-run* [*--json*] _NAME_...
	Delete nothing, and print how much file data deleting all of these snapshots would free, counting one copy. The
	JSON fields are *freed\_bytes*, and *after\_backups\_bytes* for data that a running backup keeps until it ends.

*snapshot schedule* [*--hourly* _N_] [*--daily* _N_] [*--weekly* _N_] [*--every* _TIME_ *--keep* _N_] [*--off*]
	Replace the schedule, which keeps the newest _N_ snapshots of each kind. This needs the role admin. Without
	options, show the schedule. While the cluster has a standby, the period of *--every* stays unless you give that
	option or *--off*.

*snapshot schedule --when-full* delete|keep
	By default, a write that finds the disks full deletes scheduled snapshots. With keep, it fails instead. A standby
	always keeps its snapshots.

*snapshot diff* _OLDER_ [_NEWER_] [*--path* _PATH_] [*--renames*] [*--json*]
	List the paths that were added (A), changed (M) or removed (D). _NEWER_ defaults to the current tree.
	With *--renames*, a removal and an addition of the same inode are one line (R), which also covers what has moved
	with a directory. In JSON, such a change is renamed, and has the field from.

The time of *snapshot diff*, of an increment, and of *undelete* in place with an identity depends on the changes that
the snapshots retain, not on the size of the tree. *snapshot diff* reports a directory as changed only for its owner,
permissions or attributes, and warns of omitted volumes.

## undelete

*undelete* [*--from* _NAME_] [*--to* _PATH_] [*--files-only*] [*--no-verify*] [*--timeout* _TIME_] _PATH_...
	Restore each file or tree from the newest snapshot that has it, or from _NAME_. The command never overwrites: a
	directory that still exists gets only the entries that it lacks. A file is restored whole or not at all, and
	repeating the command completes an interrupted one. It exits with 1 if there was nothing to restore.

	If a scheduled snapshot omits the files of a volume, the command restores the rest and exits with 7,
	also with *--replace*. Through a mount, a volume made with *--no-snapshots* counts too.

	The command restores nothing into a directory whose owner is now neither its owner in the snapshot nor the
	caller, and then exits with 1; use *--to*. It also leaves out an entry that would become visible to more users
	than in the snapshot, and *--to* refuses to reopen one that has been closed since.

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
- A volume becomes a plain directory. The restored files belong to the user, and lack inode flags and privileged attributes. Another user's file
  loses its set-ID bits, and a group that cannot be kept loses its extra rights.
- The schedule can delete the snapshot while the command runs.
- If a directory above _PATH_ has since moved to another parent, give the former path and *--to*.
- A renamed hard link is found only below the directory that held all of the file's names.

These rules apply to *--replace*:

- Each attempt first takes a snapshot, but the printed undo command always leads to the state before the first one.
- The command changes nothing if a version that it would restore has lost data, unless *--no-verify* is given, or if
  it would have to remove a volume or change an immutable or append-only file.
- It stops at a file that has been written or locked since it took its snapshot. Repeat it to save the new contents
  and continue. This check and the replacement are atomic.
- A volume made with *--no-snapshots*, or one that the snapshot omits, stays as it is, and a path inside it is refused.
- A hard link outside the tree keeps the present contents of a changed file.

A confined identity can use *--replace* only with *--dry-run*.

## backup

*backup* [_OPTIONS_] _FILE_
	Write one moment of the tree to a pax tar archive. A _FILE_ that ends in .zst is compressed, and - means
	standard output.

*--path* _DIR_
	Archive only the contents of this directory of the cluster. A _DIR_ in _.snapshots/NAME_ selects that snapshot.

*--snapshot* _NAME_ [*--since* _OLDER_]
	Archive a named snapshot. With *--since*, write only what changed after the snapshot _OLDER_.

*--from-survivor* _DIR_
	Read the data directory of a stopped node instead of a cluster; see LAST-DISK.md. Repeat the option for each
	survivor. It cannot be combined with *--since*.

*--store* _DIR_
	With *--from-survivor*, a data disk that is not at its recorded path, or whose own data directory is lost. Repeat
	the option for each disk.

*--newest*
	With *--from-survivor*, as for *recover*.

*--verify*
	Check the backup in _FILE_, without a cluster. Here - means standard input.

*--skip-damaged*
	Leave out the files that have lost data, list them on stderr, and exit with 7 if there are any. All data is read
	twice. With *--snapshot*, the ctime of those files is updated, so that the next increment tries them again. If
	the command warns that it cannot do so, make a full backup when the data returns.

	*backup --verify* and *restore* also exit with 7 for such an archive. If an increment lacks a file, *restore*
	keeps the version from the earlier archives, under the file's newer name.

*--stall-timeout* _TIME_
	Fail if the output accepts nothing for this long. The default is 10m, and 0 means no limit.

*--timeout* _TIME_
	Fail if no data moves to or from the cluster for this long. The default is 30s, and 0 means no limit.

*-q*, *--quiet*
	Print only errors and warnings.

A backup continues through a leader change, unless the new leader has loaded a newer checkpoint, as after a restart.
The nodes release the space of a killed backup after 60 s.

*backup* replaces a file that is not an archive only if that is confirmed on a terminal.

A killed backup may leave a file .quorumfs-\*.partial, which you can delete.

## restore

*restore* [_OPTIONS_] _FILE_ [_INCREMENT_...]
	Load a backup or another tar archive into an empty cluster or directory. The command needs no mount
	and never overwrites a file. A _FILE_ of - means standard input. *--timeout*, *-q* and *--quiet* work as
	for *backup*.

*--to* _DIR_
	Restore into this directory of the cluster, which must be empty or absent.

*--files-only*
	Restore volumes as plain directories, and set no quotas.

*restore* refuses absolute paths, .. and paths through symlinks. If an archive names a file twice, the
later member replaces the earlier, as in tar.

Volumes get the limits, options and schedules that they had when the backup ran, even with *--snapshot*. That needs the
role *admin*. A target that is a volume keeps its settings, and gets those that it lacks. If a volume or a setting would
be lost, as inside another volume, the command changes nothing and fails. From a pipe, it stops at that volume.

Unlike *restore*, GNU tar ignores *chattr* flags, leaves spaces and non-ASCII bytes in attribute names escaped as
*%XX*, and can be up to 2 s off for times before 1970. Without *--acls*, a file with an ACL gets the permissions of
its owning group in place of the mask.

## standby

See STANDBY.md. Each of these commands can be repeated after an interruption. A standby keeps at most about 32 recent
copies.

*standby sync*
	Wait until the standby has the snapshot that is now the source's newest. On the source, wait for all standbys.
	The command takes no snapshot, and it fails if the transfer has stopped, withholds a file or stays silent.

*standby verify* [*--repair*]
	Compare the latest copy with its origin, and print the files that differ. With *--repair*, compare with the
	source's newest snapshot, fetch the differences and publish a new copy. Data that only the standby can read stays.

*standby set*
	Print or change this machine's *--via*, *--rate*, *--max-lag* and *--skip-damaged*.

*standby demote* [*--force*]
	Wait for the changes of write-back mounts, take the snapshot demoted-_DATE_, and refuse all further changes.
	Print a token for *standby push*, which is valid for a day. Without *--force*, it refuses if some files would not
	reach a standby.

*standby promote* [*--force*]
	Make a standby accept changes. Without *--force*, its source must be demoted and running, the last snapshot must
	have arrived, and no other standby may have taken over or be silent. A forced promotion continues with inode
	numbers above 2^32. On a demoted cluster, it undoes the demotion.

*standby release*
	Return the snapshots that a promotion has kept to their schedule, which deletes the outdated ones.

*standby follow* _TOKEN_ [*--force*]
	Make this cluster a standby of the one that made the token, or give a standby a new token. The cluster must be
	empty, or share its past with the other. It needs *--force* if a volume without snapshots has files; those are
	deleted if the new source lacks the volume.

*standby push* _TOKEN_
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
	Choose what happens to a file of which the source cannot read some range. By default, the standby's copy has
	the earlier version of that file, or lacks it, until the file is replaced or deleted. With *--skip-damaged*,
	the file arrives with a hole of up to 1 MiB for each such range, and the previous copy becomes a manual
	snapshot. A warning then stays until *standby verify --repair* finds no such hole.

*--timeout* _TIME_
	Give up after this time. By default a command gives up only if a cluster is out of reach for 30s.

## cert

*cert init --ca* _DIR_ [*--days* _N_]
	Create a certificate authority (CA), valid for 3650 days by default.

*cert issue --ca* _DIR_ *--name* _NAME_ *--role* _ROLE_ *--out* _FILE_ [*--volume* _PATH_] [*--days* _N_]
	Write an identity, valid for 730 days by default. The roles are node, admin, read-write and
	read-only. The last two can be confined to a volume.

*cert show* _FILE_
	Print the name, role, serial number and expiry of a certificate.

*cert renew* [*--if-due*] [_FILE_]
	Replace the key and certificate of an identity, with the help of a node that holds its CA. With *--if-due*, do so only
	after two thirds of the certificate's life.

*cert revoke* _FILE_ | *--serial* _HEX_
	Make all nodes reject a certificate and its renewals, and close their connections. This needs the
	role admin.

*cert revoke --machine* _ID_ | [*--ca* _DIR_] *--name* _NAME_
	Revoke a machine with all its identities and tokens. A name that several machines have had is refused. *--ca*
	adds all that this CA has issued to _NAME_, even those that have never connected.

*cert list* [*--machines*]
	Print the revoked certificates, or the machines and their ids.

One wrong clock cannot replace good certificates. A node reissues identities that have expired or are dated in the
future when it starts or its clock is corrected, and a revocation still applies to them.

Revoking a machine ends the identities that it got when it joined, and all that were issued to its name or written to
its *tls* directory as *node.pem*, *admin.pem* or *mount.pem*. A later identity is valid, so *cert issue* can admit
the name again.

## mount

See *mount.quorumfs*(8).

## du

*du* [_PATH_]
	Show the space and the inodes of a directory and its sub-directories, largest first. _PATH_ is in a mount, in the
	cluster or in a snapshot. The default is the root, or the directory of a sub-directory mount or confined
	identity. A file with several names counts once. Standard error explains each quota that is at least half used.

*--absolute*
	_PATH_ starts at the root of the cluster, whatever this machine has mounted.

*-d*, *--depth* _N_
	Show directories down to _N_ levels below _PATH_, at most 1000. The default is 1, or 0 with *--by*.

*--by* user
	Also show the space of each owner. The names are those of this machine.

The JSON object has these fields.

path, bytes, inodes
	The totals. Each entry of *directories* has the same fields and *depth*. Each of *users* has *user* and *uid*.

quotas
	Each of those quotas, however little is used, with *kind*, *name*, *id*, *limit\_bytes*, *limit\_inodes* and
	*limit\_retained\_bytes*. The tree accounts for *bytes*, *inodes*, *excess\_bytes*, *xattr\_bytes* and
	*further\_names*. The rest is in *elsewhere\_bytes*, *elsewhere\_inodes*, *deleted\_bytes*, *deleted\_inodes* and
	*retained\_bytes*.

deleted\_open\_bytes, deleted\_open, freeing\_bytes, used\_bytes
	Only for the root: deleted files that are still open, their *bytes* and *inodes* for each *mount*, deleted files
	that are being freed, and the sum that df(1) shows as used.

snapshot\_bytes, backup\_bytes, retained
	Only for the root: data that only snapshots or running backups keep, and the *bytes* that snapshots keep for each
	volume, user and group.

The leader runs at most 16 such scans at once.

## top

*top*
	Show what each mount and client asks of the cluster, busiest first.

*top* _MOUNTPOINT_
	Show the busiest processes and files of a mount. This needs no identity. Users other than root and the mount's
	owner see only their own requests, and no path that they could not list.

*--once*
	Print one report and exit. Otherwise a terminal is updated every second until you press q.

With *--json*, the command prints these fields once:

interval\_ms
	The time that the rates cover.

clients
	Each has *kind* (mount or client), *name*, *host*, *mountpoint*, *version*, *identity* and *connections*. The
	totals are *operations*, *read\_bytes*, *write\_bytes*, *recalls*, *waits* and *wait\_us*, and *per\_second* has
	their rates.

uncounted\_nodes, omitted\_clients
	The nodes that have not replied, and the largest number of clients that one node has left out.

processes, files, all\_users
	With a _MOUNTPOINT_: a process has *pid*, *uid* and *command*, and a file has *inode* and *path*, which can be
	null. Both have *per\_second*.

## stats

*stats* _MOUNTPOINT_
	Show a mount's operation rates and latencies, cache hit rate, leases, recalls and uncommitted
	bytes.

*--once*
	As for *top*.

The command also works during an outage. Its JSON fields count from the start of the mount process:

writeback, uptime\_ms, waiting\_requests, restarts, upgrades
	The mode, the age of the process, unanswered requests, and how often the process was replaced.

inotify, inotify\_events, inotify\_weakened, inotify\_missed, inotify\_gaps
	Whether change events are on, and how many were replayed, inexact or missed since mounting.

page\_cache\_reason
	Present if reads use the kernel's page cache.

waiting\_reason
	Why requests have been waiting for long, and the remedy; otherwise null.

cache\_hits, cache\_misses, cache\_hit\_rate, cache\_bytes, cache\_limit\_bytes
	The queries that reached the mount's cache, and its memory.

read\_local\_bytes, read\_follower\_bytes, read\_leader\_bytes
	File data from a node on this machine, from other followers and from a remote leader.

leases, exclusive\_leases, recalls
	Leases held now, and leases taken away.

local\_changes, synchronous\_changes, conflicts
	The changes that write-back completed locally, those that waited for their commit, and those that had to wait
	for another mount.

uncommitted\_bytes, losses
	What is not durable yet, and how often changes had to be rescued.

kept\_bytes
	The pages of mappings that the cluster has refused, and that the mount keeps in memory.

refused\_writes, last\_refused\_write\_us
	The requests that failed with ENOSPC or EDQUOT, and the time since the last one that may concern the caller, or
	null.

late\_changes, rescued\_changes, rescued\_files
	The results of interrupted write-back; see CACHING.md.

operations
	Per operation: count, per\_second, mean\_us, max\_us, total\_us.

The other fields serve to diagnose the mount itself.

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

## lock

*quorumfs lock* [_OPTIONS_] _FILE_ -- _COMMAND_ [_ARGUMENT_...]

Runs _COMMAND_ under an exclusive *flock*(2) lock on _FILE_, a regular file in a mount that is created if necessary.
The command and all its descendants are stopped if the lock is no longer confirmed. *QUORUMFS_FENCE* in its
environment is greater than that of every earlier holder. INT, QUIT and TERM are passed to all descendants, and HUP,
USR1 and USR2 to those in the command's process group. Ctrl-Z suspends the command, which keeps the lock.

As under *flock*(1), the command inherits the caller's descriptors, limits, ignored signals and terminal. SIGSTOP
keeps *quorumfs lock* from confirming its lock, and so ends the command.

The exit code is that of the command, 128 plus the signal that ended it, or 126 or 127 if it could not be run. It is 3 if
the lock was lost.

*--wait* _DURATION_
	Give up after this time, also during an outage. With 0, give up if the lock is held, or with code 3 if the
	cluster does not reply. The default is to wait forever.

*--once-per* _DURATION_
	Skip the command, and exit with 0, if it has recently succeeded on any machine. A run is recent if it was
	requested less than about _DURATION_ ago. The machines' clocks need not agree. The record is an attribute of
	_FILE_, so use one file for each job. The caller must be allowed to write it.

*--grace* _DURATION_
	End the processes that still run this long after the command. The default is 30s.

## locks

Lists the holders of file locks on all mounts, and the waiters in queue order. The pid is that on the holder's
machine. The kind *key* is a lock of *kv serve*, *mount* is an exclusive mount's lock on its volume, and *pid* marks a
pid file. The state is *unknown* if the mount that manages the file's locks did not report them in time.

The JSON object is *{"locks": [...]}*, with the table's columns in lower case, plus *session* and *inode*. *end* is
null for EOF, and *path* for an unlinked file. A key's lock has the *pid* 0 and the *name* of its session.

## verify

*quorumfs verify* [_OPTIONS_] _DIR_A_ [_DIR_B_...]

Checks that concurrent file operations are linearizable, and needs no privileges. The arguments are paths to one
shared directory on any filesystem, usually through different mounts. They must be on one machine. Before Linux 6.6,
mount with *-o strict*.

The command works in a scratch subdirectory. A violation prints a counterexample and exits with 1. Mappings, listings
and durability are not checked. You can kill nodes during a run, but a mount that gets fenced counts as a failure.

*-t*, *--time* _TIME_, *-p*, *--processes* _N_, *--only* _LIST_
	Set the duration, the processes for each directory, and the workloads; see *--help*.

*--atomic-reads*
	Also fail if a read sees part of a write that is still running.

*--timeout* _TIME_
	Exit with 3 if the filesystem hangs for this long. The default is 2m.

The JSON object has *passed* and a list of *workloads*, each with *name*, *result*, *operations*,
*torn\_reads*, *reason* and *counterexample*.

## kv

See *quorumfs-kv*(1).

## mr

See *quorumfs-mr*(1), *quorumfs-mr-tables*(1) and *quorumfs-mr-each*(1).

## sim

*sim* [*--seed* _N_] [*--runs* _K_] [*--faults* _LIST_] [*--mounts*] [*--figures*] [*--trace*[=_LEVEL_]]
	Run clusters in a deterministic simulator with injected faults. See *--help*.

*sim --lab raft*|*kv*|*all*|*more* [*--test* _TITLE_]
	Run fixed scenarios instead of random ones.

*sim --list*
	List the scenarios and the kinds of faults.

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
	*undelete* found no snapshot with the path, or *cert renew* found no node
	that holds the CA.

*5*
	*lock --wait* did not get the lock in time.

*7*
	An archive lacks damaged files, an archive or *undelete* lacks a volume that its scheduled snapshot omits, or
	*backup --from-survivor* found damage.

# SEE ALSO

*quorumfs-kv*(1), *quorumfs-mr*(1), *quorumfs-node.conf*(5), *quorumfs-internals*(7), *mount.quorumfs*(8)

The Debian package installs the full manual, with examples, in /usr/share/doc/quorumfs.
