quorumfs-mr(1)

# NAME

quorumfs-mr - run MapReduce jobs on files

# SYNOPSIS

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app* _APP_ [_OPTIONS_]

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--map* _PROGRAM_ *--reduce* _PROGRAM_ [_OPTIONS_]

*quorumfs mr each --input* _FILES_... *--output* _DIR_ [_OPTIONS_] *--* _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

A _PROGRAM_ is a shell command that reads and writes lines of the form "key TAB value", a shared object, or one of
the built-in applications of MAPREDUCE.md. If PATH or a *--file* has a program named summary, count, min, max or mean,
that program is used instead of the built-in one. Write *builtin:count* to select the built-in one.

Build a shared object against mr.h:

```
cc -shared -fPIC $(pkg-config --cflags quorumfs) -o app.so app.c
```

A _JOB_ is a job directory, the job's output path, or its id. The job's *coordinator* is the process that plans it,
such as *mr run*. It gives the tasks to the *workers*.

A job either gives the right result, or fails and names the cause. Except with *--update*, a failed job keeps the
earlier output. A warning reports an assumption, or trouble that the job has overcome.

# COMMANDS

*mr run*
	Run a job and start its workers. *--then* starts the options of another job, which reads the output of the previous
	one. Such jobs form a *chain*.

*mr each*
	See *quorumfs-mr-each*(1).

*mr coordinator --listen* _ADDR_
	Run a job without starting workers.

*mr worker* _JOB_|_ADDR_ [*--slots* _N_] [*--wait*] [*--workdir* _DIR_] [*--listen* _ADDR_] [*--host* _NAME_]
	Join a job or chain and run _N_ tasks at a time. With *--wait*, the job need not have started.

*mr status* _JOB_...|*--all* [_DIR_...] [*--json*]
	Show the progress of jobs.

*mr cancel* _JOB_
	End a job without output.

*mr task --only map*:_N_|*reduce*:_N_
	Run one task of a job and print its pairs.

*mr lab sequential*|*master*|*worker*|*clean*
	Run jobs with the file layout of the MIT 6.824 lab. *--job* _NAME_ and *--dir* _DIR_ name the
	files, and *--limit* _N_ bounds the connections that a worker accepts.

# JOB OPTIONS

*--input* _FILES_...
	Files, patterns or directories. The name *-* is stdin; see *Pipes*.

*--include* _PATTERN_, *--exclude* _PATTERN_, *--files-from* _FILE_
	See *Selecting files*.

*--output* _DIR_
	The output directory, which appears when the job is complete. The name *-* prints the result instead.

*--app* _APP_
	Use the mapper, reducer and combiner of one application.

*--map* _PROGRAM_, *--reduce* _PROGRAM_
	The mapper and the reducer.

*--combine* _PROGRAM_
	Reduce the output of each map task before the shuffle. The reducers sum, count, min, max and mean are their own
	combiners by default.

*--reducers* _N_|*auto*
	The number of output parts. The default is 1, and 0 runs a map-only job that keeps the input order.
	*auto* makes one part for each worker, unless the job can have only one.

*--replace*
	Atomically replace an earlier job's output or an empty directory. A volume or mount point, or a directory above
	one, is refused.

*--force*
	With *--replace*, replace a directory that no job wrote. With *--update*, replace results that something
	else wrote. With *--resume*, keep the finished jobs of a chain although their programs have changed.

*--set* _NAME_=_VALUE_
	Pass a parameter. Commands receive it in their environment.

*--file* _PATH_
	Run each task in a private directory that holds a copy of this file or directory. It may be repeated.

*--pipefail*
	Fail a command if any stage of its pipeline fails. If /bin/sh lacks that option, *bash*(1) runs the command.
	In a chain, give the option to each job that needs it.

*--resume* _JOB_
	Continue a job whose coordinator has stopped. Resuming a finished job fails if its output is gone. It also fails if
	_JOB_ is an output path, and another job with that output has started since.

*--standby*
	With *--resume*, wait and take over when the coordinator stops.

*--dry-run*
	Print the plan without running it.

*--json*
	Print progress and the result as JSON lines. *quorumfs-json*(7) covers names that are not UTF-8.

# RESOURCE OPTIONS

*--workers* _N_
	The number of local workers. The default is one for each processor that the job may use. With *--hosts* or
	*--launcher*, it is none. Workers add 5 to their nice value.

*--hosts* _HOST_[:_N_],...
	Start _N_ workers on each host through ssh, by default one for each processor. The name *cluster*
	stands for the machines of the members.

*--launcher* _COMMAND_
	Start workers through a scheduler, as in *--launcher 'srun -n 16'*.

*--local*
	Run all tasks in this process.

*--listen* _ADDR_
	Accept workers at this address. Port 0 stands for a free port from the range of *--ports*.

*--ports* _FIRST_-_LAST_
	Listen only on these TCP ports, apart from *--listen*. A host needs one for each of its workers, and one
	for the coordinator. The default is 20000-29999. A worker that is given an address instead of a _JOB_
	needs this option itself.

*--workdir* _DIR_
	A local directory for intermediate data. The default is $TMPDIR or /var/tmp.

*--memory* _SIZE_
	The memory that a task uses before it spills to disk. The default is 256M.

*--split-size* _SIZE_|*auto*
	The size of a *split*, which is the input of one map task. The default is 16M. A built-in mapper may use another
	size if that cannot change the result. With *auto*, the job chooses sizes that keep all workers busy, also for your
	own mapper.

*--fit-workers* _N_
	Plan the tasks for _N_ workers. The default is the number that the job starts, and 16 for *--launcher*
	or *mr coordinator*.

*--task-records* _N_
	Give each map task _N_ records, instead of dividing the input by size.

*--attempts* _N_
	Fail the job after this many failures of one task. The default is 4. With 1, a command is not started
	again when its worker is slow or lost.

*--backup-attempts*
	A job normally starts a second attempt beside a slow one. It does not do so for a command that is the sole reducer,
	or for the commands of a job without reducers. This option removes those exceptions. Use it only if the command
	writes nowhere but to stdout, TMPDIR and {out}.

*--task-timeout* _SECONDS_
	Restart a task that makes no progress for this long. The default is 300.

*--grace* _TIME_
	Wait this long for the processes that outlive a command, and then end them. The task fails if one was writing a
	result. The default is 30s. A daemon keeps running if it has called *setsid*(2), and has none of the task's outputs open.

*--worker-timeout* _SECONDS_
	Drop a worker that is silent for this long. The default is 10.

*--skip-bad* _N_
	Skip up to _N_ bad rows, or records on which the mapper fails; see *Bad records*.

*--stateful*
	Use this with *--skip-bad* if the mapper needs earlier records to accept a later one. The job then tests a suspect
	record together with the earlier records of its split.

In addition to *--memory*, a task needs about ten copies of its largest record, a decompression window and the
application's own state.

# DATA OPTIONS

*quorumfs-mr-tables*(1) has the options for headers, columns, conditions, summaries and joins.

*--input-format lines*|*csv*|*jsonl*|*files*|*pairs*
	What an input record is.

*--growing*
	Read files that are being appended to; see *Growing files*.

*--record-size* _SIZE_
	Read records of a fixed size.

*--record-lines* _N_
	Read records of _N_ lines.

*--encoding* [*utf-8,*]_NAME_
	Convert the input from this encoding to UTF-8. Write *utf-8,latin1* for a mix of files. Only those that are not mostly
	UTF-8 are then converted from latin1.

*--raw-input*
	Take the bytes of the input as they are.

*--no-decompress*
	Read compressed files as they are.

*--no-recursive*
	Skip the subdirectories of input directories.

*--pipe lines*|*pairs*
	The format that commands read and write.

*--key-fields* _N_
	The number of leading fields that form the key. The default is 1.

*--partition hash*|*range*|*field*:_N_
	Assign keys to parts by hash, in sorted ranges, or by the hash of their first _N_ fields.

*--sort-key* _KEY_
	Order keys as *sort -k* does, for example 2,2nr, or by a column, as in price:nr. It can be repeated.

*--limit* _N_
	With a sort or a summary, write only the first _N_ rows, as one part.

*--sort-values*
	Sort the values of each key in byte order.

*--output-format lines*|*csv*|*pairs*|*raw*
	The format of the output parts. The default is lines of "key TAB value".

*--compress gzip*|*zstd*
	Compress the output parts, and add .gz or .zst to their names.

# HOSTS

With *--launcher*, the job runs _COMMAND_ with the command line of a worker as its further arguments. Ctrl-C ends the
workers everywhere.

A host that lacks one of the following is named in a warning, and the job fails only if no host remains:

- the same release, at this program's path or in PATH;
- the input, the output and the directory where commands run, at the same paths or in its own mount of
  the cluster;
- the same version of each file that a command names, unless *--file* ships it;
- TCP connections to the coordinator and the other workers;
- an identity that may write, unless the job has its own key. The job first tries the host's
  QUORUMFS\_IDENTITY, then the file at the same path as the coordinator's identity, and then the mount's identity.

Tasks use the job's umask on every host. Their output gets the job's user and group, or a warning says that it could
not.

Workers may join and leave at any time. A worker that you start with the coordinator's address, instead of the job's
name, needs all files at the same paths as the coordinator. A worker that loses its coordinator waits for a new one for
six times *--worker-timeout*.

# PROGRAMS

With *--pipe pairs*, commands exchange binary pairs, which unlike lines may contain TABs and newlines. A
mapper's records then have an empty key, unless the input is pairs.

A command need not read all its input. The task waits until its stdout is closed, so redirect the stdout of any
background process.

On stderr, the line *reporter:counter:GROUP,NAME,N* adds N to the counter *GROUP:NAME*. Names may be any UTF-8
and are trimmed; a colon or backslash in GROUP is escaped with a backslash. The last *reporter:status:TEXT* is
shown if the task fails.

Each task has a private TMPDIR. The directory of *--file* is first in PATH, and its copies are executable. A
directory is copied whole under its last name, and symbolic links are followed.

A command inherits the job's umask, limits and ignored signals, and with *--local* also its open descriptors. On the
job's own machine, it can prompt at the terminal, as under *xargs -P*.

A job differs from the pipeline *map | sort | reduce* in these ways:

- If the mapper prints a line without a TAB, the reducer gets it with a TAB at its end.
- Each part is sorted by itself. The parts are in order with each other only with *--partition range*.
- If a command's output lacks a final newline, one is added. Binary output, such as that of gzip, therefore needs
  *--output-format raw*.

# INPUT

## Files and splits

In a pattern, \*\* matches any number of directories. Symbolic links are followed, and each file is read once.

In directories and patterns, the job skips names that begin with . or \_, and warns of them. Directories such as
\_day=1 are partitions, and are read. The job also skips its own results and those of its earlier runs. To read something
that would be skipped, name it with *--input*. The job refuses to read its own output beside other inputs.

With *--input-format files*, each file is one record and one task, even if it is empty. A record in the
format *pairs* is a u32 key length and a u32 value length (both little-endian), the key and the value.
With *--record-lines* or *--record-size*, an incomplete last record fails the job.

A mapper starts once for each split, and never gets two files. Some files are one split, however large they are:

- A file that is compressed, needs a conversion or contains pairs is divided only with *--split-size auto*.
- A .csv file that goes to your own mapper is divided only with *--input-format csv* or *--task-records*, because a row
  can span several lines.

## Growing files

With *--growing*, the job reads each file up to the last record that was complete when the job was planned. It fails if a
file that it still has to read is renamed, replaced, shortened or rewritten. Every host must see the same file, as in a
mount of the cluster, and not a copy.

## Selecting files

If you give *--include*, only the files that match one of those patterns are read. A file that matches an *--exclude* is
never read. Patterns are those of the shell, including {a,b}, and are case-sensitive.

With *--input* photos, these patterns match as follows:

\*.jpg
	Every file with such a name. In *--exclude*, a pattern without a slash also matches directories below the input.

raw/, 2024/\*.jpg
	Such a directory or path at any depth below photos.

/raw/, photos/raw/
	The directory raw directly below photos.

2024/\*\*.jpg
	Such files at any depth below 2024. In a pattern with \*\*, wildcards also match slashes.

A pattern never matches a directory that lies above all inputs.

*--files-from* reads one name from each line, or names separated by NULs. The list *-* is stdin. A directory in
the list is ignored. If you also give *--input* _DIR_, the files must lie below _DIR_, and may be named relative to it.

Without *--input*, *mr each* names a result by the file's path relative to the current directory. For a file outside that
directory, it uses the whole path.

## Text

- LF, CRLF and CR all end a line. A missing final newline is added.
- A byte order mark selects UTF-8, UTF-16 or UTF-32. It is removed, also at the start of a later line.
- *--encoding* converts other files from any encoding in *iconv --list*. It refuses a file that is UTF-8
  already, unless you write the encoding as in *utf-8,latin1*.
- A line is bad if it has a NUL, or invalid UTF-8 in a key or in the text that a built-in mapper uses. A command gets
  other invalid UTF-8 unchanged. So does the built-in grep, if its pattern is ASCII.
- With *--raw-input*, none of this applies, and only LF ends a line.

Pairs and fixed-size records are never converted. Whole files are converted only for wc, ii and grep, or with
*--encoding*. Offsets refer to the decompressed and converted text.

## Compression

Text is recognized as compressed by its first bytes. Archives, damaged data and other bytes after a stream fail the
job.

Binary data is recognized by its name. A .gz or .zst file is decompressed. So is a .deflate file, unless the job reads whole
files. A .bz2 or .xz file needs *--raw-input*.

## Bad records

To find a bad record, *--skip-bad* runs the command about ten more times, and far more with *--stateful*. If bad records are
frequent, let the script leave them out itself. A record is skipped
only if it fails repeatedly, and on two hosts if the job has them.

A dangling link or a special file can be skipped too, and counts as one record. With *--input-format files*, a file
that changes or hangs its command is skipped too. Any other hang fails the job, and so does a failure of a reducer.
The job also fails if all rows that have a value are bad.

*skipped\_records* counts the skipped records, and \_skipped in the output lists the file, offset, length and
reason, up to 1 MiB for each task.

# ORDER AND PATTERNS

The options of *--sort-key* are b, d, f, g, h, i, M, n, R, r, t and V. The option t sorts the *Times* of
*quorumfs-mr-tables*(1). Unlike in sort(1), R shuffles the keys the same way in every run. Fields are separated by
*--field-separator*. If the input is CSV and *--key-fields* is above 1, the fields of the key are separated by TABs
instead.

A key that names its column sorts by value; see *Sort keys* in *quorumfs-mr-tables*(1). A key that gives a position, such as
2,2n, sorts as in sort(1). There, the option n reads a word or an empty cell as 0.

A line is bad if it lacks the field. It is also bad if n would read only a part of its number, as with 1,5 or 1e6.

A position without options sorts as text, which puts 10 before 9. With *--limit*, that would select the wrong rows, so the
job fails if it meets such numbers.

The application grep takes POSIX extended regular expressions with \\w, \\s, \\b, \\< and \\>, and
compares Unicode characters in NFC. Its time is linear in the line length, except with back references. It
refuses any other pattern, and explains why.

By default, a pair goes to the part given by the 32-bit FNV-1a hash of its key, masked to 31 bits,
modulo *--reducers*.

Different keys can compare equal under *--sort-key*, such as *1* and *01* with the option n. They then follow in byte order,
so that a reducer gets all lines of one key together. *--app sort* keeps their input order instead.

With *--reducers 0*, the mapper's output is copied in input order into at most 32 parts.

# OUTPUT

With *--replace*, the new output keeps the old one's group, mode and ACLs, and for root its owner.

Two refusals guard against a loss of data, even with *--force*:

- A job does not replace its results if its input has no files, or if one of its input directories is empty.
- A job may replace the directory that holds its own input, but only if every file there was read and gave a result. It
  refuses if one was skipped or has changed.

In a chain, a later job reads the lines or pairs exactly as the earlier one wrote them, unless it has
*--encoding*. It sees an *--output-header* only if it has *--header* or names a column. The final \_skipped,
skipped\_records and your own counters cover all jobs; the other counters describe the last one. The result of each job is
stored until the next one has finished.

The events of *--json* are start, progress, note (which includes warnings and retried errors), done and failed. In a
chain, events carry a stage and each job ends with stage\_done. *--dry-run* gives a plan event for each job. Where they
apply, the event done has these fields:

- excluded\_files, unchanged\_files, deleted\_inputs, unfinished\_bytes and appended\_bytes;
- map\_idle and reduce\_idle, the share of each phase for which the workers were idle;
- idle\_advice, which says why many workers were idle, and which option helps;
- local\_share, the share of the input that was read on a host that keeps it.

## Pipes

With *--input -*, the job first copies stdin to a temporary file. With *--output -*, it prints its parts after it has
succeeded, with one header, and its messages and skipped records go to stderr. The temporary files lie in *--workdir*. If
other machines take part, they lie beside the output, or else in the current directory. Such a job cannot be resumed.

## Named files

The files and directories that a reducer writes into $MR\_FILES appear in the output together with the parts. The counters
output\_named\_files and output\_named\_bytes count them. Only the last job of a chain may write such files. The job
fails if two reducers make the same file. It also fails if one makes a link, a special file or a reserved name such
as \_SUCCESS.

Nothing keeps a reducer from writing outside $MR\_FILES. Never use a cell as a path without escaping it, because it
could contain ../ or a slash.

# FAILURES

A resumed job keeps its finished reduce tasks, and map outputs stay in *--workdir* for at least ten minutes. If the
mapper or combiner has changed, all tasks run again. If only the reducer has, the reduce tasks do.

After an upgrade, a resumed job may run its tasks again. If *--resume* refuses a job of another release, cancel that job and
start it again.

If two running jobs have the same output, only the first to finish succeeds. If several jobs with one output have
stopped, only the one that has come furthest can be resumed. Its work is deleted when any other job with that output
succeeds, when its input changes, or when space is short.

A task makes progress while it reads, writes or reports counters. A job fails when a task has failed
*--attempts* times. Losing a worker has a separate limit, which is ten times as high. A retry prefers another
machine. A built-in program that meets bad data fails the job at once.

# HADOOP STREAMING

If you give a job an option of Hadoop, such as -mapper, its message names the option to use instead. It does the same
for Hadoop's properties that concern keys, parts and compression.

no -reducer, -reducer NONE
	*--reduce identity*, *--reducers 0*

\-reducer aggregate with LongValueSum or DoubleValueSum
	*--reduce sum*, without the prefix on the keys

stream.map.output.field.separator
	no equivalent: a TAB ends the key, and a line without one is all key

a CR before the LF in a script's output
	kept as data: with Python's *csv.writer*, set *lineterminator='\\n'*

TotalOrderPartitioner
	*--partition range*

# LAB MODE

*clean* deletes the job's files and also its inputs. The intermediate files are streams of JSON objects with *Key*
and *Value*.

# ENVIRONMENT

Commands receive these variables:

MR\_JOB, MR\_TASK, MR\_ATTEMPT
	The job ID, the task number and the attempt number.

MR\_INPUT\_FILE, MR\_INPUT\_OFFSET, MR\_INPUT\_BYTES
	The split that a mapper reads. The file has the same name on every worker. For a compressed or converted file, the
	two numbers only show which fraction of the file the task has. Do not use them to seek in it.

MR\_INPUT\_PATH
	The path by which a command should open that file on this worker.

MR\_FILES
	For a reducer, an empty directory; see *Named files*.

MR\_SLOT
	A number that no other running task of any job has on this host. The lowest free one is used, from 0. A container
	with its own network counts as a host.

my.top-n, my\_top\_n
	The value of *--set my.top-n=...*.

mapreduce\_job\_{id,maps,reduces}, mapreduce\_task\_{id,attempt\_id,partition,ismap},
mapreduce\_map\_input\_{file,start,length}
	As in Hadoop. Its older names, such as map\_input\_file, are set too.

Programs also get the environment of *mr run* or the latest *--resume*. Only the variables that describe a
machine come from the worker instead, such as HOME, SLURM\_\*, CUDA\_VISIBLE\_DEVICES and your own MR\_WORKER\_\*.

The environment is never stored, and is not sent over TCP without TLS. In a job without TLS, a worker that you start by hand
therefore uses its own environment. It is refused if its locale, TZ or a variable that the programs name differs from the
coordinator's.

# FILES

A job keeps its state in .NAME.mr-ID beside the output NAME. A *--local* job writes none of the following files. A
job of built-in programs may omit them if it succeeds within a second.

now/progress, now/progress.json
	The phase, finished tasks, workers, rate and time left.

now/tasks
	The state of each task; above 2,000 tasks, only running and failed ones.

now/counters, now/failed, now/cause
	The counters so far, and why the last coordinator failed.

now/heaviest
	The ten keys with the most values, which explain a slow reducer. It is usually empty for built-in totals.

stderr/PHASE-TASK-ATTEMPT
	The last 64 KiB of an attempt's stderr. After *mr each --update* has succeeded, at most 20 of these files remain.

A job checks that all hosts have the same version of its shared objects, of each *--file* and of the files that its commands
name. *--resume* checks whether those files have changed. Neither check covers imported modules, the system's programs, or a
file whose name the command computes.

# TLS

A job that uses the network takes the first of these that applies:

. The identity from *--identity* or QUORUMFS\_IDENTITY.
. The identity of the output's mount, if the user can read it, as root can after *init* or *join*.
. A key that the job makes for itself. It does so for *--hosts*, and for *--launcher* on a cluster made by *init*.
. Plain TCP. The job warns, because anyone who can reach the port can join.

A job's own key travels through ssh. With *--launcher* or *--listen*, it is also in the job's directory, where only the
job's user can read it. In two cases, a job makes its own key although the machine has an identity from *init*: if
*--hosts* names a user other than root, as in ann@host2, or if QUORUMFS\_IDENTITY is set to the empty string. A worker
that is started by hand uses its mount's or this machine's identity.

Every second, coordinators and workers read the revoked certificates from QUORUMFS\_CLUSTER or the output's cluster. If that
fails, they warn and keep the last list. If you give a worker only an address, set QUORUMFS\_CLUSTER or start it
inside the mount.

# EXIT STATUS

The exit code is 0 on success, 1 if the job failed, and 2 for an invalid command line. After Ctrl-C, a job dies of
SIGINT, which a shell reports as 130.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: mr run, mr status, mr cancel, mr worker, mr coordinator, mr task

Count the words of all files in a directory:

```
quorumfs mr run --app wc --input books --output counts
```

Show the progress of a job:

```
quorumfs mr status counts
```

Cancel the job that writes to counts:

```
quorumfs mr cancel counts
```

Let this machine work on a running job, with four tasks at a time:

```
quorumfs mr worker counts --slots 4
```

Coordinate a job whose workers you start yourself:

```
quorumfs mr coordinator --listen :7200 --app wc --input in --output out
```

Run one task alone, to debug it:

```
quorumfs mr task --only map:0 --app wc --input books
```

# SEE ALSO

*quorumfs*(1), *quorumfs-mr-tables*(1), *quorumfs-mr-each*(1), and MAPREDUCE.md in the manual
