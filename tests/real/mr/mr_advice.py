"""Provokes messages that give advice, follows it, and checks the output."""
import gzip
import lzma
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

import advice_tables
from advice_list import advice_in
from deadlines import scaled
from mr_case import CAT, QFS, JobCase, counters, parts, script, tool, write

SUM = "--map identity --reduce sum"
CSV = SUM + " --input-format csv"
COPY = "--map cat --reducers 0"
BOTH = "--map cat --reduce cat"
PAIRS = "b\t1\na\t2\n"
SORTED = "a\t2\nb\t1\n"

# Each row has the input, the options, the advice, the options that follow it (+ appends), and their output.
ROWS = [
    ("a\t1\na\tx\n", SUM, "--skip-bad N leaves", "+--skip-bad 1", "a\t1\n"),
    ("a\t1\na\tx\n", "--map cat --reduce sum", "--skip-bad N leaves", "+--skip-bad 1", "a\t1\n"),
    ("k\tv\na\t1\n", SUM, "--header skips", "+--header", "a\t1\n"),
    ("a,1\n", SUM, "check --field-separator", "+--field-separator ,", "a\t1\n"),
    ('"a","1"\n', SUM + " --field-separator ,", "--input-format csv removes", "+--input-format csv", "a\t1\n"),
    ("a;1\n", CSV, "give --field-separator ';'", "+--field-separator ';'", "a\t1\n"),
    ("a,1\nb\n", CSV + " --columns 1,2", "use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    ("k,v,v\na,1,2\n", CSV + " --header --columns k,v", "give --columns a number", "+--columns k,3", "a\t2\n"),
    ("k,v\na,1\n", CSV + " --columns k,v", "names and --header", "+--header", "a\t1\n"),
    ("k|v\na|1\n", SUM + " --header --columns k,v", "and --field-separator", "+--field-separator '|'", "a\t1\n"),
    ("k,v\na,1\n", SUM + " --header --columns 1,2", "check --field-separator", "+--field-separator ,", "a\t1\n"),
    ('a\t"x\t5\t"\t1\n', SUM + " --columns 1,3", r"--input-format csv --field-separator '\t'",
     r"+--input-format csv --field-separator '\t'", "a\t1\n"),
    ('"a\\"b",1\n', CSV, r"--csv-escape '\'", r"+--csv-escape '\'", 'a"b\t1\n'),
    ('"a\\", b",1\n', CSV, r"--csv-escape '\'", r"+--csv-escape '\'", 'a", b\t1\n'),
    ('"a\nb",1\n', CSV, "--output-format pairs", "+--output-format pairs", "\3\0\0\0\1\0\0\0a\nb1"),
    (b"caf\xe9\t1\n", BOTH, "such as latin1", "+--encoding latin1", "café\t1\n"),
    (b"caf\xe9\n", "--app sort", "such as latin1", "+--encoding latin1", "café\n"),
    (b"\xe9\n1\n", "--header --by é", "such as latin1", "+--encoding latin1", "1\t1\n"),
    (gzip.compress(b"a\n") + b"b\n", COPY, "move them to a file of their own",
     ({"in": None, "in/a": gzip.compress(b"a\n"), "in/b": "b\n"}, "+"), "a\nb\n"),
    ("a\n", "--app grep --set pattern=((a{999}){999}){999}", "use * or +", "--app grep --set pattern=a+", "in:0:a\n"),
    (b"a\0\n\0", COPY, "such as UTF-16LE", "+--encoding UTF-16LE", "a\n"),
    (b"a\0\r\n", COPY, "--raw-input", "+--raw-input", "a\0\r\n"),
    (gzip.compress(b"a\nb\n"), COPY + " --task-records 1", "omit --task-records", COPY, "a\nb\n"),
    (lzma.compress(b"a\n", preset=8), COPY + " --memory 8M", "raise --memory", "+--memory 64M", "a\n"),
    (PAIRS, "--map cat", "--reducers 0 for", "+--reducers 0", PAIRS),
    (PAIRS, COPY + " --reduce cat", "give only --map", COPY, PAIRS),
    (PAIRS, "--map cat --reduce none --reducers 2", "omit --reducers", "--map cat --reduce none", PAIRS),
    (PAIRS, "--reducers 0 --map grep a", "'grep a'", "--reducers 0 --map 'grep a'", "a\t2\n"),
    (PAIRS, "-mapper cat --reducers 0", "use --map", COPY, PAIRS),
    (PAIRS, COPY + " --input-format files --task-records 2", "omit --task-records",
     COPY + " --input-format files", PAIRS),
    (PAIRS, "--app sort --output-header", "add --header", "+--header", PAIRS),
    (PAIRS, "--app wc --header --output-header", "--output-header=TEXT", "+--output-header=h", "h\na\t1\n"),
    ("k\tv\n" + PAIRS, SUM + " --header --then --app sort --header", "give that job --output-header",
     SUM + " --header --output-header --then --app sort --header", SORTED),
    (SORTED, "--app sort --key-fields 2", "use --sort-key", "--app sort --sort-key 2,2", PAIRS),
    (PAIRS, "--map cat --reduce sort --set reverse=1", "use --sort-key",
     "--map cat --reduce sort --sort-key 1,1r", PAIRS),
    (SORTED, SUM + " --sort-key 2,2n", "--then --app sort", SUM + " --then --app sort --sort-key 2,2n", PAIRS),
    ("k\tv\n" + SORTED, "--app sort --sort-key v", "needs --header", "+--header", PAIRS),
    ("a,2\nb,1\n", "--app sort --sort-key 2,2", "check --field-separator", "+--field-separator ,", "b,1\na,2\n"),
    ("a\n", "--map cat --reduce grep --set pattern=a", "use --app grep", "--app grep --set pattern=a", "in:0:a\n"),
    ("b\na\n", "--app grep --set pattern=. --sort-key 1r", "--then --app sort",
     "--app grep --set pattern=. --then --app sort --sort-key 1r", "in:2:a\nin:0:b\n"),
    (PAIRS, "--map cat -numReduceTasks 0", "use --reducers", COPY, PAIRS),
    (PAIRS, "--map cat -reducer cat", "use --reduce", "--map cat --reduce cat", SORTED),
    (PAIRS, SUM + " -combiner sum", "use --combine", SUM + " --combine sum", SORTED),
    (PAIRS, SUM + " -partitioner P", "use --partition field:N", SUM + " --partition field:1", SORTED),
    (PAIRS, COPY + " -cmdenv A=b", "use --set", "--map 'echo $A' --reducers 0 --set A=b", "b\n"),
    (PAIRS, COPY + " -file in", "use --file", "--map 'cat in' --reducers 0 --file in", PAIRS),
    (PAIRS, COPY + " --task-records 1 --split-size 1M", "omit one", COPY + " --task-records 1", PAIRS),
    (PAIRS, "--app grep", "requires --set pattern=", "+--set pattern=b", "in:0:b\t1\n"),
    (PAIRS, COPY + " --record-lines 3", "and --record-lines", "+--record-lines 2", PAIRS),
    (SORTED, "--map cat --reduce cat --sort-key 2,2n", "--key-fields", "+--key-fields 2 --reduce 'cut -f1,2'", PAIRS),
    ("k\tk\n" + SORTED, "--app sort --header --sort-key k", "use a field number",
     "--app sort --header --sort-key 2,2", PAIRS),
    (b"caf\xe9\n", COPY + " --encoding western", "iconv --list", "+--encoding ISO-8859-1", "café\n"),
    (b"caf\xe9\n", COPY + " --encoding ASCII", "the file and --encoding", "+--encoding latin1", "café\n"),
    (PAIRS, COPY + " --then --app sort --pipefail", "each job that does",
     COPY + " --pipefail --then --app sort", SORTED),
    (PAIRS, COPY + " -input in", "use --input", COPY, PAIRS),
    (PAIRS, COPY + " -output out", "use --output", COPY, PAIRS),
    (PAIRS, COPY + " -D a=b", "use --set", "--map 'echo $a' --reducers 0 --set a=b", "b\n"),
    (PAIRS, COPY + " -jobconf a.b=c", "use --set", "--map 'echo $a_b' --reducers 0 --set a.b=c", "c\n"),
    ("a,1\n", SUM + " -inputformat C", "use --input-format", CSV, "a\t1\n"),
    ("a\t1\n", SUM + " -outputformat S", "use --output-format", SUM + " --output-format pairs", "\1\0\0\0\1\0\0\0a1"),
    (PAIRS, COPY + " -files in", "--file for each", "--map 'cat in' --reducers 0 --file in", PAIRS),
    (PAIRS, BOTH + " --set mapreduce.job.reduces=0", "use --reducers", COPY, PAIRS),
    ("a\t2\na\t1\n", BOTH + " --set stream.num.map.output.key.fields=2", "use --key-fields",
     "--map cat --reduce 'cut -f1,2' --key-fields 2", "a\t1\na\t2\n"),
    ("a.2\nb.1\n", BOTH + " --set stream.map.output.field.separator=.", "use --field-separator with --sort-key",
     "--map cat --reduce 'cut -f1' --field-separator . --sort-key 2,2", "b.1\na.2\n"),
    ("a.2\nb.1\n", BOTH + " --set map.output.key.field.separator=. --sort-key 2,2", "use --field-separator",
     "--map cat --reduce 'cut -f1' --field-separator . --sort-key 2,2", "b.1\na.2\n"),
    ("a\t1\na\t2\na\t3\n", BOTH + " --set mapred.text.key.partitioner.options=-k1,1", "use --partition field:N",
     "--map cat --reduce 'cut -f1 | uniq' --key-fields 2 --partition field:1 --reducers 5", "a\n"),
    (SORTED, BOTH + " --set mapred.text.key.comparator.options=-k1,1r", "use --sort-key",
     BOTH + " --sort-key 1,1r", PAIRS),
    (PAIRS, "--reducers 0", "needs --map PROGRAM", "+--map cat", PAIRS),
    (PAIRS, COPY + " --workers 1", "without --workers", COPY, PAIRS),
    (PAIRS, COPY + " --launcher env", "without --hosts and --launcher", COPY, PAIRS),
    (PAIRS, COPY + " --memory 1K", "--memory must be at least", "+--memory 8M", PAIRS),
    (PAIRS, COPY + " --set A", "needs NAME=VALUE", COPY + " --set A=b", PAIRS),
    (SORTED, "--app sort --set reverse=maybe", "requires 1 or 0", "--app sort --set reverse=1", PAIRS),
    (SORTED, "--app sort --set key=0", "requires a number from 1", "--app sort --set key=2", PAIRS),
    (PAIRS, COPY + " --sort-key 1,1", "need a reducer", BOTH + " --sort-key 1,1", SORTED),
    ("a,1\n", SUM + " --csv-escape /", "only to --input-format csv", "+--input-format csv", "a\t1\n"),
    (PAIRS, "--app sort --then --app sort --input in", "takes no --input", "--app sort --then --app sort", SORTED),
    ("k\tv\n" + SORTED, "--map identity --reduce cat --header --sort-key v", "--key-fields",
     "+--key-fields 2 --reduce 'cut -f1,2'", PAIRS),
    ("k\tv\n" + SORTED, SUM + " --header --sort-key v:n", "--then --app sort",
     SUM + " --header --then --app sort --sort-key 2,2n", PAIRS),
    ('k,v,w\na,1,"b,c"\n', SUM + " --header --field-separator , --columns k,v", "use --input-format csv to keep",
     "+--input-format csv", "a\t1\n"),
    ("a\t1\nb\n", "--where 2>0", "or use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    ('"a";"1"\n', CSV, "check --field-separator", "+--field-separator ';'", "a\t1\n"),
    ("d\n1\n", r"--app grep --set 'pattern=\d'", "write [0-9]", "--app grep --set pattern=[0-9]", "in:2:1\n"),
    ("a\nb\n", "--app grep --set 'pattern=a\nb'", "with |", "--app grep --set 'pattern=a|b'", "in:0:a\nin:2:b\n"),
    ("a" * 3000000 + "\n", "--map 'wc -c' --reducers 0 --split-size 1", "a larger --split-size", "+--split-size 4M",
     "3000001\n"),
    (PAIRS, "--map 'sleep $S; cat' --reducers 0 --set S=600 --task-timeout 1s", "(--task-timeout)",
     "--map 'sleep 1.2; cat' --reducers 0 --task-timeout 10m", PAIRS),
    ("k\tn\na\t2\n", SUM + " --header --input-format files", "only to --input-format lines", SUM + " --header",
     "a\t2\n"),
    (PAIRS, COPY + " --record-lines 2 --input-format csv", "only to --input-format lines", "+--input-format lines",
     PAIRS),
    (PAIRS, BOTH + " --columns 1,2", "only to the built-in mappers", "+--map identity", SORTED),
    (PAIRS, SUM + " --columns 1,2 --input-format pairs", "only to --input-format lines", "+--input-format lines",
     SORTED),
    (PAIRS, SUM + " --output-header=h --output-format pairs", "only to --output-format lines",
     "+--output-format lines", "h\n" + SORTED),
    (b"\xe9\n", COPY + " --encoding latin1 --raw-input", "cannot be used with --raw-input",
     COPY + " --encoding latin1", "é\n"),
    (PAIRS, SUM + " --pipe pairs", "only to commands", SUM, SORTED),
]


FOLLOWED = []
# A new piece of advice in these files fails the test until it is followed here.
SOURCES = ("mr/*.c", "mr/cells/*.c", "mr/input/*.c", "mr/job/*.c", "mr/shuffle/*.c", "mr/rows/**/*.c", "mr/join/*.c",
           "mr/define/define.c", "mr/define/validate.c", "mr/task/map.c", "mr/task/part.c", "mr/plan/split.c",
           "mr/coordinator/audit.c", "mr/coordinator/handoff.c", "cli/mr/mr.c", "cli/mr/mr_options.c")
# old_jobs.py, mr_figures.py, mr_workers.py, mr_join.py and mr_complete.py follow these.
UNREACHED = ("started by another release", "a summary keeps the table of --with in memory",
             "ports needs a free port", "is a volume or a mount point", "no row of the input has a match")


def write_input(data):
    """A file without a text is removed."""
    for name, text in (data if isinstance(data, dict) else {"in": data}).items():
        if text is None:
            os.remove(name)
        else:
            write(name, text)


class Advice(JobCase):
    def mr(self, *args, status=0):
        FOLLOWED.append(super().mr(*args, status=status))
        return self.said

    def follow(self, options, advice, corrected, output):
        command = [QFS, "mr", "run", "--input=in", "--output=out", "--replace", "--local", "--attempts=1"]
        done = subprocess.run(command + shlex.split(options), capture_output=True, text=True)
        self.assertIn(advice, done.stderr)
        FOLLOWED.append(done.stderr)
        if isinstance(corrected, tuple):
            data, corrected = corrected
            write_input(data)
        self.mr(*command[2:], *shlex.split(f"{options} {corrected[1:]}" if corrected[0] == "+" else corrected))
        self.assertNotRegex(self.said, "warning: (?!.* overrides it)")  # A correction may repeat the wrong option.
        self.assertEqual(parts().decode().replace(os.getcwd() + "/", ""), output)

    def test_options(self):
        for data, *row in ROWS + advice_tables.ROWS:
            with self.subTest(row[0]):
                self.setUp()
                write_input(data)
                self.follow(*row)

    def test_each_format(self):
        for forms, table, options, advice, correction, output in advice_tables.FORMAT_ROWS:
            data, corrected = correction if isinstance(correction, tuple) else (table, correction)
            for form in forms.split():
                with self.subTest(options, form=form):
                    self.setUp()
                    write_input(advice_tables.render(form, table))
                    reading, separator = advice_tables.FORMATS[form]
                    following = corrected if corrected[0] == "+" else f"{reading} {corrected}"
                    self.follow(f"{reading} {options}", advice, (advice_tables.render(form, data), following),
                                output.replace("~", separator))

    def test_a_path_that_may_be_absent(self):
        write("in", '{"k":1}\n')
        job = "--input-format=jsonl", "--by=error"
        self.refused("no line has the path", *job)
        advice = shlex.split(re.search(r"add (--where \S+)", self.said)[1])
        self.assertEqual(self.job(*job, *advice, warning="no line has the path"), b"")

    def test_coordinator_without_an_address(self):
        write("in", PAIRS)
        self.assertIn("use mr run", self.mr("coordinator", "--local", "--input=in", "--output=out", *CAT, status=2))
        self.assertEqual(self.job(*CAT).decode(), PAIRS)

    def test_shared_objects(self):
        write("in", PAIRS)
        write("keys.c", '#include "mr.h"\nstatic int keys(struct mr_ctx *c, struct mr_bytes key, struct mr_values *v)'
              "{ c->emit_line(c, key); return 0; }\n"
              "static int map(struct mr_ctx *c, const struct mr_record *r) { c->emit_number(c, r->text, 1); return 0; }"
              "const struct mr_app mr_application = {.abi = MR_ABI, .unit = MR_FILE, .map = map, .reduce = keys};\n")
        tool("cc", "-shared", "-fPIC", "-I", os.environ["TOP"] + "/mr", "-o", "keys.so", "keys.c")
        self.follow("--map sort --sort-key 2,2 --reduce ./keys.so", "use --app sort --then",
                    "--app sort --sort-key 2,2 --then --map identity --reduce ./keys.so", "a\nb\n")
        self.follow("--app ./keys.so --input-format csv", "omit --input-format", "--app ./keys.so", PAIRS + "\n")

    def test_join_that_resumes_with_less_memory(self):
        write("in", "7\n")
        write("other", "".join(f"{n}\t{'x' * 99}\n" for n in range(70000)))
        self.with_fault("-e", "inject=renameat2:signal=KILL", job=("--app=join", "--with=other", "--on=1"))
        self.mr("run", "--local", "--resume=out", "--memory=8M", status=1)
        self.mr("run", "--local", "--resume=out", *re.search(r"--memory \S+", self.said)[0].split())
        self.assertEqual(parts(), b"7\t" + b"x" * 99 + b"\n")

    def test_damaged_map_output(self):
        long_key = "b" * 70000  # Its map task exceeds the limit on file sizes, which leaves a job to resume.
        job = "run", "--input=in", "--output=out", "--by=1", "--split-size=500", "--attempts=1"
        where = "--workers=1", "--workdir=."
        unnoticed = 0x105EC76F1 << 7  # A multiple of the polynomial of CRC32C changes no checksum.
        for damage in 1 << 39, unnoticed:
            self.setUp()
            write("in", "Oslo\n" * 100 + long_key + "\n")
            subprocess.run(["prlimit", "--fsize=65536", "--core=0", QFS, "mr", *job, *where], capture_output=True)
            path, = (path for path in Path().rglob("*") if path.is_file() and path.read_bytes().startswith(b"QFSMRRUN")
                     and b"Oslo" in path.read_bytes())
            pair = b"Oslo" + bytes([1])  # The count has one byte.
            self.assertIn(pair, path.read_bytes())
            path.write_bytes(path.read_bytes().replace(
                pair, (int.from_bytes(pair, "little") ^ damage).to_bytes(len(pair), "little")))
            self.mr("run", "--resume=out", *where, status=int(damage == unnoticed))
            if damage == unnoticed:
                self.assertIn("map task is damaged; start the job again", self.said)
                self.assertFalse(os.path.exists("out"))
                self.mr(*job, *where)
            self.assertEqual(parts().decode(), f"Oslo\t100\n{long_key}\t1\n")

    def test_different_headers(self):
        write("in/a", "k,v\na,1\n")
        write("in/b", "v,k\n2,a\n")
        self.follow(CSV + " --header", "by name with --columns", "+--columns k,v", "a\t3\n")

    def test_omitted_inputs(self):
        write("in/a", "a\t1\n")
        write("in/_more/b", "a\t2\n")
        self.follow(SUM, "name it with --input", "+--input in/_more", "a\t3\n")

    def test_program_that_is_not_shipped(self):
        write("in", PAIRS)
        script("bin/m", "cat")
        self.follow("--file in --map bin/m --reducers 0", "add --file bin/m and write --map ./m",
                    "+--file bin/m --map ./m", PAIRS)

    def test_existing_output(self):
        write("in", PAIRS)
        write("out/other", "")
        job = "run", "--local", "--input=in", "--output=out", *CAT
        self.assertIn("add --replace", self.mr(*job, status=1))
        self.assertIn("--force would delete", self.mr(*job, "--replace", status=1))
        self.mr(*job, "--replace", "--force")
        self.assertEqual(parts().decode(), PAIRS)

    def test_archive(self):
        write("member", PAIRS)
        tool("python3", "-m", "zipfile", "-c", "in", "member")
        unzip = "cat >z; python3 -m zipfile -e z x; cat x/member"
        self.follow(COPY, "a command with --input-format files", f"+--input-format files --map '{unzip}'", PAIRS)

    def test_unusable_workdir(self):
        write("in", PAIRS)
        self.follow(COPY + " --workdir in", "choose another with --workdir", "+--workdir .", PAIRS)

    def test_changed_program_in_a_chain(self):
        write("in", PAIRS)
        script("first", "cat")
        job = "--map=./first", "--reducers=0", "--then", "--map=test -e go && cat", "--reducers=0"
        self.job(*job, status=1)
        script("first", "sort")
        write("go", "")
        self.assertIn("start the chain again, or add --force", self.mr("run", "--resume=out", "--local", status=1))
        self.mr("run", "--resume=out", "--local", "--force")
        self.assertEqual(parts().decode(), PAIRS)
        self.assertEqual(self.job(*job).decode(), SORTED)

    def test_hadoop_archives_and_compression(self):
        write("in", PAIRS)
        write("lib/table", SORTED)
        self.follow(COPY + " -archives lib.tgz", "its directory to --file",
                    "--map 'cat lib/table' --reducers 0 --file lib", SORTED)
        self.refused("use --compress", *CAT, "--set=mapred.output.compress=true")
        self.assertEqual(gzip.decompress(self.job(*CAT, "--compress=gzip")).decode(), PAIRS)

    def test_script_that_cannot_start(self):
        write("in", PAIRS)
        write("m", "#!/bin/sh\r\ncat\r\n")
        self.refused(r"chmod \+x", "--map=./m", "--reducers=0")
        tool("chmod", "+x", "m")
        self.refused("dos2unix", "--map=./m", "--reducers=0")
        tool("sed", "-i", r"s/\r$//", "m")
        self.follow("--map m --reducers 0", "write ./m", "+--map ./m", PAIRS)

    def test_input_that_needs_conversion(self):
        write("in", PAIRS.encode("utf-16"))
        self.refused("with iconv", *CAT, "--task-records=1")
        write("in", tool("iconv", "-f", "UTF-16", "-t", "UTF-8", "in"))
        self.assertEqual(self.job(*CAT, "--task-records=1").decode(), PAIRS)

    def test_csv_file_that_is_read_as_lines(self):
        write("in/a.csv", 'k,v\n"b\nc",1\na,2\n')
        self.follow("--app sort --split-size 8", "use --input-format csv", "+--input-format csv --header",
                    '"b\nc",1\na,2\n')

    def test_shipped_directory(self):
        write("in", PAIRS)
        write("lib/table", SORTED)
        self.follow(COPY + " --file .", "name the files and directories in it",
                    "--map 'cat lib/table' --reducers 0 --file lib", SORTED)
        job = "run", "--local", "--input=in", "--file=lib", *CAT
        self.assertIn("an --output outside it", self.mr(*job, "--output=lib/new", status=1))
        self.mr(*job, "--output=new")
        self.assertEqual(parts("new").decode(), PAIRS)

    def test_incomplete_commands(self):
        write("in", PAIRS)
        job = "run", "--local", *CAT
        self.assertIn("needs --input", self.mr(*job, status=2))
        self.assertIn("needs --output", self.mr(*job, "--input=in", status=2))
        job += "--input=in", "--output=out", "--force"
        self.assertIn("only with --replace", self.mr(*job, status=2))
        self.mr(*job, "--replace")
        self.assertEqual(parts().decode(), PAIRS)
        self.assertIn("needs --only map:N", self.mr("task", "--input=in", *CAT, status=2))
        self.assertIn(PAIRS, self.mr("task", "--input=in", *CAT, "--only=map:0"))

    def test_naming_a_job(self):
        write("in", PAIRS)
        self.job("--map=test -e go && cat", "--reducers=0", status=1)
        self.assertIn("or --all", self.mr("status", status=2))
        self.assertIn("give its output, its directory", self.mr("status", "typo", status=1))
        directory = next(Path().glob(".out.mr-*")).name
        for name in "--all", "out", directory, directory.split("mr-")[1]:
            self.assertIn(directory.split("mr-")[1], self.mr("status", name))
        write("go", "")
        self.assertIn("requires --resume JOB", self.mr("run", "--standby", status=2))
        self.mr("run", "--standby", "--resume=out", "--local")
        self.assertEqual(parts().decode(), PAIRS)

    def with_fault(self, *fault, job=CAT):
        """Runs a job while strace injects a fault, and returns its messages."""
        job = QFS, "mr", "run", "--local", "--input=in", "--output=out", "--replace", *job
        done = subprocess.run(["strace", "-f", "-o", "trace", *fault, *job], capture_output=True, text=True)
        self.assertNotEqual(done.returncode, 0)
        return done.stderr

    def test_filesystem_that_cannot_exchange(self):
        write("in", PAIRS)
        self.job("--app=sort")
        fault = "-e", "inject=renameat2:error=EINVAL"
        self.assertIn("rename the old output, and run the job again", self.with_fault(*fault))
        self.assertEqual(parts().decode(), SORTED)
        os.rename("out", "old")
        tool("strace", "-f", "-o", "trace", *fault, QFS, "mr", "run", "--local", "--input=in", "--output=out", *CAT)
        self.assertEqual(parts().decode(), PAIRS)

    def test_output_that_is_not_durable(self):
        write("in", PAIRS)
        self.assertIn("--resume confirms", self.with_fault("-P", os.getcwd(), "-e", "inject=fsync:error=EIO"))
        tool("strace", "-f", "-o", "trace", "-P", os.getcwd(), QFS, "mr", "run", "--local", "--resume=out")
        self.assertRegex(Path("trace").read_text(), r"fsync.*= 0")
        self.assertEqual(parts().decode(), PAIRS)

    def test_job_that_never_began(self):
        write("in", PAIRS)
        self.with_fault("-e", "inject=/^rename:signal=KILL")
        self.assertIn("never began; start it again", self.mr("run", "--resume", *Path().glob(".out.mr-*"), status=1))
        self.assertEqual(self.job(*CAT).decode(), PAIRS)

    def await_path(self, pattern):
        for _ in range(1200):
            for path in Path().glob(pattern):
                return path
            time.sleep(0.05)
        self.fail(f"{pattern} does not appear")

    def delayed_job(self, fault, *options):
        """Starts a job whose system call waits until the returned tracer is killed."""
        job = subprocess.Popen(["strace", "-D", "-f", "-o", "trace", "-e", f"inject={fault}:delay_enter=600s", QFS,
                                "mr", "run", "--input=in", "--output=out", "--replace", *options],
                               stderr=subprocess.PIPE, text=True)
        self.addCleanup(job.kill)
        trace = self.await_path("trace")
        while fault.lstrip("/^") not in trace.read_text():
            self.assertIsNone(job.poll())
            time.sleep(0.05)
        return job, int(re.search(r"TracerPid:\s*([1-9]\d*)", Path(f"/proc/{job.pid}/status").read_text())[1])

    def test_cancelling_a_job_that_is_being_created(self):
        write("in", PAIRS)
        job, tracer = self.delayed_job("/^rename", "--workers=1", "--map=touch began; sleep 600", "--reducers=0")
        directory = self.await_path(".out.mr-*")
        self.assertIn("try again", self.mr("cancel", directory, status=1))
        os.kill(tracer, signal.SIGKILL)
        self.await_path("began")
        self.mr("cancel", directory)
        job.communicate(timeout=scaled(60))
        self.assertFalse(Path("out").exists())

    def test_stop_while_publishing(self):
        write("in", PAIRS)
        self.job("--app=sort")
        job, tracer = self.delayed_job("renameat2", "--workers=1", *CAT)
        job.terminate()
        self.assertTrue(any("mr status shows whether" in line for line in job.stderr))
        os.kill(tracer, signal.SIGKILL)
        job.communicate(timeout=scaled(60))
        published = '"state": "done"' in self.mr("status", "out", "--json")
        self.assertEqual(parts().decode(), PAIRS if published else SORTED)

    def test_a_table_without_line_ends(self):
        table = "k\tv;b\t3;" + "a\t1;" * 300000
        write_input({"in": table, "other": "k\tw\nb\t2\n"})
        self.follow("--app join --with other --on k --header", "check the file's line ends",
                    (table.replace(";", "\n"), "+"), "b\t3\t2\n")

    def test_a_join_of_json_lines(self):
        write_input({"in": '{"user": 1, "ms": 5}\n', "users": '{"id": 1, "name": "Lee, Bo"}\n'})
        join = "--app=join", "--on=user=id"
        table = "--input-format=jsonl", "--output-format=csv"
        chain = *table, "--columns=user,ms", "--then", "--header", *join
        for job in (*join, "--input-format=jsonl"), chain:
            self.refused("convert .* in a job of its own", *job, "--with=users")
            FOLLOWED.append(self.said)
        self.mr("run", "--local", "--input=users", "--output=table", *table, "--columns=id,name")
        self.job(*chain, "--with=table", "--input-format=csv")
        self.assertEqual(parts(), b"1\t5\tLee, Bo\n")

    def test_resuming_a_job_whose_output_is_gone(self):
        write("in", PAIRS)
        for job in ["--app=sort"], ["--app=sort", "--then", *CAT]:
            self.job(*job)
            self.assertIn("is done", self.mr("run", "--resume=out"))
            for removal in "rm out/*", "rmdir out":
                tool("sh", "-c", removal)
                self.assertIn("output is gone", self.mr("run", "--resume=out", status=1))
            FOLLOWED.append(self.said)
            self.assertEqual(self.job(*job).decode(), SORTED)

    def test_named_files(self):
        write("in", PAIRS)
        good = "--map cat --reduce 'cat >$MR_FILES/x'"
        for wrong, advice in (("--map cat --reduce 'cat >$MR_FILES/../x'", "remove .. from its file names"),
                              ("--map cat --reduce 'cat >$MR_FILES/_SUCCESS'", "choose another name"),
                              ("--map cat --reduce 'mkdir $MR_FILES/part-00007'", "choose another name"),
                              ("--map cat --reduce 'ln -s .. $MR_FILES/x'", "write a regular file"),
                              ("--map cat --reduce 'seq -f reporter:counter:g,n%g,1 256 >&2; cat >$MR_FILES/x'",
                               "use fewer names"),
                              ("--map 'echo $MR_FILES' --reducers 0", "write the files in --reduce"),
                              (good + " --then --app sort", "run the job after --then by itself")):
            self.follow(wrong, advice, good, "")
            self.assertEqual(Path("out/x").read_text(), SORTED)

    def test_too_many_counters(self):
        write("in", "1\n2\n")
        job = "--reducers=0", "--task-records=1", "--map=seq -f reporter:counter:g,n$(cat)%g,1 $N >&2"
        self.refused("use fewer names", *job, "--set=N=200")
        self.job(*job, "--set=N=20")
        self.assertEqual(len(set(re.findall(r"n\d+", str(counters())))), 40)

    def test_directory_with_too_many_entries(self):
        write("in", PAIRS)
        write("lib/table", SORTED)
        for name in range(10001):
            os.link("lib/table", f"lib/{name}")
        self.follow(COPY + " --file lib", "read it from the mount", "--map 'cat lib/table' --reducers 0", SORTED)

    def run_printed(self, label):
        return tool("sh", "-c", re.search(label + r":\s+(.*)", self.said)[1]).decode()

    def test_printed_commands(self):
        write("it's here/in", PAIRS)
        os.chdir("it's here")
        job = "--app=sort", "--then", "--map=test -e 'g o' && cat | cat", "--pipefail", "--reducers=0"
        self.job(*job, status=1)
        self.run_printed("to cancel")
        self.assertEqual(os.listdir(), ["in"])
        self.job(*job, status=1)
        write("g o", "")
        self.assertEqual(self.run_printed("to run just this task"), SORTED)
        self.run_printed("to resume")
        self.assertEqual(parts().decode(), SORTED)


passed = unittest.main(exit=False).result.wasSuccessful()
said = "\n".join(FOLLOWED)
for source, piece in advice_in(*SOURCES) if len(sys.argv) == 1 else []:
    text = re.sub(r"\\(.)", r"\1", piece)
    if not re.search(piece, said) and not any(words in text for words in UNREACHED):
        print(f"no test follows this advice of {source}: {text}")
        passed = False
sys.exit(not passed)
