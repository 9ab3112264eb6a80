quorumfs-mr-each(1)

# NAME

quorumfs-mr-each - run one command for each file

# SYNOPSIS

*quorumfs mr each --input* _FILES_... *--output* _DIR_ [_OPTIONS_] *--* _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*mr each* runs _COMMAND_ once for each input file, without a shell and with an empty stdin. It replaces three
placeholders in the command's words. For *--input* /photos and the file /photos/may/a.jpg, they are:

{}
	The file's absolute path, /photos/may/a.jpg.

{out}
	A path where the command writes its result. That file appears in the output as may/a.jpg.

{out.}
	The same without the last extension. {out.}.png appears as may/a.png.

If the command has neither {out} nor {out.}, its stdout becomes the result. Otherwise stdout is logged together with
stderr.

Two checks catch a command that writes to the wrong place. The job fails if a command prints nothing, and creates a file
beside its input instead. It also fails if it has no results at all, and would replace an output that has some.

## Placeholders and shells

A name must never run as code, so pass names to a script as arguments:

```
sh -c 'tr a-z A-Z < "$1" > "$2"' sh {} {out}
```

The job refuses a placeholder that a shell might interpret, as in *sh -c 'gzip {}'* or *ssh host2 gzip {}*. It also
refuses a command without {}, and the other placeholders of GNU parallel, such as {.}. A command that needs a
literal {} belongs in a script file.

## Inputs and results

The name of a result depends on how you give the input. For the file /photos/may/a.jpg:

\--input /photos
	The result is may/a.jpg. The name starts below the given directory.

\--input /photos/may/a.jpg
	The result is a.jpg.

\--input '/photos/\*/\*.jpg'
	The result is may/a.jpg. The name starts at the first component with a wildcard.

Unlike *mr run*, this command decompresses nothing, and treats each link to a file as an input of its own. It also reads
files whose names begin with \_, except for the markers of Hadoop and Spark, such as \_SUCCESS.

Each run of the command is an *attempt*, and gets a directory of its own, into which {out} points. Every file that a
successful attempt writes there becomes part of the output, beside \_SUCCESS and \_counters. That directory is gone
after the job. An attempt therefore fails if its result refers to the path of {out}, as an absolute link would.

*--replace* refuses to replace an output in which you have since added, removed or resized a file. Add *--force* to do
it anyway.

## Failures

The command must not change, move or delete its input, because an attempt may be discarded and repeated. If an attempt
fails and its input is gone, its files are kept beside the output in *unfinished-*_JOB_*-*_TASK_.

A command makes progress while it or a descendant uses the processor, reads or writes. Raise *--task-timeout*
for one that waits silently, and run one that may loop forever under *timeout*(1).

*--skip-bad* leaves out a file that cannot be read, or that changes during the job. It also leaves out a file on which
the command fails or hangs twice, or once with *--attempts 1*. With *--replace*, the old results of a skipped file move
to *replaced-*_JOB_ beside the output.

Some failures are not the fault of a file, so they fail the job even with *--skip-bad*:

- The command is killed from outside, or exits with 126 or 127.
- The job has several files, and the command fails on all of them.
- The command may have run out of space. On a filesystem other than quorumfs, the job can tell that only if the command
  prints the error.

To continue a failed or stopped job, repeat its command line. It keeps the finished files, and also finds new ones. If a
script or another file that the command names has changed, the job refuses to continue, unless it has *--update*.

*--resume* also continues a job, but looks for no new files. It runs those that were unfinished or skipped, or have
changed. It only warns of a changed script.

If you start a different command with the same output, the finished files of the failed job stay until the new job
succeeds. They are then deleted, except for those whose inputs no longer exist, which move to *unfinished-*_JOB_.

# OPTIONS

*quorumfs-mr*(1) describes the options that *mr each* shares with other jobs, such as those that select files and start
workers.

*--update*
	See *UPDATES*.

*--delete*, *--max-delete* _N_
	See *DELETED INPUTS*.

# UPDATES

*--update* runs the command for each file that is new, has failed or lacks a result. It also does so if a file's
size, mtime or contents have changed. The contents of a file above 256 MiB are not compared. Such a file runs again
if its ctime or inode number has changed.

All files run again if you change the command, a script that it names, a *--set* or a *--file*. After such a change,
repeat the command line instead of using *--resume*.

When all commands have ended, each result replaces its predecessor atomically. It gets the predecessor's permissions,
unless the command has made the new file more private or has made it executable. A skipped input keeps its earlier
results. The directory .mr-update in the output records what the job made, and holds the lock that refuses a second
update.

The output may have files that the job did not make, or that someone has edited. The job never removes these, and
replaces them only with *--force*. If a result cannot be published for that or another reason, the update publishes
the others and exits with 1. The next run tries again.

With an empty list for *--files-from*, the job converts nothing, but *--delete* still removes the results of deleted inputs.

# DELETED INPUTS

*--delete* removes an input's results only if all of these hold:

- Its name no longer exists below any *--input*. A file that is merely excluded keeps its results.
- This run has the *--input* that the file came from. Several command lines with different inputs can therefore share an
  output. If two inputs have a file of the same name, they write the same result.
- The input directory is on the same filesystem as before. If its disk is not mounted, the job keeps the results and
  warns. The warning ends when the disk returns, or when you move those results away.

An input directory may be renamed, or reached through another mount. A copy of it also counts as the same input, if
most files have kept their sizes and mtimes. So does a replacement disk. If an input directory has no selected file
at all, the job refuses to run rather than delete its results.

Suppose that you change *--input* to a copy of the directory, and the copy lacks a.jpg. What happens to the results of
a.jpg depends on the copy:

The same directory in another snapshot, or in the live tree
	They are removed.

A dated copy with most files unchanged, such as /backup/2024-06-01 after /backup/2024-05-31
	They are removed.

Any other copy on the same filesystem
	They stay until a.jpg has also left the original directory.

Any other copy
	They stay.

Obsolete results are removed when the new ones are published, or before any command runs if space is short.

With *--max-delete* _N_, a run removes at most _N_ result files. It never removes only a part of one input's results. If
results have to stay, it still does its other work, and then exits with 1. *--dry-run* lists those results. With *--json*,
its plan event has the fields deletions and deletions\_over\_limit.

An output that was written without *--update* has no record of its inputs, so the first update runs all files. It cannot
always tell whether an old result belongs to a deleted input. *--delete* keeps such results, and warns until you move
them away.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: mr each

Convert every picture in raw to a PNG file in web:

```
quorumfs mr each --input raw --output web -- convert {} {out.}.png
```

# SEE ALSO

*quorumfs-mr*(1), *quorumfs-mr-tables*(1), and MAPREDUCE.md in the manual
