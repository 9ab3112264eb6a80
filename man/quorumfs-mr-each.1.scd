quorumfs-mr-each(1)

# NAME

quorumfs-mr-each - run one command for each file

# SYNOPSIS

*quorumfs mr each --input* _FILES_... *--output* _DIR_ [_OPTIONS_] *--* _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*mr each* replaces {}, {out} and {out.} in the command's words, and runs it without a shell and with an empty stdin.
{} is the file's absolute path. {out} is its relative name in the attempt's directory, and {out.} is that without the
last extension. If the command has neither, its stdout becomes {out}; otherwise stdout is logged with stderr.
The job fails if stdout stays empty and the command writes beside its input instead, or if it would replace all results with none.

A name must never run as code, so pass names to a script as arguments:

```
sh -c 'tr a-z A-Z < "$1" > "$2"' sh {} {out}
```

The job is refused if a placeholder stands in the script of a shell, after *ssh* or *watch*, or in a word that has quotes,
operators of the shell, or an earlier space or parenthesis. It is also refused without {}, and with a placeholder of GNU parallel such as {.}.
A command that needs a literal {} belongs in a script file.

A name is relative to the directory that *--input* names, to the parent of a named file, or to the last
directory before a wildcard. Unlike in *mr run*, each link is an input, nothing is decompressed, and names that begin with
\_ are read, except those of Hadoop and Spark such as \_SUCCESS.

Everything in the directory of one successful attempt becomes part of the output, beside \_SUCCESS and \_counters.
*--replace* needs *--force* if a name or size in it has changed since. The path of {out} ends with the job, so a result
that refers to it fails.

The command must not change, move or delete its input, because an attempt may be discarded and repeated. If an attempt
fails and its input is gone, its files are kept beside the output in *unfinished-*_JOB_*-*_TASK_.

A command makes progress while it or a descendant uses the processor, reads or writes. Raise *--task-timeout*
for one that waits silently, and run one that may loop forever under *timeout*(1).

*--skip-bad* leaves out a file that cannot be read or changes during the job, or on which the command fails or
makes no progress twice (once with *--attempts 1*). With *--replace*, the old results of a skipped file move to
*replaced-*_JOB_ beside the output. Nothing is skipped if the command is killed from outside, exits with 126 or 127, fails on
all of several files, or may have lacked space. A command that fills a filesystem other than quorumfs must print its error.

*--resume* runs the files that were unfinished or skipped, or have changed, and warns of a changed script. Repeating the
command also keeps the finished files, and finds new ones. Without *--update*, that is refused if a file that the command
names has changed. The finished files of a different command stay until the new job succeeds, and those whose inputs are gone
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
command, a script that it names, a *--set* or a *--file* has changed; *--resume* is then refused.

When all commands have ended, each result replaces its predecessor atomically and keeps its permissions, unless
the command has made it more private or executable. A skipped input keeps its earlier results. The
directory .mr-update in the output records what the job made, and holds the lock that refuses a second update.

A file that the job did not make, or that was edited since, is never removed, and is replaced only with *--force*. If
a result cannot be published for that or another reason, the update publishes the others and exits with 1. The next run tries again.

An empty list for *--files-from* converts nothing, and *--delete* still applies.

# DELETED INPUTS

*--delete* removes an input's results only if all of these hold:

- Its name no longer exists below any *--input*. A file that is merely excluded keeps its results.
- The run has the *--input* that the file came from. Several command lines can therefore share an output. Inputs with
  the same name share their results.
- The same filesystem is mounted there. Otherwise the job warns until it returns or its results have left the output.

An input directory may be renamed, or reached through another mount. A copy of it, or a disk that replaces
another, counts as the same input if it has most of the files with their sizes and mtimes. The job is refused if it would delete the
results of an input directory that has no selected file at all.

If you switch *--input* to a copy that lacks a file, its results stay while the original directory has it, and for good
if the copy is on another filesystem. They go at once if the copy succeeds the original: it is the same directory in
another snapshot or in the live tree, or its path differs only in a later date and most files are unchanged.

Obsolete results are removed when the new ones are published, or before any command runs if space is short.

With *--max-delete* _N_, a run removes at most _N_ result files, and of each input all or none. It does its other work,
and exits with 1 if results had to stay. *--dry-run* lists them; its plan event has deletions and deletions\_over\_limit.

The first update of an output that was written without *--update* runs all files. *--delete* keeps the old results that it
cannot trace to a deleted input, and warns until you move them away.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: mr each

Convert every picture in raw to a PNG file in web:

```
quorumfs mr each --input raw --output web -- convert {} {out.}.png
```

# SEE ALSO

*quorumfs-mr*(1), *quorumfs-mr-tables*(1), and MAPREDUCE.md in the manual
