quorumfs-mr(1)

# NAME

quorumfs-mr - run MapReduce jobs on files

# SYNOPSIS

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app* _APP_ [_OPTIONS_]

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--map* _PROGRAM_ *--reduce* _PROGRAM_ [_OPTIONS_]

*quorumfs mr each --input* _FILES_... *--output* _DIR_ [_OPTIONS_] *--* _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

A _PROGRAM_ is a shell command that reads and writes lines of the form "key TAB value", a shared object, or one of
the built-in applications of MAPREDUCE.md. For summary, count, min, max and mean, a program of that name in PATH or
in a *--file* has precedence, unless you write the name as in *builtin:count*. Build a shared object against mr.h:

```
cc -shared -fPIC $(pkg-config --cflags quorumfs) -o app.so app.c
```

A _JOB_ is a job directory, the job's output path, or its id.

# COMMANDS

*mr run*
	Run a job and start its workers. *--then* starts the options of another job, which reads the output of
	the previous one.

*mr each*
	See *ONE COMMAND FOR EACH FILE*.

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
	Files, patterns or directories.

*--include* _PATTERN_, *--exclude* _PATTERN_, *--files-from* _FILE_
	See *Selecting files*.

*--output* _DIR_
	The output directory, which appears when the job is complete.

*--app* _APP_
	Use the mapper, reducer and combiner of one application.

*--map* _PROGRAM_, *--reduce* _PROGRAM_
	The mapper and the reducer.

*--combine* _PROGRAM_
	Reduce the output of each map task before the shuffle. The built-in combiners are sum, count, min, max,
	mean, distinct and none. Each of the first five is the default with the reducer of its name.

*--reducers* _N_|*auto*
	The number of output parts. The default is 1, and 0 runs a map-only job that keeps the input order.
	*auto* makes one part for each worker, unless the job can have only one.

*--replace*
	Atomically replace an earlier job's output or an empty directory. A volume or mount point, or a directory above
	one, is refused.

*--update*
	See *Updates*.

*--delete*, *--max-delete* _N_
	See *Deleted inputs*.

*--force*
	With *--replace*, replace a directory that no job wrote. With *--update*, replace results that something
	else wrote. With *--resume*, also keep the finished jobs of a chain whose programs have changed.

*--set* _NAME_=_VALUE_
	Pass a parameter. Commands receive it in their environment.

*--file* _PATH_
	Run each task in a private directory that holds a copy of this file or directory. It may be repeated.

*--pipefail*
	Fail a command if any stage of its pipeline fails. If /bin/sh lacks that option, *bash*(1) runs the command.
	In a chain, give the option to each job that needs it.

*--resume* _JOB_
	Continue a job whose coordinator has stopped.

*--standby*
	With *--resume*, wait and take over when the coordinator stops.

*--dry-run*
	Print the plan without running it.

*--json*
	Print progress and the result as JSON lines.

# RESOURCE OPTIONS

*--workers* _N_
	The number of local workers. The default is one for each processor, or none with the next two options.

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
	The input size of a map task. The default is 16M. A summary takes a quarter of its input, between 16M and 64M.
	*auto* and the built-in mappers reduce that size; see *Tasks that fit the workers*.

*--fit-workers* _N_
	Plan the tasks for _N_ workers. The default is the number that the job starts, and 16 for *--launcher*
	or *mr coordinator*.

*--task-records* _N_
	Give each map task _N_ records instead.

*--attempts* _N_
	Fail the job after this many failures of one task. The default is 4. With 1, a command is not started
	again when its worker is slow or lost.

*--backup-attempts*
	Give a slow command a second attempt beside the first, although the job has no reducer. Use it only if
	the command writes nowhere but to stdout, TMPDIR and {out}.

*--task-timeout* _SECONDS_
	Restart a task that makes no progress for this long. The default is 300.

*--grace* _TIME_
	Wait this long for the processes that outlive a command, and then end them with a warning. The task
	fails if one was writing a result. The default is 30s. Where stdout is the result, the time starts when
	it is closed. A daemon that has its own session and uses no output of the task keeps running.

*--worker-timeout* _SECONDS_
	Drop a worker that is silent for this long. The default is 10.

*--skip-bad* _N_
	Skip up to _N_ records on which the mapper fails, or whose value sum, min, max or mean cannot read. A dangling link
	or a special file counts as one, and so does a whole file that changes or makes its command hang. Other hangs, and
	failures of a reducer, are never skipped. A job on lines or CSV fails if it has to skip every row that has a value.

*--stateful*
	The mapper may need any earlier record. See *The search for bad records*.

In addition to *--memory*, a task needs about ten copies of its largest record or joined row, keys above 64 KiB, a
decompression window and the application's own state. With *--sort-values* a reducer holds one value
from each of up to 256 map outputs. The coordinator's memory grows only with the number of files and
tasks.

# DATA OPTIONS

*--input-format lines*|*csv*|*jsonl*|*files*|*pairs*
	What an input record is.

*--growing*
	Read files that are being appended to; see *Growing files*.

*--record-size* _SIZE_
	Read records of a fixed size.

*--record-lines* _N_
	Read records of _N_ lines.

*--header*
	Treat the first record of each file as a header. Commands receive it at the start of every split,
	and applications never do. If the job names columns, the header may stand lower; see *Named columns*.

*--columns* _LIST_
	Give a built-in mapper only these columns, by name or number.

*--where* _CONDITION_
	Give a built-in mapper only the rows that meet the condition. See *Conditions*.

*--missing* _LIST_
	Read cells with one of these texts as empty, as in *--missing NA,-*. Spaces around a cell are ignored. It applies
	to every column that a built-in mapper or *--where* uses, and warns if it empties a key. An item _COLUMN_=_TEXT_
	applies to that column alone, as in *--missing price=NA,price=-*. Put a text that has an equals sign in double quotes.

*--csv-escape* _C_
	The character that escapes a quote inside CSV quotes.

*--decimal-mark .*|*,*
	Read numbers such as 1,234.5 (a point) or 1.234,5 (a comma). It applies to a summary, to *--where*, to the
	numeric keys of the mapper sort, and to the values that the mapper identity gives to sum, min, max or mean.

*--output-header*[=_TEXT_]
	Start each part with the header of the input, or with _TEXT_.

*--encoding* [*utf-8,*]_NAME_
	Convert the input from this encoding to UTF-8. With the prefix, convert only the files that are not valid UTF-8.

*--raw-input*
	Do not convert byte order marks, line endings or encodings.

*--no-decompress*
	Read compressed files as they are.

*--no-recursive*
	Skip the subdirectories of input directories.

*--pipe lines*|*pairs*
	The format that commands read and write.

*--key-fields* _N_
	The number of leading fields that form the key. The default is 1.

*--field-separator* _C_|*blanks*
	The character between fields. Without it, a job that names columns finds the separator of each file.
	With *blanks*, a built-in mapper other than join divides lines at runs of spaces and TABs, as *awk*(1) does, and a
	header is always the first line. A sort or filter keeps the spacing of its lines, unless it has *--columns* or
	*--missing*. A single space as _C_ causes a warning if a run of spaces moves a column that the job uses.

*--partition hash*|*range*|*field*:_N_
	Assign keys to parts by hash, in sorted ranges, or by the hash of their first _N_ fields.

*--sort-key* _KEY_
	Order keys as *sort -k* does, for example 2,2nr, or by a column, as in price:nr. It can be repeated.

*--limit* _N_
	With *--app sort*, write only the first _N_ rows, as one part.

*--sort-values*
	Sort the values of each key in byte order.

*--output-format lines*|*csv*|*pairs*|*raw*
	The format of the output parts. The default is lines of "key TAB value".

*--keep-formulas*
	Write every cell of CSV output unchanged, even if a spreadsheet would run it.

*--compress gzip*|*zstd*
	Compress the output parts, and add .gz or .zst to their names.

# SUMMARIES

*--app summary* groups the rows of a table and computes exact figures for each group, in one pass and within *--memory*.

*--by* _COLUMN_,...
	The columns whose bytes define a group, by name or number. Without it, the result is one row of totals.

*--compute* _FIGURE_,...
	*count* is the number of rows, and the default. *count*:_COLUMN_ counts the cells that are not empty. The other
	figures are *sum*, *min*, *max* and *mean*, each followed by a colon and a column.

Both options may be repeated. Put a name that contains a comma in double quotes.

Figures are printed as by the reducers of the same names, and a sum cannot overflow. Empty cells are left out. If a
group has no other cells, its sum is 0 and its minimum, maximum and mean are empty. A row with one unreadable cell is bad
as a whole.

*min* and *max* also take ISO dates such as 2024-05-31, 2024-05-31 08:15 and 2024-05-31T08:15:00.25+02:00, and print
them as they were written. A missing time is midnight, and a missing zone is UTC. A group with both dates and numbers in
one column fails the job.

The result has TABs and quotes like that of a join. Its header has names such as town, count and sum\_units. It is
written for *--output-header*, for CSV output with *--header*, and for a next job that has *--header*.

# JOINS

*--app join* joins the input with another table. Both are read with the same *DATA OPTIONS*, as lines or as CSV.

*--with* _FILES_...
	The other table: files, patterns or directories. *--include*, *--exclude* and *--files-from* do not apply to it.

*--on* _COLUMN_[=_COLUMN_],...
	The key, by names or numbers. The first column of a pair belongs to the input, and a single one applies to both
	tables. Several pairs, or several of these options, form a compound key. Put a name that contains a comma or an
	equals sign in double quotes.

*--join inner*|*left*|*anti*
	With inner, the default, the result has a row for each pair of matching rows. With left, it also has each row of
	the input that has no match, with empty fields appended. With anti, it has only those rows, and appends nothing.

A row of the result has the input's columns and then the other table's without its key, separated by TABs.
*--output-header* names them. If a table or the output is CSV, a field that starts with a quote or contains a TAB, CR or
LF is quoted as in CSV; *--input-format csv --field-separator '\\t'* reads such a result. Otherwise nothing is quoted,
and a row with a TAB inside a field is bad.

Keys are compared as bytes, after their quotes are removed. A key with an empty field matches nothing. Spaces around a
key are part of it, and cause a warning. The counter join:matched\_rows has the number of input rows with a match, and the
job warns if there is none.

The header, or else the first row, sets the number of columns of a table, and all its files must have the same columns.
A row that has more fields or lacks its key is bad, and *--skip-bad* applies to both tables. A shorter row gets empty
fields and causes a warning. Blank lines are ignored.

A table may consist of its header alone. If the other table has neither a header nor a row, the job fails, unless it is
an anti join without *--header*. If the input has neither, *--replace* does not delete earlier results.

If the other table fits into three quarters of *--memory*, each worker loads it once and nothing is sorted.
*--resume* then needs enough memory for it too. Otherwise both tables are shuffled, and may have any size. That also
happens if the other table has a bad row, or if a task would read more than 1,024 files. A task reads all files of the other
table, and up to a sixteenth of the input's files if those are small. *--dry-run* shows the method. The order of the
rows is not promised.

In a chain, a job knows the quotes and the header that a join has written, also after a sort. A join after *--then*
knows the format of a join, a summary, wc, ii, a reducer such as sum, or CSV output, so its options describe only
the other table. After any other job, they describe both tables.

Without *--with*, *--app join* runs a program of that name from PATH or a *--file*, unless that is the system's
*join*(1).

# ONE COMMAND FOR EACH FILE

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

## Updates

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

## Deleted inputs

*--delete* removes an input's results only if all of these hold:

- Its name no longer exists below any *--input*. A file that is merely excluded keeps its results.
- The run has the *--input* that the file came from. Several command lines can therefore share an output,
  and the summary counts the files of the others. Inputs with the same name share their results, which
  causes a warning.
- The same filesystem is mounted there. Otherwise a warning names the mount point, until that filesystem
  returns or its results have been moved out of the output.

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

# HOSTS

For each member, *--hosts cluster* tries an alias with that *HostName* in your ssh configuration, the member's
address, and then its host name. *--launcher* appends a worker's command line. Both serve a whole chain, and
Ctrl-C ends the workers everywhere.

A host that lacks one of the following is named in a warning, and the job fails only if no host remains:

- the same release, at this program's path or in PATH;
- the input, the output and the directory where commands run, at the same paths or in its own mount of
  the cluster;
- the same version of each file that a command names, unless *--file* ships it;
- TCP connections to the coordinator and the other workers;
- an identity that may write, unless the job has its own key. The job tries the host's
  QUORUMFS\_IDENTITY, the coordinator's path and then the mount's identity.

Tasks use the job's umask on every host. Their output gets the job's user and group, or a warning says
that it could not. The job also warns while a launcher such as *sbatch* has left it without workers.

Workers may join and leave at any time. One that is given an address instead of a job needs all files at
the coordinator's paths. One that loses its coordinator waits six times *--worker-timeout* for another.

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

A command inherits the job's umask, limits and ignored signals, and with *--local* also its open descriptors. If the
job has a terminal, the commands on that machine are part of the shell's job, as under *xargs -P*. They can prompt
for a password, and *kill 0* reaches the whole job. After Ctrl-Z, workers on other machines behave as if they had
lost their coordinator.

## Differences from a shell pipeline

A job warns, and names the remedy, if its options would give another result than a pipeline. For example, a
command's output gets a final newline unless the job has *--output-format raw*, a line without a TAB reaches the
reducer with a TAB after it, and each part is sorted by itself unless the job has *--partition range*.

# INPUT

## Files and splits

Directories and patterns skip names that begin with . or \_ at every level, with a warning. If the output lies
inside the input, they also skip the job's own results, including those of its earlier runs. To read a directory
that would be skipped, name it with *--input*.

Within a directory, symbolic links are followed only to files. Each file is read once, even through links or two mounts.

With *--input-format files*, each file is one record and one task, even if it is empty. A record in the
format *pairs* is a u32 key length and a u32 value length (both little-endian), the key and the value.
With *--record-lines* or *--record-size*, an incomplete last record fails the job.

A record belongs to the split that holds its first byte. Files that are compressed, need an encoding
conversion or contain pairs are split only by *--split-size auto*. *--task-records* refuses a compressed or
converted file that needs several tasks.

In a job with many files, small ones share a map task. The mapper still starts once for each file and sees that
file's name. A smaller *--split-size* gives more tasks.

## Tasks that fit the workers

*--split-size auto* gives each worker about six tasks, or two with a built-in mapper, and more if the input is large.
With *auto*, the job first logs in to each host that has no number in *--hosts* to count its processors. A resumed job
keeps its plan. In a chain, each job needs its own options.

A compressed or converted file gets at most two tasks for each worker. Each task decompresses the file from its start and
discards what precedes its share, so this pays only if the mapper is slower than the decompression.

Without *--split-size*, a job with a built-in mapper divides uncompressed input evenly among the workers, down to 2M
each. It does not if its parts could change, as with *--reducers 0*, another combiner or several ranges.

With several workers, the largest map tasks start first. If at least half of the workers are idle for more than three
seconds and a tenth of a phase, the job's last line names the cause and the option that helps.

## Growing files

With *--growing*, the job reads each file of *--input* up to the end of the last record that was complete when the job
was planned. A line without a line end is incomplete. A compressed file is read whole, at the size that it had then.
The last line of the job counts the bytes that it left.

The job fails if a file that it still has to read is renamed, replaced or shortened, or if the first or last 64 KiB of the
planned bytes change. Every host must see the file with the same inode number, as in a mount of the cluster; a copy counts as
a replacement. *--resume* reads the same bytes, but *mr task* makes a new plan.

## Selecting files

A file is read if it matches any *--include*, or there is none, and no *--exclude*. The summary counts the
others by their extensions. Patterns are those of the shell, including {a,b}, and are case-sensitive.

A pattern without a slash matches a file's own name, and in *--exclude* also that of any directory below the
input. One with a slash, such as raw/ or 2024/\*.jpg, matches at any depth, or with a leading slash only at the
top of the input. It may also begin with the input as you wrote it. It never matches a directory above all
inputs, so *--exclude /tmp* does not leave out an input that lies below /tmp. If absolute inputs have no
directory in common, it matches no directory above any of them. In a pattern with \*\*, wildcards also match
slashes.

*--files-from* reads one name from each line, or names separated by NULs if the list has any. The list *-* is
stdin. Blank lines and directories add nothing. A line may have either Unicode form of an accented letter.
With *--input* _DIR_, the files must lie below _DIR_, and
may be named relative to it. Without it, *mr each* names a result by the file's path below the current
directory, or else by its whole path.

## Text

- LF, CRLF and CR all end a line. A missing final newline is added.
- A byte order mark is removed, and selects UTF-8, UTF-16 or UTF-32. One on a later line is kept, with a
  warning.
- *--encoding* converts files without a byte order mark from any encoding in *iconv --list*. A byte
  sequence that cannot be converted fails the job. Converting a file that is valid UTF-8 and not just ASCII causes a warning.
- Invalid UTF-8 passes through with a warning that names the file.
- With *--raw-input*, only LF ends a line.

Pairs and fixed-size records are never converted. Whole files are converted only for wc, ii and grep, or
with *--encoding*. Offsets refer to the file itself, or to the decoded text if it was compressed or in
another encoding. A message about a record beyond the first 64 MiB of a file may give its offset instead
of its line.

## Compression

Archives and other known formats, such as zip, snappy, lz4 and ORC, are refused. Damaged data fails the
job, while extra bytes after a gzip or bzip2 stream cause a warning. An xz dictionary must fit into
*--memory*, and a zstd window into *--memory* rounded down to a power of two.

Text is recognized as compressed by its first bytes. Binary data may begin with any bytes, so it is decompressed
only if the file's name ends in one of these:

- .gz or .zst;
- .deflate, unless the job reads whole files;
- .bz2 or .xz, if the job has *--raw-input*.

## CSV and headers

CSV is never split inside a quoted field. The default separator is a comma. Commands receive records with their quotes, while
sort and identity remove the quotes from the fields that they use. Every byte inside quotes is kept,
including CR. An unclosed quote, or text after a closing one, fails the job with its file and line. The
mapper identity joins several *--key-fields* with TABs.

*--header* applies to CSV and to plain lines. A file whose header differs from the first file's fails a
job that uses sort or identity or copies the header, and causes a warning otherwise. With the mappers sort
and identity, *--sort-key* also takes _NAME_[,_NAME_][:_OPTS_]. With *--output-header*, a command's first
line is dropped if it repeats that header.

If *--columns* has only names, the files may order their columns differently. With names, a row with
more fields than the header is bad, and one with fewer causes a warning with its file and line.
A separator after the header's last column is ignored, with a warning, if no row of the file ends without one.

A spreadsheet saves an empty row as several empty fields. With *--header*, it counts as a blank line in a join, in a
summary, with *--where*, and where the mapper identity feeds a reducer such as count.

## JSON Lines

With *--input-format jsonl*, each line is a JSON object, and a column is a path of member names such as request.uri. The path
also matches a member whose own name has the dots. Names are case-sensitive, and a path cannot lead into an array.

Strings are decoded, numbers keep their digits, and arrays and objects are their text. So are NaN and Infinity, which Python
writes. Null and absent members are empty. A string such as "12.5" counts as a number, but the rules of *Numbers* do not apply.

A line is bad if it is not one valid object, has one of the job's paths twice, or nests more than 256 levels. Blank lines are
ignored. If no line has some path, the job fails after its tasks have run. Convert an array or indented JSON with *jq -c*.

The format serves a summary, and the other built-in mappers with *--columns*, whose rows have TABs and quotes like those of
a join. A join must follow after *--then*. Without *--columns*, *--map identity --reducers 0* copies the lines that pass *--where*.

## Conditions

A row must meet every *--where*. A condition names a column of the file, whether or not the job selects it. In a join, it
applies to the input. Quote it for the shell, and put a name that contains an operator in double quotes.

_COLUMN_=_TEXT_, _COLUMN_!=_TEXT_
	Compare the bytes of the cell, so 5 differs from 5.0. An empty _TEXT_ stands for an empty cell. The job warns if a
	cell differs only in its letter case, outer spaces or form of a number or date, and if no cell has the _TEXT_ of a !=.

_COLUMN_<_VALUE_, and likewise <=, > and >=
	Compare numbers, or dates as a summary does. An empty cell fails the condition. Any other text makes the row bad,
	unless it fails another condition. A date alone is midnight, so write day<2024-06-01 to include all times of May.

_COLUMN_~_REGEX_, _COLUMN_!~_REGEX_
	Search the cell for a pattern, as the application grep does.

## Named columns

With *--header* and a column name, each file is read in the way that gives it the named columns. If its first line
has them exactly, with the default separator or that of *--field-separator*, nothing is assumed. Otherwise the job
applies these rules, and prints a warning for each assumption:

- The separator is a comma, a semicolon or a TAB, or the character that a first line such as *sep=;* declares.
  *--field-separator* overrides both.
- A name that no column has exactly may differ in its letter case, if it then matches only one column.
- The header may be any of the first 1,000 lines, within 4 MiB. The lines above it are skipped. Each must start
  with # or have fewer filled cells than the header.

The job fails if the header fits with two separators, or if one of the next 20 lines fits as well. The files of a job
may differ in all these respects. Records that reach the output whole, as those of sort do, get the separator of the
first file. Quoted fields still need *--input-format csv*.

A first line with the exact names may still be a title. It is in doubt if one of the next 20 lines has the names too,
and either that line has more filled cells or the first starts with #. A job then fails unless it has
*--field-separator*, if it is a join or a summary, or uses count, min, max, mean, *--where*, *--missing* or *--limit*.
Any other job warns.

A job with *--header* that names no column obeys a *sep=* line too. It skips a title or comments in the first 16
KiB, with a warning, only if the line below them clearly is a header. For other files with a title, name a column.

A repeated header and a row of totals count like any other row, and keys that differ only in their spelling, such as
Oslo and OSLO, stay apart. A job that names columns warns of these, but compares only the first 1,000 keys of each
part.

## Numbers

These rules apply to a summary, to *--where*, to the values of the mapper identity, and to the numeric keys of the mapper
sort with *--header* or *--decimal-mark*. They concern a whole column of one file, including the rows that are filtered or
skipped. Commands must print plain numbers. A number never spans several fields, even if the separator is a comma.

With *--decimal-mark*, the other mark, a space or an apostrophe may separate the thousands, and a number that does not fit
is a bad record. Without it, a number is read if it has only one meaning, as 2,5 and 1,234.5 do. An ambiguous number fails
the job, even with *--skip-bad*:

- 1,234 is always ambiguous.
- 1.234 is ambiguous if its column has a number such as 2,5 or 1.234.567.
- 1.234 is also ambiguous in a file with semicolons, unless its column has a number such as 2.5. If *--field-separator*
  names the semicolon, a job other than a summary reads a decimal point and warns.

The last two rules need every split, so such a job fails only after its tasks have run. A job that reads both marks, in
any of its columns or files, warns.

A currency or percent sign is dropped if every number of the column has it, so 5% is read as 5. Otherwise a cell with a
sign is not a number. If files differ in the sign of one column, a sort or filter warns, and other jobs fail.

A later job of a chain can also fail on a number such as 1.200, if an earlier job has copied it from a table with
semicolons or decimal commas. Give *--decimal-mark* to the job that fails. A join, CSV output and the key of a
summary cause a warning when they copy such a number.

## CSV output

*--output-format csv* writes rows with commas, LF line ends and no byte order mark. A cell is quoted if it has a comma,
a semicolon, a TAB, a quote or a line end. The cells are the fields of the input if only the programs identity, sort,
sum, count, min, max and mean run, or a join or a summary. Each part then starts with the header if the job has *--header*. The
lines and pairs of other programs are divided at TABs. The _TEXT_ of *--output-header* is divided at TABs if it has
one, and is otherwise a row of CSV.

A cell that starts with =, +, - or @, apart from white space, gets an apostrophe in front, so that a spreadsheet
shows it as text. Numbers are exempt, also with a percent, dollar, euro, pound or yen sign, and *--keep-formulas*
exempts all cells. In a chain, only the last job adds apostrophes, and a job after CSV output reads CSV.

## The search for bad records

*--skip-bad* finds a bad record by running the mapper on parts of its split, which takes about ten runs for each
record. A mapper may need earlier records to accept later ones, so a sample of the records found is checked again
from the start of the split. If such a check fails, or with *--stateful*, all are checked, which takes quadratic
time. A failure that does not repeat skips nothing. A program may remember what it has read, so its output comes
from a run without the bad records.

A program can fail because its host is broken. A record is therefore skipped once it has failed on two hosts that
have both produced pairs in this job. Without two such hosts, every host tries the task.

*skipped\_records* counts the skipped records, and \_skipped in the output lists the file, offset, length and
reason, up to 1 MiB for each task.

# ORDER AND PATTERNS

Range boundaries come from running the mapper on a sample. For CSV and files that cannot be split, the
sample is up to 64 MiB from the starts of the splits.

The options of *--sort-key* are b, d, f, g, h, i, M, n, R, r and V. Unlike in sort(1), R shuffles the
keys the same way in every run. Fields are separated by *--field-separator*. With
CSV input, a key of several *--key-fields* is divided at TABs. A missing field or an invalid number
causes a warning.

With n or g, a key that names its column reads numbers exactly and with exponents, as a summary does. With these
options or h, other text follows the numbers and empty cells come last, also with r. A key that is given by its
position has the order of sort(1), where n reads an empty cell as 0.

The application grep takes POSIX extended regular expressions with \\w, \\s, \\b, \\< and \\>, and
compares Unicode characters in NFC. Its time is linear in the line length, except with back references
or a pattern too large for a 64 MiB automaton. These cause a warning, as do Perl escapes such as \\d,
which match only their letter.

By default, a pair goes to the part given by the 32-bit FNV-1a hash of its key, masked to 31 bits,
modulo *--reducers*.

Except in *--app sort*, different keys that tie on a *--sort-key*, such as *1* and *01*, follow in byte order, which keeps
equal keys together.

With *--reducers 0*, the mapper's output is copied in input order into at most 32 parts. Progress
reports show this as reduce tasks.

# OUTPUT

With *--replace*, the new output keeps the old one's owner, group, mode and ACLs. Only root can keep
another user as the owner, so other users get a warning. A job that cannot keep a group with rights of
its own is refused. A result that the command of *mr each* has made more private or executable stays so.

Even with *--force*, a job does not delete results because its input has no files. Nor does it replace a directory that
holds its input, if a file there was not read, was skipped, gave no result or has changed. Except in a join, a file of
zero bytes is valid input.

In a chain, a later job reads the lines or pairs exactly as the earlier one wrote them, unless it has
*--encoding*. It sees an *--output-header* only if it has *--header*. The final \_skipped,
skipped\_records and your own counters cover all jobs; the other counters describe the last one.

The events of *--json* are start, progress, note (which includes warnings), done and failed. In a chain, events
carry a stage and each job ends with stage\_done. *--dry-run* gives a plan event for each job. The event done
counts excluded\_files, and for an update unchanged\_files and deleted\_inputs. If another coordinator takes
over the job, the old one exits with 1.

The events done and stage\_done have the idle share of the workers' time in map\_idle and reduce\_idle, and any advice in
idle\_advice. With *--growing*, they count unfinished\_bytes and appended\_bytes.

Errors that retries overcome appear only with *--json*; the last line names their hosts.

## The account of rows

A job on a table reports what became of its rows: in its last line, in \_counters, and in the event done or stage\_done.
Each cause also gets a note with its first example. An example beyond 4 GiB of a file, or 64 MiB of a compressed or
converted one, has an offset instead of a line. Retried tasks count once.

table\_rows\_read
	The rows of the input. It is the sum of the next six counters.

table\_rows\_header, table\_rows\_blank, table\_rows\_filtered, table\_rows\_skipped
	Headers and the lines above them, blank rows that were ignored, and the rows that *--where* and *--skip-bad* left out.

table\_where\_1, table\_where\_2, ...
	The rows that each *--where* left out. A row counts for the first condition that it fails.

table\_rows\_unmatched
	The rows without a match in a join, also if a left or anti join writes them.

table\_rows\_used
	The rows that the mapper took, or in a join those with a match.

table\_other\_skipped
	The bad rows of *--with*.

table\_cells\_absent
	The cells of JSON Lines whose path a row lacks.

table\_cells\_altered
	The sum of table\_cells\_missing (emptied), table\_cells\_number (converted to a plain number), table\_cells\_sign
	(read without a sign) and table\_cells\_formula (given an apostrophe). They include the cells of *--with*,
	and those that *--where* tests, even in a row that it drops.

In a chain, the counters of earlier jobs have a prefix, as in job1\_table\_rows\_read.

# FAILURES

A resumed job keeps its finished reduce tasks. Finished map outputs stay in *--workdir* for at least ten
minutes, after which the next job there removes them.
If two running jobs have the same output, only the first to finish succeeds.

Of the stopped runs with the same output, the one that has finished the most tasks is kept until a job succeeds. A
new job removes it earlier if its input has changed, or if space or a quota is short, but *mr each* keeps the files
that it can use. A run on another machine counts as stopped once it has failed, or has been silent for six hours.

After a success, only that job's directory remains, with its logs and counters but no results. *mr status* and
*--resume* read it, and the next job removes it.

With *mr run --resume*, a changed mapper or combiner reruns all tasks, and a changed reducer the reduce tasks.

A task is stuck after *--task-timeout* without reading, writing (also to stderr) or counting. Suspended
time does not count. A task is slow if it takes three times as long as its peers for its size, and at
least 15 seconds.

A job fails when a task has failed *--attempts* times, or has lost its worker ten times as often as that. It
also fails when workers keep dying without finishing a task. A retry prefers another machine.

# HADOOP STREAMING

Each entry names options or properties of Hadoop, and then their equivalents.

\-mapper map.py, -combiner, -reducer
	*--map ./map.py*, *--combine*, *--reduce*

no -reducer, -reducer NONE
	*--reduce identity*, *--reducers 0*

\-reducer aggregate with LongValueSum or DoubleValueSum
	*--reduce sum*, without the prefix on the keys

\-numReduceTasks N, mapreduce.job.reduces
	*--reducers N*

\-file, -files
	*--file* for each file or directory; archives are not unpacked

\-cmdenv NAME=VALUE, -D for a script's own property
	*--set NAME=VALUE*

stream.num.map.output.key.fields
	*--key-fields*

mapreduce.map.output.key.field.separator
	*--field-separator*

stream.map.output.field.separator
	no equivalent: a TAB ends the key, and a line without one is all key

a CR before the LF in a script's output
	kept as data: with Python's *csv.writer*, set *lineterminator='\\n'*

KeyFieldBasedPartitioner with -k1,N
	*--partition field:N*

KeyFieldBasedComparator with -k1,1 -k2,2nr
	*--sort-key 1,1 --sort-key 2,2nr*

TotalOrderPartitioner
	*--partition range*

mapreduce.output.fileoutputformat.compress, mapreduce.input.fileinputformat.split.maxsize
	*--compress*, *--split-size*

mapreduce.task.timeout (milliseconds), mapreduce.map.maxattempts
	*--task-timeout* (seconds), *--attempts*

# LAB MODE

*quorumfs mr lab --help* lists the commands and files. *clean* deletes the job's files and also its inputs. The
intermediate files are streams of JSON objects with *Key* and *Value*. Each call between master and worker is one
connection, and a failed call moves its task to another worker.

# ENVIRONMENT

Commands receive these variables:

MR\_JOB, MR\_TASK, MR\_ATTEMPT
	The job ID, the task number and the attempt number.

MR\_INPUT\_FILE, MR\_INPUT\_OFFSET, MR\_INPUT\_BYTES
	The split that a mapper reads. The file has the same name on every worker. In a compressed or converted
	file, the numbers only give the share of the task.

MR\_INPUT\_PATH
	The path by which this worker opens that file, which differs if its mount point does.

my.top-n, my\_top\_n
	The value of *--set my.top-n=...*.

mapreduce\_job\_{id,maps,reduces}, mapreduce\_task\_{id,attempt\_id,partition,ismap}, mapreduce\_map\_input\_{file,start,length}
	As in Hadoop. Its older names, such as map\_input\_file, are set too.

Commands should open MR\_INPUT\_PATH. One that fails to open MR\_INPUT\_FILE runs again with this host's path in
that variable, unless the job has *--attempts 1*. A shared object always gets a path that it can open.

Programs also get the environment of the coordinator, which is *mr run* or the latest *--resume*.
A worker keeps only the variables that describe
its machine: HOME, USER, HOSTNAME, DISPLAY, SSH\_\*, SLURM\_\*, CUDA\_VISIBLE\_DEVICES, your own
MR\_WORKER\_\* and the others in mr/job/programs/environment.c. The environment is never stored, nor sent over
TCP without TLS. There, a worker started by hand uses its own. It is refused if its locale, TZ or a
variable that the programs or their scripts name differs from the job's; any other difference causes a
warning.

# FILES

A job keeps its state in .NAME.mr-ID beside the output NAME. A *--local* job writes none of these files there:

now/progress, now/progress.json
	The phase, finished tasks, workers, rate and time left.

now/tasks
	The state of each task; above 2,000 tasks, only running and failed ones.

now/counters, now/failed
	The counters so far, and why the last coordinator failed.

now/heaviest
	The ten keys with the most values, which explain a slow reducer.

stderr/PHASE-TASK-ATTEMPT
	The last 64 KiB of an attempt's stderr. A job that succeeds shows the end of up to three of these,
	the rarest messages first. An update then keeps at most 20.

Shared objects, each *--file* and the files that commands name are compared between hosts, and by *--resume*. A
name may begin with ~ or an environment variable, or follow cd DIR or Python's -m. Imported modules, names that
the command computes and binaries found through PATH are not compared. Programs in /usr/bin and the other system
directories may differ between hosts.

# TLS

A job that uses the network takes the first of these that applies:

. The identity from *--identity* or QUORUMFS\_IDENTITY.
. The identity of the output's mount, if the user can read it, as root can after *init* or *join*.
. A key that the job makes for itself. It does so for *--hosts*, and for *--launcher* on a cluster made by *init*.
. Plain TCP. The job warns, because anyone who can reach the port can join.

A key that is made for a job travels through ssh. With *--launcher* or *--listen*, it is also in the
job's directory while the job runs, where only the job's user can read it; mr worker JOB finds it there.
A job whose *--hosts* has a USER@ other than root also uses a key instead of the identity from init, and
so does one with an empty QUORUMFS\_IDENTITY.

A worker that is started by hand without an identity uses its mount's or this machine's, if the user can
read it. It drops that identity, with a warning, to join a job that uses plain TCP.

Coordinators and workers read the list of revoked certificates every second, from QUORUMFS\_CLUSTER or
else from the cluster that stores the job's output. If that fails, they warn and keep the last list. A
worker that is given only an address does not know that cluster yet, so it can check its coordinator
only if you set the variable or start it inside the mount.

# EXIT STATUS

The exit code is 0 on success, 1 if the job failed, and 2 for an invalid command line. Only a failed
*--update* may have published a part of its results. After Ctrl-C, a job dies of SIGINT, which a shell
reports as 130.

# SEE ALSO

*quorumfs*(1), and MAPREDUCE.md in the manual
