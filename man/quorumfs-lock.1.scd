quorumfs-lock(1)

# NAME

quorumfs-lock - run a command on one machine at a time, and list locks

# SYNOPSIS

*quorumfs* *lock*|*locks* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## lock

*quorumfs lock* [_OPTIONS_] _FILE_ -- _COMMAND_ [_ARGUMENT_...]

Runs _COMMAND_ under an exclusive *flock*(2) lock on _FILE_, a regular file in a mount that is created if necessary.
The command and all its descendants are stopped if the cluster no longer confirms the lock. The variable
*QUORUMFS_FENCE* gives the command a number that is greater than that of every earlier holder. INT, QUIT and TERM
are passed to all descendants, and HUP, USR1 and USR2 to those in the command's process group. Ctrl-Z suspends the
command, which keeps the lock.

As under *flock*(1), the command inherits the caller's descriptors, limits, ignored signals and terminal. Do not
stop *quorumfs lock* with SIGSTOP. It can then no longer confirm its lock, so the command is ended.

The exit code is that of the command, 128 plus the signal that ended it, or 126 or 127 if it could not be run. It is 3 if
the lock was lost.

*--wait* _DURATION_
	Give up after this time, also during an outage. With 0, give up at once if the lock is held. If the cluster does
	not reply then, the exit code is 3. The default is to wait forever.

*--once-per* _DURATION_
	Skip the command, and exit with 0, if a run has succeeded on any machine within about _DURATION_. That time counts
	from when the earlier run was requested, and the machines' clocks need not agree. For a job that cron starts, give
	half of its interval.

	The time is stored in an attribute of _FILE_. The caller must be allowed to write it. Use one file for each job.

*--grace* _DURATION_
	End the processes that still run this long after the command. The default is 30s.

## locks

Lists the holders of file locks on all mounts, and the waiters in queue order. The pid is that on the holder's
machine. The kind *key* is a lock of *kv serve*, *mount* is an exclusive mount's lock on its volume, *exec* is a
running program, and *pid* marks a pid file. The state is *unknown* if the mount that manages the file's locks did not report them in time.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: lock, locks

Run a program on one machine at a time:

```
quorumfs lock /mnt/quorumfs/nightly.lock -- ./nightly-job
```

Run it only once a night, although cron starts it on several machines:

```
quorumfs lock --once-per 12h /mnt/quorumfs/nightly.lock -- ./nightly-job
```

List the holders of locks and their waiters, for a script:

```
quorumfs locks --json
```

# SEE ALSO

*quorumfs*(1), *quorumfs-kv*(1), *quorumfs-json*(7)
