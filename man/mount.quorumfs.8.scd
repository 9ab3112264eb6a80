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

Unmount with *umount*(8), or as an ordinary user with *fusermount3 -u*. If the cluster does not
answer, use *umount -f -l* or *fusermount3 -u -z*.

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
	which it was started. No call fails. If that program cannot take over, the old process continues.

*--trace*
	Log every request.

# MOUNT OPTIONS

*ro*, *rw*, *exec*, *noexec*, *sync*, *async*, *dirsync*, *noatime*
	See *mount*(8). The other access time options are accepted and have no effect.

*subdir*=_PATH_
	Show only this existing directory of the cluster, like _CLUSTER_:/_PATH_. The mount follows the
	directory if it is renamed. Inside the mount, keys and the paths of *backup* and *restore* start there.
	The option does not restrict what the identity may do. File handles are valid only while the kernel
	caches the file, so such a mount cannot be exported over NFS.

*snapshot*=_NAME_
	Show this snapshot, or with *subdir* a directory of it. The mount is read-only, and files have the inode
	numbers of the live tree, so backup programs recognize the unchanged ones. The schedule does not delete
	the snapshot while it is mounted. Such a mount cannot be exported over NFS.

*suid*, *nosuid*, *dev*, *nodev*
	Allow or ignore set-user-id bits and device files. Only root can allow them. The default is
	*nosuid,nodev*, also with *defaults*. Change it only if every client that can write is trusted with
	root on this machine.

	*mount*(8) does not pass *suid* and *dev* to a helper, so the helper reads them from the command line
	of *mount*(8) and from the fstab entry in use. Duplicate entries must agree.

*allow_suid*, *allow_dev*
	Like *suid* and *dev*, but always passed to the helper. Use them when another program mounts
	through libmount, and when *mount*(8) is told to prefix the target or to change how it merges options.
	*nosuid* and *nodev* override them in any position.

*nosymfollow*
	Do not follow symbolic links. Only root can use it.

*remount*
	Change the flags above, except *dirsync*, on an existing mount. Only root can remount. If both
	_CLUSTER_ and _MOUNTPOINT_ are given, omitted flags return to their defaults. A change to the
	options of the mount process is refused.

*allow_other*, *noallow_other*
	Allow or deny access by other users. The default is to allow it when root mounts. Ordinary users
	need user_allow_other in /etc/fuse.conf to allow it. Do not use *private* for this purpose, because
	*mount*(8) takes it as a propagation flag and does not pass it on.

*identity*=_FILE_
	The TLS identity of the mount. A directory made by *init* or *join* supplies the default.

*hard*, *soft*
	While the cluster is unavailable, operations block (the default) or fail with ETIMEDOUT. A change
	that timed out may still take effect.

*timeout*=_TIME_
	The time limit for an operation on a soft mount. The default is 30s.

*wait*=_TIME_
	How long to wait for the cluster when mounting. The default is 60s, or 2s with *bg*.

*nowait*
	Mount at once, and let operations wait until the cluster answers. This excludes *wait* and *bg*.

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
	Serve read-only descriptors from the kernel's page cache, which makes small reads much faster.
	A write that has returned stays visible, but a read that overlaps a write can see a part of it,
	as on ext4. This excludes *strict* and *cache*=0.

*writeback*
	Complete changes locally and send them to the cluster in order. They are durable only after
	*fsync*(2). After a long pause or disconnection they are applied late, or saved in lost+found
	if they conflict. This excludes *sync*, *dirsync* and *cache*=0.

*inotify*
	Report the changes of other mounts and of *quorumfs kv* to programs that use *inotify*(7). This needs
	root and release 0.4.0 on all nodes, and it excludes *ro*.

*cache*=_SIZE_
	The memory limit of the mount's cache. The default is an eighth of the machine's memory or of
	the cgroup's memory limit, at most 2G. The value 0 disables the cache.

*readfrom*=_NODE_
	The source of file data. With *nearest*, the default, it is a node on this machine or else a follower.
	With *leader*, it is always the leader. Reads return current data either way. With *leader*, large
	writes also go directly to the leader instead of through the node on this machine.

*log*=_FILE_
	Append log messages to _FILE_. The default is syslog with the facility daemon, or standard error in
	the foreground.

# SIGNALS

SIGTERM and SIGINT detach the mount, and the process exits when the last file is closed. A second
signal stops it from waiting for open files. SIGHUP reopens the log file, reloads the identity and
keeps the mount. *quorumfs down* sends SIGUSR1 to make a write-back mount commit its changes.

A write-back mount can still be sending changes after *umount*(8) returns. If that takes more than
2 seconds, it logs their paths. SIGUSR2 makes it stop waiting: it logs every path that it could not
commit, and exits with status 1 if there was one.

At shutdown, quorumfs-mounts.service waits for the mount processes of root before the node and the
network stop. It sends SIGUSR2 after 275 seconds. Stopping that unit unmounts their filesystems.

# EXIT STATUS

As a helper of *mount*(8), the exit code is 0 on success and 32 on any failure. *quorumfs mount*
uses the codes of *quorumfs*(1).

# EXAMPLE

An entry in /etc/fstab:

```
a:7100,b:7100,c:7100 /mnt/quorumfs quorumfs _netdev,nowait,identity=/etc/quorumfs/mount.pem 0 0
```

# SEE ALSO

*quorumfs*(1), *fstab*(5), *mount*(8)
