quorumfs-internals(7)

# NAME

quorumfs-internals - storage rules and resource limits of quorumfs

# DESCRIPTION

This page has the rules and limits that users rarely meet.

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

If another program or a quota of the filesystem has filled a member's disk, the member counts as faulty. Other
programs are blamed if their files exceed their usual size by about 3 % of the member's disks.

Any other full member limits the space of the cluster. Each segment needs an inode, so space for which
a filesystem has no inodes counts as taken.

Deleted data shares log segments with live data, which *compaction* has to copy first. A node compacts segments that
are less than half live, so a disk holds up to about twice the live data. On a nearly full disk, it compacts those
that are up to 93 % live, and on a full one any that has had deletions. Writes that need the space wait for it.

A copy-on-write filesystem needs free space even to overwrite a file. On btrfs, ZFS and bcachefs, a node therefore
keeps up to 32 MiB in .reserve-\* files, which it deletes as writes fail. Only btrfs is tested. There, the node's
files also get the attribute C, so btrfs neither copies, compresses nor checksums them. If btrfs has no metadata
space, or another program keeps taking all free space, the node logs *waiting until space is freed*.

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

Ordinary puts cannot use the reserve while mounts hold 256 deleted files of the volume, or while the metadata cannot
grow at all. On disks that other programs have filled, a transaction that takes or checks a lock can store more than
256 bytes only while the log has spare space.

## Faulty disks

A bad sector costs data only if no other member has it. It then costs the 4 KiB page that contains it; for compressed
data, see COMPRESSION.md. A failed disk keeps serving everything else while its data moves away.

If a node's other data disks cannot take the data of a faulty one, it uses *--data*, but leaves half of that
filesystem free. Reads of data that only the faulty disk has wait, or fail with EIO if this node serves them,
and the member cannot be removed without *--force*.

An idle data disk gets no requests, so it can spin down. A disk that dies meanwhile is noticed at its next use
or scrub.

## Rebuilding a node

A rebuild needs a quorum without the empty node, with two exceptions. In a cluster of four, two other
voters are enough if one of them has remained the leader since before the loss. The same holds for the
other voter in a cluster of two, where an empty node cannot return in any other way.

If the new disk is too small, the node continues within minutes after you add space or delete files.

## Defragmentation

The leader rewrites ranges that consist of many small pieces, at up to 50 MiB/s and without changing the file. It
pauses during a backup and while space is short. It normally skips data that a snapshot has, because the snapshot
would retain a second copy, and older data while another program keeps a member's disk full, because that member
would lose its copy.
Files that share data each get their own copy, but only if *df* shows more space available than used.

The leader also fills holes that contain no aligned block of 4 KiB, as *rsync -S* leaves them, because each costs an
extent. The zeros count in *du* and in quotas, but never exceed a quota.

With parity, an overwritten, truncated or punched part of a write keeps its space until the leader has moved the rest.
Clones and snapshots still share the moved data, which has copies until it is coded again. If those would take more
space than the move frees, it waits until space is short, unless *parity on --after* is at most an hour. Less than a
sixteenth of a write is not reclaimed.

In *status --json*, the leader's *defrag\_pending* is 0 when it has finished.

# KEPT PAGES

"Mappings when space runs out" in SEMANTICS.md has the main rule. A mount also keeps a page whose write has timed out
on a soft mount, or has failed because the session expired. After a timeout, other clients see the older contents, and
their changes replace the kept bytes. If the leader no longer knows which bytes they wrote, the pages take twice the
memory, and a write that repeats a byte's old value is missed.

Other clients can list and rename a file with kept pages, and change its attributes. They see the block count of a
file without holes, because *tar --sparse* ignores errors in a file that has some. The pages of SQLite's -shm file
and of LMDB's lock file are dropped once no program uses them, so a closed database opens on another machine.

Beyond the limit on kept pages, stores that have already happened are still kept. A program can still load those
pages, and any page through a read-only descriptor.

*snapshot create*, *backup*, *standby sync*
	These copy the committed contents, and name the files in a warning. A later backup of that snapshot may not warn.

*undelete --replace*, *member ok-to-stop*
	Both first have all mounts write back their dirty pages. A rollback then discards kept pages, and its undo snapshot
	lacks them. *ok-to-stop* objects for the mount's machine, or for any member whose host name is unknown.

*down*, *leave*, *service suspend*, and a remount by *init* or *join*
	These check only this machine for kept pages.

*umount*
	It succeeds, because FUSE cannot refuse it. The process stays until it has written the pages.

Kept pages are lost in the following cases. The log then names the file, and its open descriptors fail with EIO.

- The mount process crashes or is terminated, as at shutdown.
- The mount's session expires, which lets other clients use the committed contents, and one of them changes the file.
- The mount loses its locks, because the pages could overwrite the work of the next lock holder.
- A write-back mount loses earlier changes of the same file.

# RESOURCE LIMITS

A node accepts 16,384 clients, and 1,024 connections that have not finished their handshake; a low
descriptor limit reduces both. It refuses more than 65,536 sessions and 16,384 watches (256 per
connection) with QE\_BUSY. A session stores up to 1,024 replies of 64 KiB, until its next change or for
a third of its timeout.

A cluster grants at most 16,384 delegations, and none for a file with more than 64 links. Without one,
each lock request costs a commit. A snapshot's size
omits at most 100,000 unlinked files.

The HTTP server accepts 128 connections, at most 32 from one address, and closes a connection that is
idle for 10 seconds.

Further work waits while a client has 8 MiB unsent or 1,024 unanswered changes, while a connection has 2,048 calls
or 16 MiB, or while 32 MiB of entries are not applied yet. A mount has at most 512 background FUSE requests.

A node buffers up to 256 MiB of calls, 128 MiB of partial frames, 256 MiB of replies being assembled, and 512 MiB of
unsent replies. It disconnects a client that reads nothing for 30 s, stalls within a frame for 10 s, or has 64 MiB
queued.

Besides file data, a disk holds 32 MiB of log before the checkpoint, 64 MiB (or up to eight times the checkpoint's
size) after it, two to ten spare segments, and the space of two or three checkpoints. While a follower installs a
checkpoint, a leader with free space also keeps the log that this follower needs. That adds at most four times
*--checkpoint* (at least 128 MiB) and 64 times the checkpoint's size.

# MEMORY

Besides the metadata, a node needs 32 bytes per stored range and 16 bytes per retained log entry. It also caches up to
32 MiB of log and 16 MiB of watch history.

A node watches the RAM of its machine or container, the limits of its control groups (such as
*MemoryMax=*), and *ulimit -d* and *-v*. It warns when less than a quarter of a limit is left, unless it
can still grow by both 128 MiB and a quarter. When only 8 MiB are left, it logs "out of memory" and
exits. It keeps running if it can swap, or if other programs use most of the memory.

The lowest of these limits determines the node's budget for metadata. The node leaves 256 MiB of the RAM
to the system, and members on one machine divide a limit that they share. A node that is short of memory first gives
up its cached log, and then ends the running backups.

A node refuses more kinds of request as its metadata grows. It never refuses to read or delete.

At 100 % of the budget
	Writes and new files fail with ENOSPC. Further locks on a file that already has 64 fail with
	ENOLCK.

At 112.5 % of the budget
	Punching a hole and renaming to a longer name fail too. If snapshots exist, so does every rename
	and every change of attributes. A mount that has locked more than 256 files gets no further locks.
	New clients wait while 1,024 sessions are open. These rules also apply on full disks, once the metadata has filled
	the files that are reserved for it.

File locks also have an allowance of their own, which is an eighth of the budget. The same two rules for
locks apply at 100 % and 112.5 % of that allowance.

# SEE ALSO

*quorumfs*(1), *mount.quorumfs*(8)
