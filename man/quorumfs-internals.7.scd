quorumfs-internals(7)

# NAME

quorumfs-internals - storage rules and resource limits of quorumfs

# DESCRIPTION

This page has the rules and limits that users rarely meet.

# STORAGE

## Reserved space

Each member reserves 48 MiB plus up to 4 % of the smallest disk, and about 2 GiB at most, for data in transit and for
beginning parity. One or two members that keep everything need no reserve, unless a volume has *--parity*.
Three or more keep it if their disks have at
least 230 MiB. After an upgrade or the third join, they begin to keep it once twice that space is free.

A reservation by *fallocate*(2) holds back a further twelfth of its size for the log's overhead.

## Full disks

If the cluster's own data fills a member's disk, the cluster is full. If another program or a quota of the filesystem
fills it, the member counts as faulty instead, and the others continue without it. A filesystem that has no free inodes
counts as full.

Deleted data is freed with a delay, by *compaction*. Until a disk is nearly full, it can therefore hold about twice
the live data. Writes that need the space wait for compaction.

On btrfs, ZFS and bcachefs, a node keeps up to 32 MiB in .reserve-\* files, so that it can continue on a full disk.
Only btrfs is tested. There, the node's files get the attribute C, so btrfs neither copies, compresses nor checksums
them.

## The reserve for keys

Programs such as Patroni and Vault must be able to elect a leader while the cluster is full. Each volume therefore
has a reserve for small keys that are written over HTTP. It is used when disks, memory or a quota have run out. Such
a key has a value of at most 4 KiB. If it is new, its name has at most eight components.

The reserve takes 256 different keys during one shortage. Transactions that take or check a lock may use more. Deleting
a key over HTTP makes room for another, unless a snapshot has the deleted one. Locking or releasing an existing key takes
nothing from the reserve.

The reserve does not cover these requests:

- a new session if the volume has 1,024 sessions, or a new lock if it has 1,024 locks;
- an ordinary put while mounts keep 256 deleted files of the volume open;
- an ordinary put while the shortage is so severe that the nodes accept no further metadata.

## Faulty disks

A bad sector destroys one page of 4 KiB, unless another member has that data. A failed disk keeps serving
everything else while its data moves away.

If a node's other data disks cannot take the data of a faulty one, the node uses its data directory, but leaves half
of that filesystem free.

Some data may exist only on the faulty disk. A read of it fails with EIO if it goes to that node, and
waits if it goes to another. While there is such data, the member cannot be removed without *--force*.

An idle data disk gets no requests, so it can spin down. A disk that dies meanwhile is noticed at its next use
or scrub.

## Rebuilding a node

A rebuild needs a quorum without the empty node. With two or four voters, half of them are enough. That half must
include the leader, and the leader must not have changed since the data was lost.

If the new disk is too small, the node continues after you add space or delete files.

## Defragmentation

The leader rewrites ranges that consist of many small pieces, at up to 50 MiB/s and without changing the file. It
pauses during a backup and while space is short, and normally skips data that a snapshot has. If less than half of the
space is used, it also rewrites data that several files share, which then takes space for each of them.

The leader also fills tiny holes with zeros. A hole is tiny if it covers no whole, aligned block of 4 KiB. The zeros
count in *du* and in quotas, but never exceed a quota.

With parity, overwriting or removing a part of a file may free its space only when the cluster runs short.

In *status --json*, the leader's *defrag\_pending* is 0 when it has finished.

# KEPT PAGES

If the cluster refuses a page of a mapping for lack of space, the mount keeps it in memory. "Mappings when space runs
out" in SEMANTICS.md describes that.

A mount also keeps a page whose write has timed out on a soft mount, or has failed because the session expired. After a
timeout, other clients can still use the file. They see the older contents, and the bytes that they change replace the
kept ones. If they write the value that a byte already had, the kept byte may replace it.

Other clients can list and rename a file with kept pages, and change its attributes. A closed SQLite or LMDB database
still opens on another machine if only its -shm or lock file had kept pages.

*snapshot create*, *backup*, *standby sync*
	These copy the files without their kept pages, and name them in a warning. A later backup of such a snapshot lacks
	the pages too, but may not warn.

*undelete --replace*, *member ok-to-stop*
	A rollback discards kept pages, and its undo snapshot lacks them. *ok-to-stop* fails for a machine whose mount keeps
	pages.

*down*, *leave*, *service suspend*, and a remount by *init* or *join*
	These check only this machine for kept pages.

*umount*
	It succeeds, but the process stays until it has written the pages.

Kept pages are lost in the following cases. The log then names the file, and its open descriptors fail with EIO.

- The mount process crashes or is terminated, as at shutdown.
- The mount's session expires, which lets other clients use the committed contents, and one of them changes the file.
- The mount loses its locks, because the pages could overwrite the work of the next lock holder.
- A write-back mount loses earlier changes of the same file.

# RESOURCE LIMITS

A node accepts 16,384 clients, and 1,024 connections that have not finished their handshake; a low descriptor limit
reduces both. It refuses more than 65,536 sessions and 16,384 watches (256 per connection) with QE\_BUSY.

The status page accepts 128 connections, at most 32 from one address.

A node's network buffers take up to about 1.1 GiB. It disconnects a client that reads nothing for 30 s or has 64 MiB
of replies queued.

# MEMORY

A node watches the RAM of its machine or container, the limits of its control groups (such as *MemoryMax=*), and
*ulimit -d* and *-v*. It warns when a limit is near. Just before it would reach the limit, it logs "out of memory" and
exits. It keeps running if it can swap, or if other programs use most of the memory.

The lowest of these limits determines its budget for metadata. Members on one machine divide a limit that they
share. A node that is short of memory ends the running backups.

A node refuses more kinds of request as its metadata grows. It never refuses to read or delete.

At 100 % of the budget
	Writes and new files fail with ENOSPC. Further locks on a file that already has 64 fail with
	ENOLCK.

At 112.5 % of the budget
	Punching a hole and renaming to a longer name fail too. If snapshots exist, so does every rename and every change
	of attributes. Large numbers of locks are refused, and large numbers of new clients wait. These rules also apply if
	the disks are full and the metadata has used up its reserved space there.

File locks may take an eighth of the budget, and are then refused in the same way.

# SEE ALSO

*quorumfs*(1), *mount.quorumfs*(8)
