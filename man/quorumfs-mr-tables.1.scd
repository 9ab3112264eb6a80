quorumfs-mr-tables(1)

# NAME

quorumfs-mr-tables - summarize, join, filter and sort tables with MapReduce jobs

# SYNOPSIS

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app summary* [*--by* _COLUMN_,...] [*--compute* _FIGURE_,...] [_OPTIONS_]

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app join --with* _FILES_... *--on* _COLUMN_ [_OPTIONS_]

# DESCRIPTION

A table is CSV, JSON Lines, or lines that are divided into fields. *quorumfs-mr*(1) has the options and rules that apply
to all jobs.

A job needs no mapper if its options say what to do. With *--by* or *--compute* it is a summary, and with *--sort-key* a
sort. With only *--where* or *--columns*, it copies the selected rows in their order, or gives them to *--reduce*.

# TABLE OPTIONS

*--header*
	Treat the first record of each file as a header, and also each row that equals it. A row with its names fails the
	job if their order or case differs, or all are numbers. Commands get the header with every split, and applications never.

*--columns* _LIST_
	Give a built-in mapper only these columns, by name or number.

*--where* _CONDITION_
	Give a built-in mapper only the rows that meet the condition. See *Conditions*.

*--missing* _LIST_
	Read cells with one of these texts as empty, as in *--missing NA,-*. An item _COLUMN_=_TEXT_ applies to that
	column alone, and only such an item may empty a key. Put a text that has an equals sign in double quotes.

*--csv-escape* _C_
	The character that escapes a quote inside CSV quotes.

*--decimal-mark .*|*,*
	Read numbers such as 1,234.5 (a point) or 1.234,5 (a comma); see *Numbers*.

*--output-header*[=_TEXT_]
	Start each part with the header of the input, or with _TEXT_.

*--field-separator* _C_|*blanks*
	The character between fields. With *blanks*, a built-in mapper other than join divides lines at runs of spaces and
	TABs, as *awk*(1) does. Unless the job names columns, a missing field is empty. A single space as _C_ refuses a run
	of spaces that would move a column.

*--keep-formulas*
	Write every cell of CSV output unchanged, even if a spreadsheet would run it.

# SUMMARIES

*--app summary* groups the rows of a table and computes exact figures for each group, in one pass and within *--memory*.

*--by* _COLUMN_,...
	The columns that define a group, by name or number. Without it, the result is one row of totals.
	*minute:*, *hour:*, *day:* or *month:* before a column groups by that period; see *Periods*.

*--compute* _FIGURE_,...
	*count* is the number of rows, and the default. *count*:_COLUMN_ counts the cells that are not empty, and
	*distinct*:_COLUMN_ counts their different texts, which compare as keys do. The other figures are
	*sum*, *min*, *max* and *mean*, each followed by a colon and a column.

*--sort-key* _NAME_[:_OPTS_], *--limit* _N_
	Order the rows of the result, and write only the first _N_, as one part. A key is a column of the result, such as
	count:r, sum\_units or sum:units, or its position. Both sort by value.

The first three options may be repeated. Put a name that contains a comma in double quotes.

Figures are printed as by the reducers of the same names, and a sum cannot overflow. Empty cells are left out. If a
group has no other cells, its sum is 0 and its minimum, maximum and mean are empty. A row with one unreadable cell is bad
as a whole.

*min* and *max* also take *Times*, and print them as they were written. Numbers in the same group must be times of one
unit, or the job fails.

The result has TABs and quotes like that of a join. Its header has names such as town, count and sum\_units. It is
written for *--output-header*, for CSV output with *--header*, and for a next job that has *--header*.

## A summary of joined rows

With *--with* and *--on*, a summary groups the rows that a join would write; see *JOINS*. *--by* and *--compute* name the
columns of those rows, while *--where* applies to the input. For example, this sums the orders of each shop's town:

	--input orders.csv --with shops.csv --on shop --by town --compute sum:amount

The other table must fit into three quarters of *--memory*, and each of its rows must have the right number of fields.
Otherwise the job is refused; use *--app join*, and summarize after *--then*. An unreadable cell of the other table makes the rows
of the input bad that match it.

## Periods

Periods are in UTC, and are written as 2024-05-31T06:15, 2024-05-31T06:00, 2024-05-31 and 2024-05.
If the date and the time of day have adjacent columns, name a range, as in hour:day..time or hour:1..2.
A column that has the very name hour:ts takes precedence. In JSON Lines, such a member must occur in the first MiB of the
input, or be written in double quotes.

# SORTED GROUPS

With *--by* and *--reduce* _PROGRAM_, each group reaches one reducer whole, sorted by *--sort-key* and then in input order.
It need not fit into memory. As with *--by*, a key is a column of the input; without options, it sorts by value.

A line has the columns of *--by*, and then the others of *--columns*, with TABs and quotes like those of a join. Without
*--columns*, it has all others, or the whole line of JSON. CSV output and a next job read the reducer's lines with those quotes.

# JOINS

*--app join* joins the input with another table. Both are read with the same options, as lines or as CSV.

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
*--output-header* names them. If a table or the output is CSV, a field that starts with a quote or contains a TAB or a line
end is quoted as in CSV. Otherwise a row with a TAB inside a field is bad. The order of the rows is not promised.

A key with an empty field matches nothing. The counter join:matched\_rows has the number of input rows with a match. Without
a header, the first row sets the width of a table. *--skip-bad* applies to both tables. The other table must have a header
or a row, except in an anti join without *--header*.

Both tables may have any size, but the join is faster if the other one fits into three quarters of *--memory*.

A join after *--then* knows the format of a built-in program's result or of CSV output, so its options describe only
the other table. After any other job, they describe both tables.

# READING TABLES

## Cells and keys

Only *--input-format csv* reads quotes, and keeps every byte inside them. Its default separator is a comma. Other formats
fail if they would cut a quoted field that the job uses. An unclosed quote, or text after a closing one, fails the job; in a
log with spaces, it only makes that line bad.

A key of a summary, a join, sorted groups or the mapper identity loses the spaces around it, unless they are inside its
quotes, and compares in Unicode's form NFC. Oslo and OSLO differ, and so do 1 and 01.

## Bad rows

These rows fail a job that uses columns, unless *--skip-bad* leaves them out:

- The row has more or fewer fields than the header. A separator after the last column is ignored if every row has one.
- It is the last row apart from footnotes, and its first cell is a label such as Total.
- A cell that the job uses is not UTF-8, or not the number or time that it needs.

Blank lines and the empty rows of a spreadsheet are not bad. A job that uses columns also fails if no file has a header. All files
must have the same header, unless the job selects its columns by name.

## JSON Lines

With *--input-format jsonl*, each line is a JSON object, and a column is a path of member names such as request.uri. The path
also matches a member whose own name has the dots. Names are case-sensitive, and a path cannot lead into an array.

Strings are decoded, numbers keep their digits, and arrays and objects are their text. So are NaN and Infinity, which Python
writes. Null and absent members are empty. A string such as "12.5" counts as a number, but the rules of *Numbers* do not apply.

A line is bad if it is not one valid object, has one of the job's paths twice, or nests more than 256 levels. Blank lines are
ignored. A path that no line has fails the job, unless conditions on other paths leave no row, or the job has
*--where* _PATH_*!=*. Convert an array or indented JSON with *jq -c*.

The format serves a summary, and the other built-in mappers with *--columns*, whose rows have TABs and quotes like those of
a join. A join must follow after *--then*, and its *--with* needs a job of its own. Without *--columns*, a filter and a sort keep their lines whole.

## Conditions

A row must meet every *--where*. A condition names a column of the file, whether or not the job selects it. In a join, it
applies to the input. Quote it for the shell, and put a name that contains an operator in double quotes.

_COLUMN_=_TEXT_, _COLUMN_!=_TEXT_
	Compare the cell as a key. An empty _TEXT_ stands for an empty cell. A cell such as 5.0 for the _TEXT_ 5 fails the
	job, unless another condition drops its row.

_COLUMN_<_VALUE_, and likewise <=, > and >=
	Compare numbers or *Times*. An empty cell fails the condition. Any other text makes the row bad,
	unless it fails another condition. A date as _VALUE_ is midnight, so write ts<2024-06-01 to include all of May. With a
	column that has only dates, it compares days.

_COLUMN_~_REGEX_, _COLUMN_!~_REGEX_
	Search the cell for a pattern, as the application grep does.

## Times

Conditions, periods, *min*, *max* and the sort option t read the same times:

- A date is 2024-05-31, 2024/05/31, 20240531 or 31/May/2024. A time of day such as 8:15 pm or 08:15:00.25 may follow, and
  then a zone such as Z, -03, +02:00 or CEST. The default is UTC. Brackets may enclose it all.
- A number is 20240531081500, or counts seconds, milliseconds, microseconds or nanoseconds since 1970. Its length
  gives the unit, from 1973 to 2286. Two numbers are compared as numbers, except by t.

Where spaces divide the fields, a time continues in the next ones. In other tables, only a range such as day,time:t or
hour:day..time joins columns.

A row is bad if its time is uncertain: a number such as 240531, a zone such as CST, ET or Europe/Paris, a following -10,
or a date without the time of day that the result needs. The job fails if a column counts in several units, or if only some of the
numbers after its times can be zones, or all are like +2. 0 is the start of 1970. A column of numbers such as 2024053108, which may be
dates with an hour, fails the job.

## Sort keys

With the mappers sort and identity, *--sort-key* takes _NAME_[,_NAME_][:_OPTS_]. If a number is the name of another column,
write 2,2r for the position or 2:r for the name.

Without options or with r alone, a name sorts by value, as does a field of JSON Lines. Values are numbers, dates, or times
of day and durations such as 9:55. Other text follows them in byte order, and empty cells come last, also with r. A date that
the job cannot read, such as 12/31/2023, makes its row bad, as do (500), 500-, and with *--limit* 9 kg.
A column that mixes these kinds, or currency signs, fails the job.

The options n and g read only numbers, and t only times. Any other cell with a digit then makes its row bad. The option b
compares text.

## Named columns

With *--header* and a column name, each file is read in the way that gives it the named columns, with a warning for each
assumption:

- The separator is a comma, a semicolon or a TAB, or the character that a first line such as *sep=;* declares.
  *--field-separator* overrides both.
- A name that no column has exactly may differ in its letter case.
- The header may be any of the first 1,000 lines, below comments or lines with fewer cells.

The job fails if a file has two such readings. Records that reach the output whole get the separator of the first file.

Without a column name, only blank lines and *sep=* may precede the header.

## Numbers

These rules apply to the cells that built-in programs read as numbers. Commands must print plain numbers.

With *--decimal-mark*, the other mark, a space or an apostrophe may separate the thousands, and a number that does not fit
makes its row bad. Without it, a number is read if it has only one meaning, as 2,5 and 1,234.5 do. An ambiguous number fails
the job, even with *--skip-bad*:

- 1,234 is always ambiguous, and so is 1.234 in a column that has a decimal comma.
- Unless its column has a number such as 2.5, 1.234 is also ambiguous in a file with semicolons, or if the job reads a
  decimal comma anywhere.

This doubt passes along a chain, and to the reader of a saved result through table\_numbers\_in\_doubt in \_counters.

A currency or percent sign is dropped if every number of the column has it, so 5% is read as 5. Different signs fail the job.

# OUTPUT

## CSV output

*--output-format csv* writes rows with commas, LF line ends and no byte order mark. Built-in programs for tables keep the
cells and the header of the input. The lines of other programs are divided at TABs. The _TEXT_ of *--output-header* is divided at
TABs if it has one, and is otherwise a row of CSV.

A cell that starts with =, +, - or @ and is no number gets an apostrophe in front, so that a spreadsheet shows it as
text. In a chain, a later sort or filter reads the cells without it and adds it again. A command at the end of the chain gets it.

## The account of rows

A job on a table reports what became of its rows: in its last line, in \_counters, and in the event done or
stage\_done. Retried tasks count once.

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

# SEE ALSO

*quorumfs-mr*(1), *quorumfs-mr-each*(1), and MAPREDUCE.md in the manual
