quorumfs-mr-each(1)

# NAME

quorumfs-mr-each - run one command for each file

# SYNOPSIS

*quorumfs mr each --input* _FILES_... *--output* _DIR_ [_OPTIONS_] *--* _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*mr each* replaces {}, {out} and {out.} anywhere in the command's words, and runs it without a shell and
with an empty stdin. {} is the file's absolute path on the worker. {out} is its relative name in the
attempt's directory, whose parents exist, and {out.} is that without the last extension. If the command
has neither, its stdout becomes {out}; otherwise stdout is logged with stderr. The placeholders have no
escape, so a command that needs a literal {} belongs in a script.

A name is relative to the directory that *--input* names, to the parent of a named file, or to the last
directory before a wildcard. Unlike in *mr run*, each link to a file is an input, nothing is decompressed,
and names that begin with \_ are read. The exceptions are \_SUCCESS, \_counters and \_skipped, and the
\_temporary and \_spark\_metadata of Hadoop and Spark.

Everything in the directory of one successful attempt becomes part of the output, through hard links. The
output also has \_SUCCESS and \_counters, where output\_lines counts its files. *--replace* needs
*--force* if a name or size in it has changed since.

Directories keep their attributes, but their owner always gets full access. The command must not change, move or
delete its input, because an attempt may be discarded and repeated. If an attempt fails and its input is gone,
its files are kept beside the output in *unfinished-*_JOB_*-*_TASK_.

A command makes progress while it or a descendant uses the processor, reads or writes. Raise *--task-timeout*
for one that waits silently. Run one that may loop forever under *timeout*(1), whose failure *--skip-bad*
covers.

The path of {out} ends with the job, so a result must not refer to it.

*--skip-bad* leaves out a file that cannot be read or changes during the job, or on which the command fails or
makes no progress twice (once with *--attempts 1*), and lists it in \_skipped. With *--replace*, old results
that are named after a skipped file move to *replaced-*_JOB_ beside the output.

A failure that is probably not the file's fault is never skipped:

- The command is killed from outside, exits with 126 or 127, or fails on all of several files.
- The output or TMPDIR lacks space for twice what the command wrote, plus its input, 1 MiB and 16 files.
- The command reports a lack of space, or has filled the working directory or /tmp.
- A quorumfs mount that holds the output, the input, TMPDIR or the working directory has meanwhile refused a write
  of the command, the job's user or root for lack of space or quota. Other filesystems keep no such record, so a
  command that writes to one must print its error.

*--resume* runs the command for the files that were unfinished or skipped, or have changed. It does not
look for new files. A changed script causes a warning, and the finished files are kept.

Repeating the command also keeps the finished files, and finds new ones. Without *--update*, it is refused if a
file that the command names has changed; resume or cancel the job then. If you run a different command with the
same output, the finished files of the earlier one stay until the new job succeeds. Those whose inputs are gone
then move to *unfinished-*_JOB_.

# OPTIONS

*quorumfs-mr*(1) describes the options that *mr each* shares with other jobs, such as those that select files and start
workers.

*--update*
	See *UPDATES*.

*--delete*, *--max-delete* _N_
	See *DELETED INPUTS*.

# UPDATES

*--update* runs the files that are new, have failed or lack a result, and those whose size, mtime or
contents have changed. Above 256 MiB, a new ctime or inode counts as new contents. All files run if the
command, a *--set* or a *--file* has changed. A changed script that is not a *--file* causes a warning.

When all commands have ended, each result replaces its predecessor atomically and keeps its permissions, unless
the command has made it more private or executable. A skipped input keeps its earlier results. The
directory .mr-update in the output records what the job made, and holds the lock that refuses a second update.

A file that the job did not make, or that was edited since, is never removed. If a new result has that file's
name and other contents, the update publishes the results of the other inputs and exits with 1, unless it
has *--force*. It does the same if a result cannot be written or removed, as in a directory of another user. The
next run tries again. If root updates the output of a user, the new directories belong to that user.

An empty list for *--files-from* converts nothing, and *--delete* still applies.

# DELETED INPUTS

*--delete* removes an input's results only if all of these hold:

- Its name no longer exists below any *--input*. A file that is merely excluded keeps its results.
- The run has the *--input* that the file came from. Several command lines can therefore share an output. Inputs with
  the same name share their results.
- The same filesystem is mounted there. Otherwise the job warns until it returns or its results have left the output.

An input directory may be renamed, or reached through another mount. A copy of it, or a disk that replaces
another, counts as the same input if it has most of the files with their sizes and mtimes. The directory that
becomes visible when a disk is unmounted never counts as that disk. The job is refused if it would delete the
results of an input directory that has no selected file at all.

If you switch *--input* to a copy that lacks a file, the results of that file stay while the original directory has
it, because another command line may use them. They stay for good if the copy is on another filesystem. They are
removed at once only if the paths show that the copy succeeds the original:

- The old input is in a snapshot of quorumfs, and the new one is the same directory in another snapshot or in the
  live tree. A file that the live tree still has keeps its results.
- The paths differ only in a later date, such as 2024-05-31 or 20240531T0200, or in the name
  below .snapshot, .snapshots or .zfs/snapshot. Most files of the old directory must also be in the new one, and
  most of those must be unchanged.

Obsolete results are removed when the new ones are published, or before any command runs if space or a quota is short.

With *--max-delete* _N_, a run removes at most _N_ result files. Of each input, it removes all results or none.
As in *rsync*(1), it does its other work, and then exits with 1 if results had to stay. 0 removes nothing, and
there is no default limit. *--dry-run* lists the results that would be removed. With *--json*, the plan event
has their names in deletions, and the number that the limit keeps in deletions\_over\_limit.

If an output was written without *--update*, its first update runs all files. *--delete* then removes the old
results that are named after a deleted input, and the others once every old input has been converted again or
deleted. If it cannot tell that an absent input was deleted, it keeps the results, and warns until you move them out
of the output.

# SEE ALSO

*quorumfs-mr*(1), *quorumfs-mr-tables*(1), and MAPREDUCE.md in the manual
