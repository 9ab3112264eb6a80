"""The advice about tables, in the form of the rows in mr_advice.py.

The input is a text, or the texts of several files by their names. A correction may be a pair of new input and options.
A row of FORMAT_ROWS is followed in each input format that it names."""
import json
import re

SUM = "--map identity --reduce sum"
CSV = "--input-format csv --header"
JOIN = "--app join --with other --on k"
BY_NUMBER = "--app join --with other --on 1 --input-format csv"
TOTAL = "--app summary --by k --compute sum:v"
PAIRS = "b\t1\na\t2\n"
SORTED = "a\t2\nb\t1\n"
TABLES = {"in": "k\tv\na\t1\n", "other": "k\tw\na\t2\n"}
JOINED = "a\t1\t2\n"
LOG = '1.2.3.4 [31/May/2024:08:15:00 +0000] "GET /a HTTP/1.1" 200 "7" "A b"\n'
ZEEK = "#path\tconn\n#fields\tk\tport\tv\tother\n#types\ta\tb\tc\td\na\t80\t1\t9\na\t81\t2\t9\n#close\tnow\n"
LOG_FORMAT = "--input-format csv --field-separator blanks"

# The options, and the separator between the cells of a row.
FORMATS = {"lines": ("--header", "\t"), "csv": (CSV, ","), "blanks": ("--field-separator blanks --header", " "),
           "log": (LOG_FORMAT + " --header", " "), "jsonl": ("--input-format jsonl", "\t")}
ALL = " ".join(FORMATS)
TEXT = "lines csv blanks log"


def render(form, table):
    """A table has slashes between its rows and bars between its cells. A row that starts with ! is copied."""
    if isinstance(table, dict):
        return {name: render(form, text) for name, text in table.items()}
    names, *rows = (row.split("|") for row in table.split(" / "))
    separator = FORMATS[form][1]

    def cell(text):
        if form == "jsonl":
            return text if re.fullmatch(r"-?\d+(\.\d+)?", text) else json.dumps(text)
        return f'"{text}"' if separator in text else text

    def line(row):
        if row[0].startswith("!"):
            return row[0][1:]
        if form == "jsonl":
            return "{" + ",".join(f'"{name}":{cell(text)}' for name, text in zip(names, row)) + "}"
        return separator.join(map(cell, row))
    return "".join(line(row) + "\n" for row in (rows if form == "jsonl" else [names, *rows]))


# Each has the formats first. In the output, ~ stands for the separator of the format.
FORMAT_ROWS = [
    (ALL, "k|v / a|1 / a|NA", TOTAL, "--missing v=NA reads", "+--missing v=NA", "a\t1\n"),
    (ALL, "k|v / a|1 / a|NA", TOTAL, "--skip-bad N leaves", "+--skip-bad 1", "a\t1\n"),
    (ALL, "k|v / a|1 / a|NA", SUM + " --columns k,v", "--missing v=NA reads", "+--missing v=NA", "a\t1\n"),
    (ALL, "k|v / a|1 / b|NA", "--columns k --where v>0", "--missing v=NA reads", "+--missing v=NA", "a\n"),
    (ALL, "t / 1717143300 / NA", "--by day:t", "--missing t=NA reads", "+--missing t=NA", "\t1\n2024-05-31\t1\n"),
    (ALL, "t / 2024053108", "--by day:t", "give --type NAME=time:%Y%m%d%H", "+--type t=time:%Y%m%d%H",
     "2024-05-31\t1\n"),
    (ALL, "t / 2024053108", "--by day:t", "NAME=time:%s for seconds", "+--type t=time:%s", "2034-02-20\t1\n"),
    (ALL, "t / 2024-05-31T23:00 / 2024-06-01T01:00", "--type t=time:%FT%R@Europe/Berlin --where t>=2024-06-01 "
     "--compute count", "write 2024-06-01T00:00:00+02:00 for the first",
     "--type t=time:%FT%R@Europe/Berlin --where t>=2024-06-01T00:00:00+02:00 --compute count", "1\n"),
    (ALL, "t / 0", "--by day:t", "NAME=time:%s for seconds", "+--type t=time:%s", "1970-01-01\t1\n"),
    (ALL, "t / 0", "--by day:t", "name a placeholder with --missing", "+--missing t=0", "\t1\n"),
    (ALL, "t / 1600000000 / 1717143300", "--columns t --where t>=20240531", "write the condition with a date",
     "--columns t --where t>=2024-05-31", "1717143300\n"),
    (ALL, "t / 1717143300 / 1600000000000", "--by day:t", "name a placeholder with --missing",
     "+--missing t=1600000000000", "\t1\n2024-05-31\t1\n"),
    ("lines csv", "d|t / 2024-05-31|8:15", "--by hour:d", "as in hour:DATE..TIME", "--by hour:d..t",
     "2024-05-31T08:00\t1\n"),
    (ALL, "t / 240531", "--by day:t", "--type NAME=time:%y%m%d", "+--type t=time:%y%m%d", "2024-05-31\t1\n"),
    (ALL, "k|t / a|2024-05-31 / b|1000000000", "--by k --compute max:t --sort-key max_t", "give --type t=text",
     "+--type t=text", "b\t1000000000\na\t2024-05-31\n"),
    ("csv", "t / 2024-05-31 / 1000000000", "--reduce sort --sort-key t", "give --type t=text", "+--type t=text",
     "1000000000\n2024-05-31\n"),
    (ALL, "t / 12/31/2024", "--by day:t", "give --type t=time:%m/%d/%Y", "+--type t=time:%m/%d/%Y", "2024-12-31\t1\n"),
    (ALL, "v / 10/1/2024 / 9/1/2024", "--columns v --sort-key v", "where FORMAT is '%m/%d/%Y' or",
     "+--type v=time:%m/%d/%Y", "9/1/2024\n10/1/2024\n"),
    ("csv", "v / 31.12.2023 / 2024-01-01", "--sort-key v:r",
     "write all cells in one way, and give --type v=time:FORMAT",
     ("v / 31.12.2023 / 01.01.2024", "+--type v=time:%d.%m.%Y"), "01.01.2024\n31.12.2023\n"),
    ("csv", "v / 1 / none", "--sort-key v", "; give --missing v=none", "+--missing v=none --where v!=", "1\n"),
    ("csv", "v / Zoom / 1", "--sort-key v", "; if the column has names, give --type v=text", "+--type v=text",
     "1\nZoom\n"),
    ("csv", "v / inf / 1", "--sort-key v", "; give its --sort-key the option g, which also orders infinities",
     "--sort-key v:g", "1\ninf\n"),
    (ALL, "v / 10/1/2024 / 9/1/2024", "--columns v --sort-key v:t", "--type NAME=time:%m/%d/%Y",
     "+--type v=time:%m/%d/%Y", "9/1/2024\n10/1/2024\n"),
    ("csv", "v / 1.200 / 9", "--reduce sort --sort-key v --type v=number --where v>0 --decimal-mark ,",
     "--then --app sort", "--where v>0 --decimal-mark , --then --app sort --sort-key v --decimal-mark ,", "9\n1.200\n"),
    ("csv", "w / a / w", "--by w", "also takes --type NAME=text", "+--type w=text", "a\t1\nw\t1\n"),
    ("csv", "w / a / w", "--by 1", "rename the column", ("x / a / w", "+"), "a\t1\nw\t1\n"),
    ("csv", "w / 9 kg / 10 kg", "--sort-key w", "write all cells as plain numbers", ("w / 10 / 9", "+"), "9\n10\n"),
    ("csv", "t / 1PM", "--by t --type t=time:%H%p", "%I with %p", "--by t --type t=time:%I%p", "01PM\t1\n"),
    ("csv", "k|v / a|9 / a|10", "--map identity --type v=text --combine max --reduce cat", "omit --combine",
     "--map identity --type v=text --reduce max", "a\t9\n"),
    (TEXT, "k|v|w / a|1|2 / a|3", TOTAL, "use --fill-rows", "+--fill-rows", "a\t4\n"),
    (TEXT, "k|v / a|1 / !#note", TOTAL, "use --comment '#'", "+--comment '#'", "a\t1\n"),
    (TEXT, "k|v / a|1 / a\0|1", TOTAL, "use --skip-bad if it is damaged", "+--skip-bad 1", "a\t1\n"),
    (ALL, "v / 5.0", "--columns v --where v=5", "give the column a --type", "+--type v=number", "5.0\n"),
    (ALL, "t / 2024-05-31", "--by hour:t", "use day: or month:", "--by day:t", "2024-05-31\t1\n"),
    (ALL, "t / 1717143300 / 17171", "--by day:t", "--skip-bad N leaves", "+--skip-bad 1", "2024-05-31\t1\n"),
    (ALL, "k|v / NA|1 / a|NA", TOTAL + " --missing NA", "as in --missing COLUMN=TEXT", TOTAL + " --missing v=NA",
     "NA\t1\na\t0\n"),
    (TEXT, "k|v / a|1 / a|NA", TOTAL + " --missing NA,w=NA", "correct the name", TOTAL + " --missing v=NA", "a\t1\n"),
    (ALL, "k|v / a|x", TOTAL + " --skip-bad 1", "check the options", "--by k --compute count:v", "a\t1\n"),
    (ALL, "k|v / a|0 / a|2024-05-31", "--compute max:v", "placeholders with --missing", "+--missing v=0",
     "2024-05-31\n"),
    (ALL, "v / 1717400000 / 2024-05-31", "--compute max:v", "give --type NAME=time", "+--type v=time", "1717400000\n"),
    (ALL, "k|v / =a|1", "--columns v --where k==a", "such a character, use ~", "--columns v --where k~^=a", "1\n"),
    ("csv log jsonl", "k|v / 'a'|1", "--columns v --where \"k='a'\"", "if they are data, use ~",
     "--columns v --where \"k~^'a'\"", "1\n"),
    (ALL, "v / 9K / 10M", "--columns v --sort-key v", "give --type v=text", "+--type v=text", "10M\n9K\n"),
    (ALL, "v / a10 / a9", "--columns v --sort-key v:n", "V for digits within text", "--columns v --sort-key v:V",
     "a9\na10\n"),
    (TEXT, "v / 9 / 10", "--sort-key 1,1r --limit 1", "add the option n", "--sort-key 1,1nr --limit 1", "10\n"),
    (TEXT, "v / 1e3 / 20", "--sort-key 1,1n", "the option g for exponents", "--sort-key 1,1g", "20\n1e3\n"),
    (ALL, "t / 2024-06-01 / 2024-05-31", "--columns t --sort-key t:n", "use the option t",
     "--columns t --sort-key t:t", "2024-05-31\n2024-06-01\n"),
    (TEXT, "k|v / a|$1 / a|2", TOTAL + " --skip-bad 1", "only if every number", ("k|v / a|$1 / a|$2", TOTAL),
     "a\t3\n"),
    (TEXT, {"in/a": "k|v / a|$1", "in/b": "k|v / a|2"}, TOTAL, "the same sign", ({"in/b": "k|v / a|$2"}, TOTAL),
     "a\t3\n"),
    (TEXT, "k|v / a|1,234", TOTAL, "with --decimal-mark ','; give one", "+--decimal-mark .", "a\t1234\n"),
    (TEXT, "k|v / a|1,5", TOTAL + " --decimal-mark .", "correct it", ("k|v / a|1.5", "+"), "a\t1.5\n"),
    (TEXT, "v|w / 1,5|1.200", "--compute sum:v,sum:w", "; give one", "+--decimal-mark ,", "1.5\t1200\n"),
    (TEXT, "v / 1,234 / 9", "--reduce sort --sort-key v:n", "use --app sort with --decimal-mark",
     "--app sort --sort-key v:n --decimal-mark . --limit 1", "9\n"),
    (TEXT, "k|v / a|1,5", TOTAL + " --decimal-mark , --then --sort-key 2,2n --decimal-mark ,", "omit --decimal-mark",
     TOTAL + " --decimal-mark , --then --sort-key 2,2n", "a\t1.5\n"),
    (TEXT, "k|v / a|1 / a|1|x", TOTAL, "or use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    ("lines csv", "k|v / a|1 / b", "--where 2>0", "or use --skip-bad", "+--skip-bad 1", "a~1\n"),
    ("log", 'k|v / a|1 / !"a b', TOTAL, "or use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    ("jsonl", 'k|v / a|1 / !{"k":', TOTAL, "or use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    (TEXT, "b|2 / a|1", "--by 1 --compute sum:2", "omit --header if it is data", ("k|v / b|2 / a|1", "+"),
     "a\t1\nb\t2\n"),
    (TEXT, {"in/a": "k|v / a|1", "in/b": "v|k / 2|a"}, "--by 1 --compute sum:2", "select the columns by name", TOTAL,
     "a\t3\n"),
    ("lines csv log jsonl", "k|v / a|2 / b|1", SUM + " --columns k,v --sort-key v:n", "--then --app sort",
     SUM + " --columns k,v --then --app sort --sort-key 2,2n", PAIRS),
    (ALL, "k|v / a|2 / b|1", "--columns k --sort-key v", "add its column to --columns", "+--columns k,v", "b~1\na~2\n"),
    ("csv log jsonl", "k|v|w / a|x|2 / a|x|1", "--reduce sort --columns k,v,w --sort-key k --sort-key w:n",
     "raise --key-fields to 3, and keep the groups together with --partition field:1",
     "+--key-fields 3 --partition field:1", "a\tx\t1\na\tx\t2\n"),
    (ALL, "k|v / a|1 / a|2", "--map identity --reduce count --columns k,v", "--app summary --by COLUMNS",
     "--app summary --by k,v", "a\t1\t1\na\t2\t1\n"),
    (ALL, "k|v / a|1", TOTAL + " --columns k", "omit --columns", TOTAL, "a\t1\n"),
    (ALL, "k|v / a|1 / b|2", TOTAL + " --sort-values", "with --sort-key", TOTAL + " --sort-key sum_v:r",
     "b\t2\na\t1\n"),
    (ALL, "k|v / a|1 / b|2", "--by k --sort-key sum_v:r", "--compute adds others", "+--compute sum:v", "b\t2\na\t1\n"),
    ("csv log jsonl", "k|v|w / a|x|2 / a|y|1", "--reduce cat --columns k,v,w --sort-key k --sort-key w:n",
     "let --by COLUMN", "--reduce cat --columns k,v,w --by k --sort-key w:n", "a\ty\t1\na\tx\t2\n"),
    (TEXT, "k|v / a|1", "--by k --reduce cat --partition range", "omit --key-fields, --partition",
     "--by k --reduce cat", "a\t1\n"),
    (TEXT, "k|v / a|1", "--by k --reduce 'echo $key' --set key=x", "rename the parameter",
     "--by k --reduce 'echo $name' --set name=x", "x\n"),
    (TEXT, {"in/a": "k|v|w / a|1|x", "in/b": "k|w|v / a|y|2"}, "--by k --reduce cat", "by name with --columns",
     "+--columns v,w", "a\t1\tx\na\t2\ty\n"),
    (ALL, "k|v / a|1", TOTAL + " --reduce cat", "after --then", TOTAL + " --then --map cat --reduce cat", "a\t1\n"),
    (ALL, "k|v / a|1", TOTAL + " --output-format raw", "--output-format lines or csv", TOTAL + " --output-format csv",
     "k,sum_v\na,1\n"),
    (ALL, "k|v / a|1", TOTAL + " --limit 1 --reducers 2", "omit --reducers", TOTAL + " --limit 1", "a\t1\n"),
    (ALL, "k|v / b|1 / a|1", "--columns k --reducers 2", "or add --sort-key", "+--sort-key k", "a\nb\n"),
    ("lines csv jsonl", "k|v / a|1 / b|2", "--map 'cat >/dev/null; echo x' --reducers 0 --where v>1",
     "give them to a first job",
     "--map identity --reducers 0 --where v>1 --then --map 'grep -c b' --reducers 0", "1\n"),
    ("jsonl", "k|v / a|1", "--by K", "write the exact names", "--by k", "a\t1\n"),
    ("jsonl", "k|v / a|1", "--where K=a --by k", "write the exact names", "--where k=a --by k", "a\t1\n"),
    ("jsonl", "k|v / a|1", "--where K!= --by k", "if some should, write the exact names", "--where k!= --by k",
     "a\t1\n"),
    ("jsonl", "k|v / a|1", TOTAL + " --header", "omit --header", TOTAL, "a\t1\n"),
    ("jsonl", "k|v / a|1", SUM, "needs --columns", "+--columns k,v", "a\t1\n"),
    ("jsonl", "k|v / a|1", SUM + " --columns k", "check --key-fields and --columns", SUM + " --columns k,v", "a\t1\n"),
    ("csv log jsonl", "k|j / a\tb c|x", "--reduce count --columns k,j --key-fields 2", "use --app summary --by",
     "--app summary --by k,j", '"a\tb c"\tx\t1\n'),
    ("lines csv", "k|v / a|1 / Total|1", "--compute sum:v", "leave it out with --where", "+--where k!=Total", "1\n"),
    (TEXT, "k|v / a|1 / Total|1", "--compute sum:v", "if it is data, give --type k=text", "+--type k=text", "2\n"),
]

ROWS = [
    # Logs.
    (LOG, "--by 7 --field-separator ' '", "keep awk's columns with --field-separator blanks",
     "--by 7 --field-separator blanks", "200\t1\n"),
    (LOG, "--by 7 --field-separator ' '", "use --input-format csv and count each quoted field as one column",
     "--by 5 --field-separator ' ' --input-format csv", "200\t1\n"),
    (LOG, "--compute sum:8 --field-separator blanks", "--input-format csv removes the quotes, and counts each quoted",
     "--compute sum:6 " + LOG_FORMAT, "7\n"),
    ('a "b \\"c\\" d"\n', "--by 2 " + LOG_FORMAT, "use --csv-escape '\\'", "+--csv-escape '\\'", 'b "c" d\t1\n'),
    ("a  1\n", "--by 2 --field-separator ' '", "--field-separator blanks", "--by 2 --field-separator blanks", "1\t1\n"),
    ('a,"b\tc"\n', "--input-format csv --by 1 --reduce 'cut -f2' --output-format csv", "print whole cells",
     "--input-format csv --by 1 --reduce 'cut -f2-' --output-format csv", '"b\tc"\n'),
    ("a x 1\nb y 2\n", "--field-separator blanks --columns 1,3 --sort-key 3,3nr", "the position that the field has in",
     "--field-separator blanks --columns 1,3 --sort-key 2,2nr", "b 2\na 1\n"),
    ("a,x,1\nb,y,2\n", "--input-format csv --columns 1,3 --sort-key 3,3nr", "the position that the field has in",
     "--input-format csv --columns 1,3 --sort-key 2,2nr", "b,2\na,1\n"),
    ("a - 1\nb y -\n", "--field-separator blanks --where 3>0 --missing -", "wrong columns; use --output-format csv",
     "+--output-format csv", "a,,1\n"),
    ("a - 2\nb y 1\n", "--field-separator blanks --sort-key 3,3n --missing -", "wrong columns; use --output-format csv",
     "+--output-format csv --then --by 1 --compute sum:3", "a\t2\nb\t1\n"),
    ("2024-05-31 22:15:00 CST\n", "--field-separator blanks --by day:1", "give the zone, as in --type",
     "+--type '1=time:%F %T CST@America/Chicago'", "2024-06-01\t1\n"),
    ("2024-05-31 22:15 -10\n", "--field-separator blanks --by day:1", "end the format before a field",
     "+--type '1=time:%F %R'", "2024-05-31\t1\n"),
    ("2024-05-31 01:15:00 +02\n2024-05-31 01:16:00 37\n", "--field-separator blanks --by day:1",
     "give a format that ends before", "+--type '1=time:%F %T'", "2024-05-31\t2\n"),
    (ZEEK, TOTAL + " --header", "--where '1!~^#'", "--by 1 --compute sum:3 --where '1!~^#'", "a\t3\n"),
    (ZEEK.replace("\t", ";"), TOTAL + " --header", "with --field-separator ';'",
     "--by 1 --compute sum:3 --where '1!~^#' --field-separator ';'", "a\t3\n"),
    ("a  1\n", "--map cat --reducers 0 --field-separator blanks", "let your mapper divide",
     "--map \"awk '{ print $2 }'\" --reducers 0", "1\n"),
    ("/in:0:a\t1\n", "--by 1", "use --where 'COLUMN~REGEX'", (PAIRS, "--by 1 --where 1~a"), "a\t1\n"),
    ('{"k":1}\n', "--input-format jsonl --map cat --reducers 0", "omit it", "--map cat --reducers 0", '{"k":1}\n'),
    ('{"k":1}\n', "--by k", "use --input-format jsonl", "+--input-format jsonl", "1\t1\n"),
    ("k\tv\na\t1\n", "--by 1 --compute sum:2", "add --header", "+--header", "a\t1\n"),
    (PAIRS, "--by 1 --record-lines 2", "without --record-lines", "--by 1", "a\t1\nb\t1\n"),
    # Headers and text.
    ("k,v\n\"a\",1\n", TOTAL + " --header", "use --input-format csv", "+--input-format csv", "a\t1\n"),
    ('k,v\n1, "a,b"\n', "--columns v " + CSV, "remove the space", ('k,v\n1,"a,b"\n', "+"), '"a,b"\n'),
    ("", TOTAL + " --header", "written completely", ("k\tv\na\t1\n", "+"), "a\t1\n"),
    ('"a\tb"\n', "--by 2", "--raw-input if quotes are data", "+--raw-input", 'b"\t1\n'),
    ("a;b\n", "--input-format csv --by 1", "or ',' if the file has one column", "+--field-separator ,", "a;b\t1\n"),
    ("k v\na  1\n", "--header --by v --field-separator ' '", "--field-separator blanks",
     "--header --by v --field-separator blanks", "1\t1\n"),
    ("é\n", "--app sort --encoding latin1", "--encoding utf-8,latin1", "--app sort --encoding utf-8,latin1", "é\n"),
    ("k;v\na;1.234\n", f"{CSV} --field-separator ';' --columns k,v --output-format csv --then {CSV} {TOTAL}",
     "--decimal-mark", "+--decimal-mark ,", "a\t1234\n"),
    ("0,1\n0,1\n", CSV + " --by 0", "rename a column", ("0,b\n0,1\n", "+"), "0\t1\n"),
    ({"in/a": "k,v\na,1\nv,k\n2,a\n"}, f"{CSV} {TOTAL}", "as separate files",
     ({"in/a": "k,v\na,1\n", "in/b": "v,k\n2,a\n"}, "+"), "a\t3\n"),
    *(("k,v\na,0.00\nb,7\n", CSV + " --by k --where v!=0", "write the number as the cells do",
       f"{CSV} --by k --where {condition}", "b\t1\n") for condition in ("v!=0.00", "v>0", "v!~^0")),
    ("Sales\nb,1\na,2\n", CSV + " --app sort", "remove any lines above", ("k,v\nb,1\na,2\n", "+"), "a,2\nb,1\n"),
    ("x,k,y;k;z\n1,a,2;b;3\n", "--header --by k", "choose one with", "+--field-separator ';'", "b\t1\n"),
    ("k\nk,v\na,1\n", CSV + " --by k", "make the header the first line", ("k,v\na,1\n", "+--field-separator ,"),
     "a\t1\n"),
    ("x,y\nk,v\na,1\n", CSV + " --by k", "remove the lines above", ("k,v\na,1\n", "+"), "a\t1\n"),
    ("k,v\na,1\n", "--header --app sort --output-format csv", "give --input-format csv", "+--input-format csv",
     "k,v\na,1\n"),
    ("a,1\n", "--input-format csv --map cat --reducers 0 --output-format csv", "omit the option",
     "--input-format csv --map cat --reducers 0", "a,1\n"),
    ("a,3,100\n", SUM + " --input-format csv", "with --columns", "+--columns 1,3", "a\t100\n"),
    # Joins.
    (TABLES, JOIN + " --header --columns k", "--then --columns LIST, with --header for names",
     JOIN + " --header --then --columns w --header", "2\n"),
    ({"in": "k  v\na  1\n", "other": "k,w\na,2\n"}, JOIN + " --header --field-separator blanks", "make a table first",
     "--header --field-separator blanks --map identity --reducers 0 --columns k,v --output-format csv "
     f"--then {JOIN} {CSV}", JOINED),
    (TABLES, JOIN + " --header --input-format pairs", "use --input-format lines", JOIN + " --header", JOINED),
    (TABLES, JOIN + " --header --sort-key 2,2", "--then --app sort",
     JOIN + " --header --then --app sort --sort-key 2,2",
     JOINED),
    (TABLES, JOIN + " --header --reduce cat", "after --then", JOIN + " --header --then --map cat --reduce cat", JOINED),
    (TABLES, JOIN + " --header --output-format raw", "--output-format lines", JOIN + " --header", JOINED),
    (TABLES, JOIN + " --header --reducers 0", "omit --reducers 0", JOIN + " --header", JOINED),
    ({**TABLES, "in": "k\tv\na\t1\na\t1\n"}, JOIN + " --header --reducers 2", "lower --split-size", "+--split-size 8",
     2 * JOINED),
    ({"in": TABLES["in"], "other/.keep": ""}, JOIN + " --header", "check that it is mounted",
     ({"other/.keep": None, "other/a": TABLES["other"]}, "+"), JOINED),
    ({**TABLES, "other": ""}, JOIN + " --header", "written completely", (TABLES, "+"), JOINED),
    ({"in": "k,v\na,1\n", "other": "k,w\na,2\n"}, "--app join --with other --on 1", "--input-format csv",
     "+--input-format csv --header", JOINED),
    ({"in": "1,a\n", "other": "2,a\n"}, "--app join --with other --on 2", "check --field-separator",
     "+--field-separator ,", "1\ta\t2\n"),
    ({"in/a": "k\tv\na\t1\n", "in/b": "k\tx\nb\t1\n", "other": TABLES["other"]}, JOIN + " --header", "correct the file",
     ({"in/b": "k\tv\nb\t1\n"}, "+"), JOINED),
    ({"in/a": "k\tv\na\t1\n", "in/b": "x\ty\tk\nb\t1\t1\n", "other": TABLES["other"]}, JOIN + " --header",
     "correct the file", ({"in/b": "k\tv\nb\t1\n"}, "+"), JOINED),
    ({"in": "a\t1\n", "other": "a,2\n"}, f"--app sort --then {BY_NUMBER}", "--output-format csv",
     f"--app sort --output-format csv --then {BY_NUMBER}", JOINED),
    # Programs that do not suit each other.
    ("a\na\n", "--map identity --combine distinct --reduce sort", "--set unique=1", "+--set unique=1", "a\n"),
    (PAIRS, "--map identity --combine sum --reduce identity", "use --reduce sum", SUM, SORTED),
    (PAIRS, "--app sort --output-format raw", "omit it", "--app sort", SORTED),
    (PAIRS, "--app sort --sort-key 1,1 --combine cat", "omit it", "--app sort --sort-key 1,1", SORTED),
    ("ba", "--app sort --record-size 1", "--output-format raw", "+--output-format raw", "ab"),
    ("b\ta\t", "--map identity --reduce identity --record-size 2 --output-format raw", "use --app sort",
     "--app sort --record-size 2 --output-format raw", "a\tb\t"),
    ("a\t1\na\t2\n", "--map cat --reduce sort --sort-key 1,1 --set unique=1", "--reducers 0 --then --app sort",
     "--map cat --reducers 0 --then --app sort --sort-key 1,1 --set unique=1", "a\t1\n"),
    (PAIRS, "--map cat --reduce sort --reducers 2", "add --partition range", "+--partition range", SORTED),
    ("A\t2\na\t1\n", "--map cat --reduce sort --sort-key 1,1f --sort-key 2,2", "raise --key-fields",
     "+--key-fields 2 --partition field:1",
     "a\t1\nA\t2\n"),
    ("a a\n", "--map wc --reducers 0", "use --app wc", "--app wc", "a\t2\n"),
    (PAIRS, "--map grep --reduce cat --set pattern=a", "awk '/PATTERN/'", "--map \"awk '/a/'\" --reduce cat", "a\t2\n"),
    ("\1\0\0\0\1\0\0\0a1", "--app sort --input-format pairs", "use --map identity", "+--map identity", "a\t1\n"),
    ("a\t1\na\t3\n", "--map identity --combine sum --reduce mean", "omit --combine", "--map identity --reduce mean",
     "a\t2\n"),
    (PAIRS, "--map grep --set pattern=a --reduce sum", "filter a table with --where", SUM + " --where 1~a", "a\t2\n"),
    (PAIRS, "--app sort --input-format files --growing", "read a snapshot",
     "--app sort --input-format files --output-format raw", PAIRS),
    ("a\n" * 33, "--map identity --reducers 0 --task-records 1", "such as --app sort", "--app sort --reducers 33",
     "a\n" * 33),
    ({"in/a": PAIRS, "in/b": "c\n"}, "--app sort --include a b", "repeat the option",
     "--app sort --include a --include b", SORTED + "c\n"),
    ({"in/a": PAIRS}, "--app sort --include b", "check --include", "--app sort --include a", SORTED),
    (PAIRS, "--map 'head -c1 /dev/zero' --reducers 0", "use --output-format raw", "+--output-format raw", "\0"),
]
