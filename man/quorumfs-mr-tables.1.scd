quorumfs-mr-tables(1)

# NAME

quorumfs-mr-tables - summarize, join, filter and sort tables with MapReduce jobs

# SYNOPSIS

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app summary* [*--by* _COLUMN_,...] [*--compute* _FIGURE_,...] [_OPTIONS_]

*quorumfs mr run --input* _FILES_... *--output* _DIR_ *--app join --with* _FILES_... *--on* _COLUMN_ [_OPTIONS_]

# DESCRIPTION

A job reads a table if it has *--header*, *--input-format csv* or *jsonl*, or an option that divides or selects
columns. Any other job compares its keys byte by byte, and this page does not apply to it. *quorumfs-mr*(1) has the
options and rules that apply to all jobs.

A job needs no mapper if its options say what to do. With *--by* or *--compute* it is a summary, and with *--sort-key* a
sort. With only *--where* or *--columns*, it copies the selected rows in their order, or gives them to *--reduce*.

# TABLE OPTIONS

*--header*
	Treat the first record of each file as a header. A mapper that is a shell command gets the header at the start of
	every split. A built-in mapper or one in C does not get it as a row.

*--type* _COLUMN_=*text*|*number*|*time*[:_FORMAT_[@_YEAR_][@_ZONE_]]
	Say how a column sorts and compares; see *Types*. It may be repeated.

*--fill-rows*
	Give a row that is shorter than the header empty cells at its end.

*--comment* _C_
	Leave out the lines that start with this character. Quotes have no meaning in such a line.

*--columns* _LIST_
	Give a built-in mapper only these columns, by name or number.

*--where* _CONDITION_
	Give a built-in mapper only the rows that meet the condition. See *Conditions*.

*--missing* _LIST_
	Read cells with one of these texts as empty, as in *--missing NA,-*. An item _COLUMN_=_TEXT_ applies to that column
	alone. Key columns need that form, because a key such as NA could mean Namibia. Put a text that has an equals sign
	in double quotes.

*--csv-escape* _C_
	The character that escapes a quote inside CSV quotes.

*--decimal-mark .*|*,*
	Read numbers such as 1,234.5 (a point) or 1.234,5 (a comma); see *Numbers*.

*--output-header*[=_TEXT_]
	Start each part with the header of the input, or with _TEXT_.

*--field-separator* _C_|*blanks*
	The character between fields. With *blanks*, a built-in mapper other than join divides lines at runs of spaces and
	TABs, as *awk*(1) does. If the job selects columns by number, a field that a line lacks is then empty. If _C_ is a
	single space, the job fails on an extra space anywhere before a column that it uses.

*--keep-formulas*
	Write every cell of CSV output unchanged, even if a spreadsheet would run it.

# SUMMARIES

*--app summary* groups the rows of a table and computes exact figures for each group, in one pass and within *--memory*.

*--by* _COLUMN_,...
	The columns that define a group, by name or number. Without it, the result is one row of totals.
	A prefix such as *day:* groups by a period; see *Periods*.

*--compute* _FIGURE_,...
	*count* is the number of rows, and the default. *count*:_COLUMN_ counts the cells that are not empty, and
	*distinct*:_COLUMN_ counts their different texts, which compare as keys do. The other figures are
	*sum*, *min*, *max* and *mean*, each followed by a colon and a column.

*--sort-key* _NAME_[:_OPTS_], *--limit* _N_
	Order the rows of the result, and write only the first _N_, as one part. _NAME_ is the name or position of a column
	of the result, such as sum\_units or sum:units. Numbers sort by value; see *Sort keys*.

The first three options may be repeated. Put a name that contains a comma in double quotes.

Figures are printed as by the reducers of the same names, and a sum cannot overflow. Empty cells are left out. If a
group has no other cells, its sum is 0 and its minimum, maximum and mean are empty.

*min* and *max* also take *Times* and columns with a *--type*, and print such cells as they were written. Without a
type, a mixture of dates and numbers fails the job.

The cells of the result are separated by TABs, and quoted as described under *JOINS*. Its columns have names such as
town, count and sum\_units. The result begins with these names if you give *--output-header*, or both *--header* and
*--output-format csv*. A next job that has *--header* gets them too.

## A summary of joined rows

With *--with* and *--on*, a summary groups the rows that a join would write; see *JOINS*. *--by* and *--compute* name the
columns of those rows, while *--where* applies to the input. For example, this sums the orders of each shop's town:

	\--input orders.csv --with shops.csv --on shop --by town --compute sum:amount

The other table must fit into three quarters of *--memory*, and each of its rows must have the right number of fields.
Otherwise the job is refused; use *--app join*, and summarize after *--then*. If a cell of the other table is
unreadable, each input row that matches its row counts as bad.

## Periods

The periods *minute:*, *hour:*, *day:*, *week:*, *month:* and *year:* are written as 2024-05-31T06:15, 2024-05-31T06:00,
2024-05-31, 2024-W22, 2024-05 and 2024. Weeks are those of ISO 8601. A period is in UTC unless a zone follows its column,
as in *--by day:ts@Europe/Paris*. It is written without an offset, so a repeated hour is one group.

If the date and the time of day have adjacent columns, name a range, as in hour:day..time or hour:1..2. If a column's own
name is hour:ts, put it in double quotes.

# SORTED GROUPS

With *--by* and *--reduce* _PROGRAM_, each group reaches one reducer whole, sorted by *--sort-key* and then in input order.
It need not fit into memory. Here *--sort-key* names a column of the input; see *Sort keys*.

Each line that the reducer gets begins with the columns of *--by*. The other columns follow, or only those of
*--columns* if you give it. For JSON Lines without *--columns*, the whole line of JSON follows. The cells are
separated by TABs, and quoted as described under *JOINS*. The reducer should quote its own output in the same way if
it goes to CSV output or to a next job.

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

A row of the result begins with the input's columns. The other table's columns follow, except for its key. The
columns are separated by TABs, and *--output-header* names them. If a table or the output is CSV, a field that
starts with a quote or contains a TAB or a line end is quoted as in CSV. Otherwise a row with a TAB inside a field
is bad. The order of the rows is not promised.

A key with an empty field matches nothing. The counter join:matched\_rows has the number of input rows with a match. Without
a header, the first row sets the width of a table. *--skip-bad* applies to both tables. The other table may be
completely empty only in an anti join without *--header*.

Both tables may have any size, but the join is faster if the other one fits into three quarters of *--memory*.

A join after *--then* knows the format of its input if the previous job wrote CSV or was a built-in program for
tables. Options such as *--input-format* then describe only the table of *--with*.

# READING TABLES

## Cells and keys

Only *--input-format csv* reads quotes, and keeps every byte inside them. Its default separator is a comma. The keys of a
summary, a join, sorted groups and the mapper identity compare in Unicode's form NFC.

[[ *Input*
:[ *Result*
|  Spaces around a key
:  They are dropped, unless they are inside its quotes.
|  Oslo, OSLO and Oslo., or 1 and 01
:  These are different keys. With a *--type*, equal numbers or times are one key.
|  A separator inside quotes, without *--input-format csv*
:  The job fails if it uses that field.
|  An unclosed quote, or text after a closing one
:  The job fails. If spaces separate the fields, as in a log, only that row is bad.

## Bad rows

A bad row fails a job that uses columns, unless *--skip-bad* leaves it out.

[[ *Input*
:[ *Result*
|  More fields than the header
:  The row is bad, unless the job only counts rows.
|  Fewer fields, as in a comment or a footer
:  The row is bad; see *--fill-rows* and *--comment*.
|  A separator after the last column
:  It is ignored if every row has one.
|  The last row with a number, if it has a label such as Total, in CSV or below a header
:  The row is bad, as is one such as Average below it. To accept it, give that column the type text. It is also accepted if one of the 1,000 rows before it has the same label.
|  A NUL, or a used cell that is not UTF-8 or not the number or time that the job needs
:  The row is bad.
|  A blank line, or an empty row of a spreadsheet
:  It is not bad.
|  The header again, in a table with several columns
:  That row is left out. The job fails instead if the names are all numbers, or are repeated in another order or letter case.
|  The header again, in a table with one column
:  The job fails without a *--type*. With the type text, the row is data. With another type, it is left out.
|  Files with different headers
:  The job fails, unless it selects its columns by name.
|  Only empty files, with *--header*
:  The job fails.

## Types

*--type* applies to keys, sort keys, conditions, periods, *distinct*, *min* and *max*. A _FORMAT_ has the
conversions of *strptime*(3), except %Z, %n, %t and weeks. %s cannot be combined with anything else. After a point,
comma or colon, %f reads a fraction of a second, which a cell may omit. If the format has a day or month but no
year, append the year, as in %b %d@2024.

A cell must follow the format exactly, apart from letter case, spaces and leading zeros. For example, %d.%m.%Y accepts
1.2.2024 but not 1.2.24. A leading zero may be omitted only if separators delimit the number.

A _ZONE_ is a name from /usr/share/zoneinfo, which each host must have. The value of a condition then needs the
format of the cells, or an offset such as Z. A row is bad if its time falls into the hour that is skipped in spring. A time in the repeated hour of autumn is ambiguous, and
fails the job if that may change the result. To choose one of the two times, add @earlier or @later after the zone.

A key is printed in one spelling. For example, 5.0 and 5e0 become 5, and the format %m/%d/%Y prints 1/2/2024 as
01/02/2024. Without a _FORMAT_, a time is printed as 2024-05-31T06:15:00Z, and midnight as a plain date.

In a join, *--type price=number* applies to each table that has a column named price. A column number, as in *--type
3=number*, refers to the columns of the joined row. If only one column of an *--on* pair has a type, both use it.

After a mapper of your own, a type applies only to *--sort-key*, and _COLUMN_ is the number of a field that it prints.

[[ *Cells*
:[ *Type*
|  02134 and 02134-1234
:  zip=text
|  5, 5.0 and 5e0, which are then equal
:  n=number
|  12/31/2024
:  day=time:%m/%d/%Y
|  31.12.2024 08:15 +0100
:  'ts=time:%d.%m.%Y %H:%M %z'
|  2022-07
:  month=time:%Y-%m
|  0 and 2024053108, as seconds since 1970
:  ts=time:%s
|  Jan 9 15:11:00, as in syslog
:  '1=time:%b %d %T@2024'
|  2024-12-31 08:15:00.25 ET
:  'ts=time:%F %T.%f ET@America/New\_York'

## Chains

If a job after *--then* is built in and selects columns, it reads them as the job before it wrote them. Each column that
was copied, or is a key, a minimum or a maximum, keeps its type, and a period keeps its time zone. The job gets the header if it names a column. Its own
*--input-format*, *--field-separator* and *--type* take precedence.

## JSON Lines

With *--input-format jsonl*, each line is a JSON object, and a column is a path of member names such as request.uri. The path
also matches a member whose own name has the dots. Names are case-sensitive, and a path cannot lead into an array.

Strings are decoded, and numbers keep their digits. An array, an object, NaN and Infinity are read as text.
Null and absent members are empty. A string such as "12.5" counts as a number, but the rules of *Numbers* do not apply.

A line is bad if it is not one valid object, has one of the job's paths twice, or nests more than 256 levels.
If no line has one of the job's paths, the job fails, because the path is probably mistyped. If the path may
be absent, select the lines that have it with *--where* _PATH_*!=*. Convert an array or
indented JSON with *jq -c*.

A summary reads JSON Lines directly. A filter or a sort writes whole lines of JSON. With *--columns*, a built-in
mapper turns each line into a row of those cells, separated by TABs and quoted as described under *JOINS*.

A join cannot read JSON Lines. Convert its input with *--columns*, and join after *--then*. Convert the table of
*--with* in a separate job first.

## Conditions

A row must meet every *--where*. A condition names a column of the file, whether or not the job selects it. In a join, it
applies to the input. Quote it for the shell, and put a name that contains an operator in double quotes.

[[ *Condition*
:[ *Result*
|  town=Oslo, town!=Oslo
:  The cell is compared as a key, or by its *--type*.
|  town=
:  Only an empty cell matches.
|  n=5, without a *--type*
:  A cell such as 5.0 fails the job. To compare numbers, add *--type n=number*.
|  n<5, and likewise <=, > and >=
:  It compares numbers or *Times*, or by the *--type*. A row with an empty cell is left out.
|  n<5, and a cell such as abc
:  The row is bad, unless another condition leaves it out.
|  ts<2024-06-01
:  A date is midnight, so this includes all of May. If the column has only dates and no *--type*, the days are compared.
|  uri~_REGEX_, uri!~_REGEX_
:  The cell is searched as by the application grep.

## Times

Conditions, periods, *min*, *max* and the sort option t read these times without a _FORMAT_:

[[ *Input*
:[ *Result*
|  2024-05-31, 2024/05/31, 20240531, 31/May/2024
:  It is a date. Brackets may enclose a time.
|  20240531081500
:  It is a date with its time of day.
|  8:15 pm or 08:15:00.25 after a date
:  It is the time of day.
|  Z, -03, +02:00 or CEST after that
:  It is the zone. The default is UTC.
|  1717143300, also with 3, 6 or 9 more digits
:  It is the seconds, milliseconds, microseconds or nanoseconds since 1970, for the years 1973 to 2286.
|  Two numbers that are compared with each other
:  They are compared as plain numbers. Only the sort option t reads them as times.
|  Other text or numbers, or a date where a time of day is needed
:  The row is bad.
|  2024053108, or a zone such as CST, +2 or -10
:  It has several meanings, so the job fails without a _FORMAT_.
|  A column that mixes seconds and milliseconds, or times that are followed by +02 (a zone) in one row and +25 (no zone) in another
:  The job fails.

If spaces divide the fields, a time can span several of them, as in 2024-05-31 08:15:00 +0200. Name only its first
field. In other tables, give the range of columns, as in *--sort-key day,time:t* or *--by hour:day..time*.

## Sort keys

With the mappers sort and identity, *--sort-key* takes _NAME_[,_NAME_][:_OPTS_]. A column can have a number as its
name, such as 2. The key 2:r then means that column, and 2,2 means the second column.

Without options or with r alone, a column sorts by its *--type*. Without a type, the cells of a named column or
of a field of JSON Lines decide the order:

[[ *Cells*
:[ *Result*
|  Only numbers, only dates, or only times written like 9:55, like 9:55:30 or like 9:55 pm
:  They sort by value.
|  Only text
:  It sorts in byte order.
|  A mixture of these kinds or of currencies, or cells that only resemble values, such as 9 kg, (500) or 12/31/2023
:  The job fails, and names the remedy, such as *--missing* or a *--type*.
|  Empty cells
:  They come last, also with r.

The options n and g read only numbers, and t only times, by the column's _FORMAT_ if it has one. A cell without any
digit, such as n/a, sorts after those values. An unreadable cell that has a digit makes its row bad. The option b
compares text.

## Named columns

If a job has *--header* and names a column, it works out the layout of each file from that name. It warns of each
assumption:

- The separator is a comma, a semicolon or a TAB, or the character that a first line such as *sep=;* declares.
  *--field-separator* overrides both.
- If no column has exactly that name, letter case is ignored.
- The header may be any of the first 1,000 lines, below comments or lines with fewer cells.

If the job cannot tell which separator or which header line is meant, it fails and shows both candidates. If files
have different separators, the rows that the job copies to its output all get the separator of the first file.

Without a column name, only blank lines and *sep=* may precede the header. A title fails the job.

## Numbers

These rules apply to the cells that built-in programs read as numbers. Commands must print plain numbers.

*--decimal-mark* chooses the point or the comma. The other one, a space or an apostrophe may then separate the
thousands. A number in any other form makes its row bad. Without the option, an ambiguous number fails the job, even
with *--skip-bad*:

[[ *Input*
:[ *Result*
|  2,5 or 1,234.5
:  It has one meaning, and is read.
|  1,234 anywhere, or 1.234 in a column with a decimal comma
:  It is ambiguous.
|  1.234, if the file has semicolons or the job has read a decimal comma
:  It is ambiguous, unless its column has a number such as 2.5.
|  5% or $5
:  It is 5. The job fails if the numbers that it uses from one column differ in such a sign.

If a job copies a table with semicolons or decimal commas, 1.234 stays ambiguous for a later job that reads its result.
The counter table\_numbers\_in\_doubt records that.

# OUTPUT

## CSV output

*--output-format csv* writes rows with commas, LF line ends and no byte order mark. Built-in programs for tables keep the
cells and the header of the input. The lines of other programs are divided at TABs. The _TEXT_ of *--output-header* is divided at
TABs if it has one, and is otherwise a row of CSV.

A cell that starts with =, +, - or @ and is no number gets an apostrophe in front, so that a spreadsheet shows it as
text. In a chain, only the last job that writes CSV adds them. A shell command after that job reads them as a part
of its input. None are added if a later built-in job converts the rows to another format.

## The account of rows

A job on a table reports what became of its rows: in its last line, in \_counters, and in the event done or
stage\_done. Retried tasks count once.

table\_rows\_read
	The rows of the input. It is the sum of all other counters that begin with table\_rows.

table\_rows\_header, table\_rows\_blank, table\_rows\_filtered, table\_rows\_skipped
	The first counts headers, the lines above them and comments. The others count ignored blank rows, and the rows that
	*--where* and *--skip-bad* left out.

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
	(stripped of a currency or percent sign) and table\_cells\_formula (given an apostrophe). They include the cells of
	*--with*, and those that *--where* tests, even in a row that it drops.

In a chain, the counters of earlier jobs have a prefix, as in job1\_table\_rows\_read.

# EXAMPLES

Sum the orders of each shop, and list the ten largest sums:

```
quorumfs mr run --input orders.csv --output top --input-format csv --header \\
    --by shop --compute sum:amount --sort-key sum_amount:r --limit 10
```

Sum them by the town that another table gives for each shop:

```
quorumfs mr run --input orders.csv --output towns --input-format csv --header \\
    --with shops.csv --on shop --by town --compute sum:amount
```

Sort the orders since 2024 by dates that are written as 31.12.2024:

```
quorumfs mr run --input orders.csv --output recent --input-format csv --header \\
    --type day=time:%d.%m.%Y --where 'day>=2024-01-01' --sort-key day
```

# SEE ALSO

*quorumfs-mr*(1), *quorumfs-mr-each*(1), and MAPREDUCE.md in the manual
