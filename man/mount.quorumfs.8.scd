mount.quorumfs(8)

# NAME

mount.quorumfs - mount a quorumfs cluster

# SYNOPSIS

*mount -t quorumfs* [*-o* _OPTIONS_] _CLUSTER_[:/_PATH_] _MOUNTPOINT_

*quorumfs mount* [*-fsv*] [*-o* _OPTIONS_] _CLUSTER_[:/_PATH_] _MOUNTPOINT_

*quorumfs mount --upgrade* _MOUNTPOINT_

# DESCRIPTION

_CLUSTER_ is a comma-separated list of _HOST_:_PORT_ addresses, or a directory made by *quorumfs
up*, *init* or *join*. The command returns when the mount is ready, and a background process serves it. The types
quorumfs and fuse.quorumfs are equivalent.

Unmount with *umount*(8), or as an ordinary user with *fusermount3 -u*. During an outage, use *umount -f -l* or
*fusermount3 -u -z*.

# OPTIONS

*-o* _OPTIONS_
	Comma-separated mount options. Of two contradictory options, the later one wins.

*-f*
	Through *mount*(8), only check the arguments. With *quorumfs mount*, stay in the foreground.

*-s*
	Warn about unknown mount options instead of failing.

*-v*
	Print what is being mounted.

*--log* _FILE_
	The same as *-o log*=_FILE_.

*--pidfile* _FILE_
	Write the process id to _FILE_ and keep it locked until the process exits.

*--upgrade*
	Replace the process of a running mount with the program that is now installed at the path from
	which it was started. See *CRASHES AND UPGRADES*.

*--trace*
	Log every request.

# MOUNT OPTIONS

*ro*, *rw*, *exec*, *noexec*, *sync*, *async*, *dirsync*, *noatime*
	See *mount*(8). Every mount has *noatime*.

*subdir*=_PATH_
	Show only this existing directory of the cluster, like _CLUSTER_:/_PATH_. The mount follows the directory if it is
	renamed. The option does not restrict what the mount's TLS identity may do. Such a mount cannot be exported over
	NFS.

*snapshot*=_NAME_
	Show this snapshot, or with *subdir* a directory of it. The mount is read-only, and files have the inode
	numbers of the live tree. Such a mount cannot be exported over NFS.

*suid*, *nosuid*, *dev*, *nodev*
	Allow or ignore set-user-id bits and device files. Only root can allow them. The default is
	*nosuid,nodev*, also with *defaults*. Change it only if every client that can write is trusted with
	root on this machine.

*allow_suid*, *allow_dev*
	Like *suid* and *dev*. Use them if those words do not reach the mount, as when another program mounts through
	libmount. *nosuid* and *nodev* override them in any position.

*nosymfollow*
	Do not follow symbolic links. Only root can use it.

*remount*
	Change the flags above, except *dirsync*, on an existing mount. Only root can remount. If both _CLUSTER_ and
	_MOUNTPOINT_ are given, omitted flags return to their defaults. Of the options below, only *quickstat* can be changed.
	After *remount,sync*, write-back in volumes stays off until the unmount.

*allow_other*, *noallow_other*
	Allow or deny access by other users. The default is to allow it when root mounts. Ordinary users need
	user_allow_other in /etc/fuse.conf to allow it. Do not write *private* for this, because *mount*(8) takes that word
	for a propagation flag.

*identity*=_FILE_
	The TLS identity of the mount. A directory made by *init* or *join* supplies the default.

*hard*, *soft*
	While the cluster is unavailable, operations block (the default) or fail with ETIMEDOUT. A change
	that timed out may still take effect.

*timeout*=_TIME_
	The time limit for an operation on a soft mount. The default is 30s.

*wait*=_TIME_
	How long to wait for the cluster when mounting. The default is 60s, or 2s with *bg*. If you give this option
	together with *exclusive*, the mount also waits this long for another exclusive mount to end.

*exclusive*
	Become the only writer of the volume that contains the mounted directory; see SERVICES.md. A mount that loses the
	volume exits with code 1, and is not restarted. It cannot be combined with *nowait* or *snapshot*.

*nowait*
	Mount at once, and let operations wait until the cluster answers. It cannot be combined with *wait* or *bg*.

*quickstat*, *noquickstat*
	With *quickstat*, programs such as systemd, *df*(1) and *ls -l /mnt* can examine the mount point while the
	cluster is unavailable. After 2.5 seconds of silence, they get the attributes and the free space that the mount
	last knew, also after a boot. To test whether a mount works, list it with *ls*(1) instead.

	See *QUICK REPLIES* for the limits.

	*quickstat* is off by default, but *quorumfs init* and *join* set it.

*norestart*, *restart*
	Whether a new process takes over if the background process is killed or crashes. The default
	is *restart*.

*bg*, *fg*
	With *bg*, the command succeeds after the wait even if the cluster has not answered, and a
	background process keeps trying. Until it mounts, programs see the underlying directory. The
	default is *fg*.

*strict*
	Bypass the kernel's caches on every kernel. Before Linux 6.6, this disables shared mappings.

*pagecache*
	Serve read-only descriptors from the kernel's page cache. Reads are then not atomic; see CACHING.md. Files in
	snapshots need no option. It cannot be combined with *strict* or *cache*=0.

*writeback*
	Complete changes locally and send them to the cluster in order. They are durable only after *fsync*(2). At most
	about 16 MiB are uncommitted. See also *RESCUED CHANGES*. It cannot be combined with *sync*, *dirsync* or *cache*=0.

*nowriteback*
	Commit every change before it returns, also in the volumes that have *--writeback*. *sync*, *dirsync* and *cache*=0
	imply this option.

*inotify*
	Report the changes of other mounts and of *quorumfs kv* to programs that use *inotify*(7). This needs root, and
	cannot be combined with *ro*. A program that watches a whole tree reads each new directory. If a write-back mount
	is filling that directory, its changes may then have to wait for the cluster. See SEMANTICS.md.

*dbguard*, *nodbguard*
	By default, a SQLite database in WAL mode or an LMDB database cannot be opened while another mount has it
	open. *nodbguard* allows that on this mount. A write on either mount can then corrupt the database.

*parallelwrites*, *noparallelwrites*
	From Linux 6.9 on, O\_DIRECT writes to one file run in parallel by default. *noparallelwrites* makes them take
	turns, which avoids a deadlock; see LIMITS.md.

*cache*=_SIZE_
	The memory limit of the mount's cache. The default is an eighth of the machine's memory or of the cgroup's memory
	limit, at most 2G. Metadata may take half, at about 500 bytes per file. The value 0 disables the cache.

*readfrom*=_NODE_
	The source of file data. With *nearest*, the default, it is a node on this machine or else a random follower.
	With *leader*, reads and large writes go directly to the leader. Reads return current data either way.

*log*=_FILE_
	Append log messages to _FILE_. The default is syslog with the facility daemon, or standard error in
	the foreground.

# QUICK REPLIES

With *quickstat*, only programs that merely look at the mount point get its last known attributes. These are systemd,
shells, *df*, *ls*, *test*, and *stat* without a format. Programs that might copy an old mode, such as *chmod*, *rsync*
and *stat -c %a*, wait for the cluster. So do all calls that use files, which are checked against the real permissions
once the cluster is back. A user whom the last known permissions exclude can get EACCES at once.

A script can therefore get old values during an outage. It should not take a mode from *ls* or plain *stat*. Before it
deletes files because of *df*, it should list the mount with *ls*, which waits for the cluster.

Mount as root, outside any container, so that all users get quick replies. Other mounts have these limits:

- Programs outside the mount's PID namespace get no quick replies.
- Without CAP_SYS_PTRACE, only root and the mount's owner get them. When they call *access*(2) or *chdir*(2) on the
  mount point, the last known permissions apply.
- Without CAP_SYS_PTRACE or CAP_SYS_ADMIN, if two programs wait for the lookup of the same file name, one of them may
  be impossible to kill. Kill both.

To show a directory at a second place, mount it with _CLUSTER_:/_PATH_ instead of binding it. Until the cluster answers,
a bind mount appears as an empty directory, so *rsync --delete* would empty a mirror of it. If you do bind a directory,
it gets quick replies only in the mount's own mount namespace. Its entry in /etc/fstab needs *\_netdev*, *nofail* and a
source without symbolic links.

There are no quick replies for a bind mount of a file, or for another filesystem that is mounted below the mount point.
If /etc/fstab has such an entry, a reload of systemd blocks during an outage. Use a symbolic link instead.

The last known replies are stored in /var/cache/quorumfs, ~/.cache/quorumfs or _DIR_/last-known, and may be deleted.

# RESCUED CHANGES

If a write-back mount was cut off and cannot apply its changes, it *rescues* the files to lost+found. Each has its
latest name, its owner, its mtime, its new *user.* attributes and mode 600. New directories and symbolic links are
saved too, but files that a program has removed are not. If *lost+found* cannot be written, the mount keeps the data
and tries again, and *quorumfs status* shows the warning *pages-kept*.

After a rescue:

- The log names every affected path.
- Open descriptors of those files return EIO. So does the first *fsync* of each affected file or directory. Once the
  files are saved, the next *fsync* of any file with write-back fails too.
- An incomplete file must not replace a good one, as when an editor renames its temporary file. If a file has lost data
  or a *fallocate*, renaming or linking it on that mount therefore fails with EIO. So does renaming a directory above
  it. This ends when you empty the file, overwrite it completely or remove it.
- If a file has lost only a change of attributes, the same calls fail until you set those attributes again.
- If a directory has lost changes, the first attempt to rename it, or a directory above it, fails with EIO.

# CRASHES AND UPGRADES

The child process *qfs-guard* starts a new mount process within a second of a crash. Frequent crashes leave a dead
mount, on which calls fail with ENOTCONN.

Calls that were in flight, including waits for a lock, fail with ECONNABORTED, and a page fault raises SIGBUS.
An interrupted change takes effect at most once, and before any later call.

A database that had no call in flight carries on. The new process updates the pid file and keeps the file locks.
Unlinked files stay open, unless they were opened with O\_PATH. The mount loses its locks, and its open files return
errors, in the following cases:

- Its session has expired.
- It had more than about 70,000 locks.
- Data may have been lost in the crash. That means unsent write-back changes, or pages of a mapping that the cluster had
  refused or not yet stored. Without *-o writeback*, the locks stay if they are all for the pid files of users who lost
  nothing.

After a crash, the new process cannot tell which bytes of a mapped page a program has changed. If another mount has
changed the file since the page was loaded, the program's changes therefore go to _lost+found_. The log
then names the file, and its descriptors return EIO.

If a crash may have lost write-back changes, the log says so. *fsync* then fails once for each descriptor that was
open, and for each changed file and directory. The descriptors that wrote return EIO. Their files cannot be renamed
until they are written again, even after further restarts.

The crash may have lost the copy of a file. Each user and each *setsid*(2) session that had unsent changes therefore
gets EIO for removing, replacing, truncating or overwriting a file from before the crash. Writes through descriptors
that were already open still succeed. So do those outside write-back volumes through a descriptor with O\_RDWR, as
databases have. The restriction ends for a process when its own *fsync* has failed. To end it for your user and session,
check your latest copies and run *sync* _MOUNTPOINT_, which fails once.

A mount that was started with *-f* is not restarted. Mounting again at the same path replaces a dead or restarted mount.

For *--upgrade*, programs pause only while the calls in flight end and the new program starts, with an empty cache.
No call fails. The mount keeps its locks, its process id and any mapped pages that it could not write yet.

The mount first checks that the new program can take over, and waits until no call is in flight. If the check fails,
or the calls do not end, as without a quorum, the old process continues, and the command exits with 1.

# FILES AND ATTRIBUTES

If a leader's clock was far ahead, file times return to the correct time once a node with a correct clock has led for
five minutes.

A write-back mount estimates the leader's time. Unless the clocks agree, its changes and concurrent ones of other
mounts can therefore get times in the wrong order.

*st\_blocks* is the number of bytes written or reserved, rounded up to 512.

A position from *telldir*(3) stays valid after the directory is reopened, and after entries are deleted. If the entry
at that very position has been deleted, only this mount remembers its place. The listing then starts over if it
continues on another mount, after a crash of this one, or after the cache has dropped that record.

Some calls clear a file's set-id bits: *chown*, *truncate*, *fallocate*, *copy\_file\_range*, and a write through the
page cache. If another mount runs *chmod* on that file at the same moment, its change can be undone.

# SIGNALS

SIGTERM and SIGINT detach the mount, and the process exits when the last file is closed. A second signal stops
it from waiting for open files. SIGHUP reopens the log file, reloads the identity and keeps the mount. SIGUSR1
makes a write-back mount commit its changes.

A write-back mount can still be sending changes after *umount*(8) returns. SIGUSR2 makes it stop waiting: it logs
every path that it could not commit, and exits with status 1 if there was one.

At shutdown, quorumfs-mounts.service waits for the mount processes of root before the node and the
network stop. It sends SIGUSR2 after 275 seconds. Stopping that unit unmounts their filesystems.

# EXIT STATUS

As a helper of *mount*(8), the exit code is 0 on success and 32 on any failure. *quorumfs mount*
uses the codes of *quorumfs*(1).

# FSTAB

This entry in /etc/fstab mounts at boot, without waiting for the cluster:

```
a:7100,b:7100,c:7100 /mnt/quorumfs quorumfs _netdev,nowait,quickstat,identity=/etc/quorumfs/mount.pem 0 0
```

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: mount

Mount a cluster in write-back mode:

```
quorumfs mount -o writeback host1:7100,host2:7100,host3:7100 /mnt/shared
```

Let a running mount use the program that has just been installed:

```
quorumfs mount --upgrade /mnt/shared
```

# SEE ALSO

*quorumfs*(1), *fstab*(5), *mount*(8)
