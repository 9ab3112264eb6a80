quorumfs-internals(7)

# NAME

quorumfs-internals - storage rules and resource limits of quorumfs

# DESCRIPTION

This page describes how nodes use their disks, links and memory, and has the rules for cases that users rarely
meet.

# STORAGE

## Reserved space

Every write passes through the log of every member, including those that will not keep the data. Each member
reserves space for such data in transit. The reserve is 48 MiB plus up to 4 % of the smallest disk, and about
2 GiB at most. No reserve is needed if every storage member keeps everything, and one of these holds:

- The cluster has no witness.
- It has three or more storage members, and the setting is *auto*.

The leader refuses changes that would use the space that *fallocate*(2) has reserved for anything but
writes to allocated ranges. For the log's overhead it holds back a further twelfth of all reservations
and three log segments (48 MiB by default).

## Full disks

A node allocates the files for its next log segments and checkpoints in advance, and reuses them while its
disk is full. "What works during a shortage" in TROUBLESHOOTING.md lists the effects. Once the metadata has
filled those files, the rules for 112.5 % of the memory budget also apply.

A voter that is full while the others still accept writes stores the changes without their file data, so it
can stand in for a voter that fails. That ends if it outgrows those files, as when the metadata keeps growing.
*status* then says that it cannot store new entries.

When a member's disk is full, the cluster decides whether its own data or another program is the cause. In four
cases it blames another program. The member then counts as faulty, and writes continue without it:

- The filesystem of *--data* is full while the member's data disks have space.
- Other programs' files exceed their usual size by more than 3 % of the member's disks plus 64 MiB. If they
  stay, their usual size rises by 3 % of the disks each day. It rises beyond 6 % only while a fifth of the disks
  is free.
- Other files use most of a full disk, and have taken over half of the space that the member reserves
  for data in transit.
- A disk refuses writes although it reports free space, as under a quota of its filesystem.

Any other full member limits the space of the cluster. Each segment needs an inode, so space for which
a filesystem has no inodes counts as taken.

If the members are too small for a repair, it stops early enough to leave a sixteenth of their space for writes.
If a member fetches nothing for 20 seconds, its share goes to other members.

Deleted data shares log segments with live data, which compaction has to copy first. While less than a
third of a disk is free, a node compacts segments that are up to 75 % live, and on a nearly full disk up
to 93 %. *df* shows the space as it returns, and writes that need it wait for compaction.

A copy-on-write filesystem needs free space even to overwrite a file. On btrfs, ZFS and bcachefs, a node
therefore keeps up to 32 MiB in .reserve-\* files, which it deletes as writes fail and recreates later.
Only btrfs is tested. There, new segments, the files for checkpoints and *meta* also get the attribute C,
so btrfs neither copies, compresses nor checksums them.

These precautions fail if the data directory is in a filesystem snapshot, if btrfs has no metadata
space, or if another program keeps taking all free space. The node then logs *waiting until space is
freed* and retries. If a majority is in that state, changes, elections, new mounts and reads that need a
new inode lease block. The current leader still serves key/value reads.

## The reserve for keys

While disks, memory or a quota refuse files, each volume still takes small keys over HTTP. Such a key has a value of
at most 4 KiB and, if it is new, at most eight components. The reserve counts each key that has been put since the
shortage began. A deletion over HTTP takes one off, unless it frees nothing because of a snapshot. The first put that
finds ordinary space empties the reserve.

[[ *Request*
:[ *Fills the reserve up to*
|  Any put
:  256 keys
|  A transaction that takes a lock, or checks one that is at most a minute old
:  512 keys
|  Locking a new key
:  1,664 keys

Locking or releasing an existing key takes nothing from the reserve. A new session or lock needs ordinary space once
the volume has 1,024 of either.

Requests of the first row also fail while mounts hold 256 deleted files of the volume, and while the metadata cannot
grow at all. If other programs have filled the disks, values above 256 bytes share the spare segments of the log.
The first row then stores no such values. The second stores them while they leave two and a half segments unused.
File data that was in flight when the disks filled can have taken that space.

## Faulty disks

A bad sector costs only the 4 KiB block that contains it, and only if no other member has that data. A
failed disk keeps serving everything else while its data moves away. If a disk completes no read for
three seconds, the node reads from the other members.

If a node's other data disks cannot take the data of a faulty one, it uses *--data*, but leaves half of that
filesystem free. Reads of data that only the faulty disk has wait, or fail with EIO if this node serves them,
and the member cannot be removed without *--force*.

An idle data disk gets no requests, so it can spin down. A disk that dies meanwhile is noticed at its next use
or scrub.

A node lists the lost ranges that it has found in its log and in *status*. It retries them once a
minute, and drops those that are readable again or were overwritten.

## Rebuilding a node

An empty node first receives the metadata, and then fetches the file data from all members, more slowly while
clients are active. After a restart or a leader change it fetches only the rest. A node that was down for long
does the same, but votes meanwhile.

A rebuild needs a quorum without the empty node, with two exceptions. In a cluster of four, two other
voters are enough if one of them has remained the leader since before the loss. The same holds for the
other voter in a cluster of two, where an empty node cannot return in any other way.

If the new disk is too small, the node continues within minutes after you add space or delete files.

A lagging voter keeps voting while it waits for data that only an absent member may have. If it is still
installing its checkpoint and the cluster cannot commit without it, it stops waiting after about 10
seconds.

## Defragmentation

The leader rewrites ranges of up to 512 KiB that have at least 8 pieces of less than 32 KiB on average.
Contents, *SEEK\_HOLE*, times, versions, watches and caches are not affected. This happens 5 to 10 s after the
last write of more than 32 bytes, at up to 50 MiB/s, and for about a tenth of the time while clients are
active. A new leader checks every file.

While another program keeps a member's disk full, older data is not rewritten, because that member would lose its copy.
A member that is off counts as full if it was so before, or if the leader has not heard from it since the leader started.

Rewriting pauses during a backup, and while less than 8 log segments (128 MiB) are free. It skips data
that a snapshot has, because the snapshot would retain a second copy. Files that share data through
*copy\_file\_range* each get their own copy, but only if *df* shows more space available than used.

Programs such as *rsync -S* leave tiny holes, each of which splits an extent. The leader therefore fills a hole
or reservation with zeros if it contains no aligned block of 4 KiB. The zeros then count in *du* and in quotas,
as on a local filesystem, but they never exceed a quota. If the zeros are more than 1/64 of a range, the leader
fills it only while a third of the disks and of each quota is free.

With a snapshot schedule, ranges with such holes are rewritten even if snapshots have them, and their memory returns when those
snapshots expire. This needs a third of the disks and a quarter of the memory budget to be free, and it skips files that are
subject to a *--retained* limit.

In *status --json*, the leader's *defrag\_pending* is 0 when it has finished.

# HARD LINKS

A quota charges a file's first name to the file's owner, and each further name to the owner of its directory.
The cluster does not know which name was the first in three cases: after that name has been deleted, for files
that are older than the first count of quotas, and on a standby. It then treats a name in a directory of the
file's owner as the first, or else one in the oldest directory.

*undelete* restores a hard link as a link only if it finds another name of the file. It searches up to two
million entries around the path. An ordinary user's *undelete* also reads both versions to compare them. It
finds a name that has been renamed only below the directory that held all of the file's names.

# KEPT PAGES

A mount keeps the pages of a mapping that the cluster has refused, and sends them again later. It marks their file in
the cluster, which then refuses other clients the file's data. The mark ends with the mount's session.
A mount that returns later sets it again if the file still has the same version, and otherwise logs the pages as lost.

A file has no mark below format level 0.9.0, on a mount of 0.8.0, or if the write has only timed out. The pages must
not undo a later write of another client, so the mount then asks the leader every second which bytes have been replaced.

The leader may not know, for example below format level 0.8.0, after it has loaded a checkpoint, or after 16,384
further changes. The mount then compares the file with a copy of the bytes that lay under the kept pages. A byte
that differs replaces the kept one. If another client has written the value that a byte already had, the
comparison misses that write, and the kept byte wins. The copy doubles the memory that kept pages use.

# LINKS

Each member sends the state of its links to the others once a second, with a full-sized packet.

A rate is measured by a probe of about a tenth of a second. Members probe when a link carries much data
for the first time or is busy at a new throughput, and otherwise every two minutes under load. An idle
cluster probes only the links that it has found slow.

A link counts as slow after four slow probes. A probe does not count while other traffic fills the network
interface at either end, and its time omits what the kernel attributes to a busy process. On a bridge, the
interface is the port towards the peer, so the traffic of guests counts too. All rates above 150 MiB/s count as
equal, so a link that delivers 50 MiB/s is never called slow.

After a retransmission, a member sends about 30 small packets per second and counts those that TCP has
to repeat.

# RESOURCE LIMITS

A node accepts 16,384 clients, and 1,024 connections that have not finished their handshake; a low
descriptor limit reduces both. It refuses more than 65,536 sessions and 16,384 watches (256 per
connection) with QE\_BUSY. A session stores up to 1,024 replies of 64 KiB, until its next change or for
a third of its timeout.

The HTTP server accepts 128 connections, at most 32 from one address, and closes a connection that is
idle for 10 seconds.

At the following limits, further work waits unless the entry says otherwise:

Send queue of a connection
	64 MiB; then Raft messages are dropped and resent, and a client is disconnected

A client's queue
	8 MiB unsent, 1,024 unanswered changes

Calls on one connection
	2,048 or 16 MiB; 128 while queries wait

Calls on all connections
	256 MiB, of which 128 MiB are changes

Unsent output of one connection
	4 MiB of replies, 64 KiB of events; the connection closes after 30 s without progress

Unsent replies on all connections
	256 MiB, or 512 MiB for clients that have read 16 MiB; replies of up to 64 KiB are exempt

Replies being assembled
	16 MiB per connection, 256 MiB in total and 16 MiB more for small queries

Partly received client frames
	64 KiB each, plus 128 MiB shared; a frame that then stalls for 10 s closes its connection

Entries proposed but not applied
	32 MiB or 1,024

Unacknowledged entries per follower
	8 MiB or 128 APPENDs of up to 1 MiB, and less on a slow link

Relayed data
	8 MiB in transit; a follower holds 32 MiB for 10 s, and gets the rest directly

Messages waiting for a disk read
	64 per peer; further ones are dropped and resent

ReadIndex rounds
	32

Checkpoint data
	4 MiB unwritten; 4 blocks, 64 ranges or 4 MiB in a transfer

A mount's background FUSE requests
	512

A log entry takes about 1 MiB or 1,024 changes, or 16 transactions or renames, and a log batch takes
4 MiB. A node caches 32 MiB of log and 256 open files. A mount remembers at least 16,384 directory
offsets of listed names, and as many of paused listings.

One loop iteration applies at most 8 MiB or 20 ms of entries and builds at most 2 MiB of large replies.
It looks up 512 pieces per reply (up to 32,768 if the file is being replaced), 65,536 extents per hole
search, and 8192 events per watch (65,536 in total). The remaining work continues in the next iteration.

Segments that are less than half live are compacted once they hold 64 MiB of dead data, so a disk holds
up to about twice the live data. It also holds 32 MiB of log before the checkpoint, 64 MiB (or up to
eight times the checkpoint's size) after it, two to ten spare segments, and the space of two or three
checkpoints.

# MEMORY

Memory grows with the contents: all metadata, 32 bytes per stored range, and 16 bytes per retained
log entry. A node's resident size can rise for a while under a constant load, as the watch history fills
to 16 MiB and freed heap is kept.

A node watches the RAM of its machine or container, the limits of its control groups (such as
*MemoryMax=*), and *ulimit -d* and *-v*. It warns when less than a quarter of a limit is left, unless it
can still grow by both 128 MiB and a quarter. When only 8 MiB are left, it logs "out of memory" and
exits. It keeps running if it can swap, or if other programs use most of the memory.

The lowest of these limits determines the node's budget for metadata. The node leaves 256 MiB of the RAM
to the system, and members on one machine divide a limit that they share. The budget shrinks if the node
itself needs unusually much for other purposes, but not because of other programs. The log's cache,
changes in flight and unsent replies are each limited to about a sixteenth. A node that is short of
memory first gives up that cache, and then ends the running backups.

A node refuses more kinds of request as its metadata grows. It never refuses to read or delete.

At 100 % of the budget
	Writes and new files fail with ENOSPC. Further locks on a file that already has 64 fail with
	ENOLCK.

At 112.5 % of the budget
	Punching a hole and renaming to a longer name fail too. If snapshots exist, so does every rename
	and every change of attributes. A mount that has locked more than 256 files gets no further locks.
	New clients wait while 1,024 sessions are open.

File locks also have an allowance of their own, which is an eighth of the budget. The same two rules for
locks apply at 100 % and 112.5 % of that allowance.

# SEE ALSO

*quorumfs*(1), *mount.quorumfs*(8)
