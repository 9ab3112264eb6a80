quorumfs-json(7)

# NAME

quorumfs-json - the fields that quorumfs prints with --json

# DESCRIPTION

With *--json*, most commands print one JSON object. *service list* prints an array. *snapshot diff*, *kv watch* and the
commands that run a job print one object on each line.
In the output of *du*, *locks* and *mr*, a name that is not UTF-8 is in a field with the suffix *\_base64*.

Smaller objects are described on the page of their command.

# OBJECTS

## status

The field *slow* lists links and disks that are slow, but do not make the cluster degraded. Each member has *links*,
with the *peer*, *state*, *bytes\_per\_second* and *backlog\_seconds* of each.

Each member has the values of its scrub metrics in *scrub\_\** fields, and also *missing\_bytes*, *refill\_seconds* and
*behind\_seconds*. Its field *file\_data* is *complete*, *checking*, *refilling* or *incomplete*. The last means that
it lacks data which no other member has either.

These fields of a member describe a shortage:

shortage
	What is short: none, bytes, inodes or memory.

shortage\_level
	How short its disks are. With none or low, everything works. With full, the member takes no new data. With
	exhausted, its log cannot grow. With blocked, it stores nothing.

shortage\_cause
	Who uses the space: cluster, residents, others or unknown. The value residents means that other programs use
	as much as usual, and others that they use more than usual.

shortage\_disk
	0 for the data directory, or the number of a data disk. It is absent if the shortage concerns all disks.

## copies

With *--dry-run --json*, *copies*, *parity* and *member* print the objects *before* and *after*, each with
*size\_bytes*, *available\_bytes*, *copies*, *voters*, *survives*, *data\_columns*, *parity\_columns*,
*stored\_bytes* (on all disks), *limit\_bytes* (the most old data that fits) and *unbacked\_bytes* (reserved by
*fallocate*(2), but without space).

Otherwise the JSON object has the following fields. *status --json* has it in the field *copies*.

*setting*, *copies*, *min*, *repair\_after\_seconds*
	The settings; *copies* is the number that is now in effect

*survives*, *size\_bytes*, *available\_bytes*
	*survives* is how many more members can lose their disks. *size\_bytes* is the capacity for file data.
	*available\_bytes* is what a write can take without waiting for space to be freed.

*bytes\_by\_copies*, *volume\_columns\_by\_copies*
	The first is an array with the bytes of file data that have 0, 1, 2 and more reachable copies. Data with one parity
	column counts as two copies, and with two as three. The second array has the part of those bytes that is coded
	because of *parity on --volumes*.

*short\_bytes*, *moving\_bytes*, *move\_bytes\_per\_second*, *obstacle*
	Data that lacks a copy or column, data that has yet to be copied, and the recent speed. *obstacle* says why the
	copying cannot finish, or is null.

*members*
	For each: *id*, *witness*, *reachable*, *state* (*in*, *out* or *draining*), *held\_bytes*
	(including new data that has not been placed), *last\_copy\_bytes*, and in *obstacle* why its data
	cannot move

## parity

The JSON object, which *copies* includes as *parity*, has *enabled*, *scope*, *after\_seconds*, *columns* (null for
*auto*), *data\_columns*, *parity\_columns*, *volume\_bytes* (of volumes with *--parity*),
*coded\_bytes*, *pending\_bytes*, *saved\_bytes* and *obstacle*.

## compression

The JSON object has the fields *enabled*, *bytes* and *stored\_bytes*.

The object of *compression rewrite* has *enabled*, *examined\_bytes*, *rewritten\_bytes*, *stored\_before\_bytes* and
*stored\_after\_bytes*. *needed\_bytes* is the extra space that the rewrite takes, and *available\_bytes* is what it
may take. *shared\_bytes*, *changed\_bytes* and *unreadable\_bytes* count skipped data. If the rewrite stops,
*obstacle* is space, snapshots, memory, backup, member or standby.

## du

The JSON object has these fields.

path, bytes, inodes
	The totals. Each entry of *directories* has the same fields and *depth*. Each of *users* has *user* and *uid*.

quotas
	Each quota that applies to the directory, however little of it is used, with *kind*, *name*, *id*, *limit\_bytes*,
	*limit\_inodes* and *limit\_retained\_bytes*. What the directory's own tree uses of the quota is in *bytes*,
	*inodes*, *excess\_bytes* (partly overwritten compressed blocks), *xattr\_bytes* and *further\_names* (hard links).
	The rest is in *elsewhere\_bytes*, *elsewhere\_inodes*, *deleted\_bytes*, *deleted\_inodes* and *retained\_bytes*.

deleted\_open\_bytes, deleted\_open, freeing\_bytes, used\_bytes
	Only the root has these. The first two count deleted files that are still open, in total and as *bytes* and
	*inodes* for each *mount*. The others count deleted files that are being freed, and all that df(1) shows as used.

snapshot\_bytes, backup\_bytes, retained
	Only for the root: data that only snapshots or running backups keep, and the *bytes* that snapshots keep for each
	volume, user and group.

## top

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

The fields count from the start of the mount process:

writeback, writeback\_volumes, uptime\_ms, waiting\_requests, restarts, upgrades
	Whether write-back is on, the write-back volumes that the mount has used, the age of the process, unanswered
	requests, and how often the process was replaced.

inotify, inotify\_events, inotify\_weakened, inotify\_missed, inotify\_gaps
	Whether change events are on, how many were reported, reported inexactly or missed, and the number of gaps. These
	count from the time of mounting.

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
	The number of requests that have failed with ENOSPC or EDQUOT, and the time since the last such failure. That time
	considers only the requests of your user, of root, and of the calling process's descendants. It is null if none has
	failed.

late\_changes, rescued\_changes, rescued\_files
	The results of interrupted write-back; see CACHING.md.

operations
	Per operation: count, per\_second, mean\_us, max\_us, total\_us.

The other fields serve to diagnose the mount itself.

## service list

An array with the *name*, *volume*, *state*, *should\_run*, *host*, *holder*, *machines* and *description* of each
service. The description is an array of lines. The state
is *running*, *starting*, *stopping*, *stopped*, *down*, *standby* or *held*. The last means that the volume is held
by an exclusive mount that is not part of the service.

Each machine has *host*, *state* and *last\_reason*. Its state is *waiting*, *starting*, *running*, *stopping*,
*paused* if one of its units was stopped, *failed* if it has given up, *silent* if it may be frozen, *adding* if
*service add* has not finished there, *drained*, *unfit* or *absent*. The field *drained* is a boolean. *difference*
says why the machine is unfit, and *fault* why it does not answer. *failed\_unit* names a systemd unit that has
failed, and *outside\_file* a local file that does not move.

## locks

The JSON object is *{"locks": [...]}*, with the table's columns in lower case, plus *session* and *inode*. *end* is
null for EOF, and *path* for an unlinked file. A key's lock has the *pid* 0 and the *name* of its session. A running
program has the *pid* 0 too.

## verify

The JSON object has *passed* and a list of *workloads*, each with *name*, *result*, *operations*,
*torn\_reads*, *reason* and *counterexample*.

## quota list

The JSON object has *enabled*, *complete* and *accounts*. *enabled* is false before the first *quota set*, and
*complete* is false while the cluster is still counting the existing files.

An account is a user, a group or a volume. Each has *kind*, *name*, *id*, *bytes*, *files*, *unlinked\_bytes*,
*retained\_bytes*, *max\_bytes*, *max\_files* and *max\_retained\_bytes*. *writes\_refused* is true while its writes
fail because snapshots keep too much of its old data. For a user or group, *own\_limits* says whether it has limits
other than the defaults. For a volume, *user\_quotas* says whether the quotas of users and groups apply in it.

# SEE ALSO

*quorumfs*(1)
