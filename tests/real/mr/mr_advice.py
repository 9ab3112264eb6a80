"""Provokes messages that give advice, follows it, and checks the output."""
import gzip
import lzma
import os
import re
import shlex
import subprocess
import unittest

from mr_case import CAT, QFS, JobCase, parts, script, tool, write

SUM = "--map identity --reduce sum"
CSV = SUM + " --input-format csv"
COPY = "--map cat --reducers 0"
PAIRS = "b\t1\na\t2\n"
SORTED = "a\t2\nb\t1\n"

# Each row has the input, the options, the advice, the options that follow it (+ appends), and their output.
ROWS = [
    ("a\t1\na\tx\n", SUM, "--skip-bad N leaves", "+--skip-bad 1", "a\t1\n"),
    ("a\t1\na\tx\n", "--map cat --reduce sum", "--skip-bad N leaves", "+--skip-bad 1", "a\t1\n"),
    ("k\tv\na\t1\n", SUM, "--header skips", "+--header", "a\t1\n"),
    ("a,1\n", SUM, "check --field-separator", "+--field-separator ,", "a\t1\n"),
    ('"a","1"\n', SUM + " --field-separator ,", "--input-format csv removes", "+--input-format csv", "a\t1\n"),
    ("a;1\n", CSV, "need --field-separator ';'", "+--field-separator ';'", "a\t1\n"),
    ("a,1\nb\n", CSV + " --columns 1,2", "use --skip-bad", "+--skip-bad 1", "a\t1\n"),
    ("k,v\na,1,x\n", CSV + " --header --columns k,v", "give column numbers", "+--columns 1,2", "a\t1\n"),
    ("k,v,v\na,1,2\n", CSV + " --header --columns k,v", "give --columns a number", "+--columns k,3", "a\t2\n"),
    ("k,v\na,1\n", CSV + " --columns k,v", "names and --header", "+--header", "a\t1\n"),
    ("k,v\na,1\n", SUM + " --header --columns k,v", "and --field-separator", "+--field-separator ,", "a\t1\n"),
    ("k,v\na,1\n", SUM + " --header --columns 1,2", "check --field-separator", "+--field-separator ,", "a\t1\n"),
    ('a\t"x\t5\t"\t1\n', SUM + " --columns 1,3", r"--input-format csv --field-separator '\t'",
     r"+--input-format csv --field-separator '\t'", "a\t1\n"),
    ('"a\\"b",1\n', CSV, r"--csv-escape '\'", r"+--csv-escape '\'", 'a"b\t1\n'),
    ('"a\\", b",1\n', CSV, r"--csv-escape '\'", r"+--csv-escape '\'", 'a", b\t1\n'),
    ('"a\nb",1\n', CSV, "--output-format pairs", "+--output-format pairs", "\3\0\0\0\1\0\0\0a\nb1"),
    (b"caf\xe9\n", COPY, "such as latin1", "+--encoding latin1", "café\n"),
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
    (PAIRS, "--app sort --header --then --app sort --header", "give that job --output-header",
     "--app sort --header --output-header --then --app sort --header", "a\t2\n"),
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
]


class Advice(JobCase):
    def follow(self, options, advice, corrected, output):
        command = [QFS, "mr", "run", "--input=in", "--output=out", "--replace", "--local", "--attempts=1"]
        done = subprocess.run(command + shlex.split(options), capture_output=True, text=True)
        self.assertIn(advice, done.stderr)
        result = self.job(*shlex.split(f"{options} {corrected[1:]}" if corrected[0] == "+" else corrected))
        self.assertEqual(result.decode().replace(os.getcwd() + "/", ""), output)

    def test_options(self):
        for data, *row in ROWS:
            with self.subTest(row[0]):
                self.setUp()
                write("in", data)
                self.follow(*row)

    def test_different_headers(self):
        write("in/a", "k,v\na,1\n")
        write("in/b", "v,k\n2,a\n")
        self.follow(CSV + " --header", "by name with --columns", "+--columns k,v", "a\t3\n")

    def test_omitted_inputs(self):
        write("in/a", "a\t1\n")
        write("in/_k=v/b", "a\t2\n")
        self.follow(SUM, "name it with --input", "+--input in/_k=v", "a\t3\n")
        os.rename("in/_k=v", "other")
        os.symlink("../other", "in/link")
        self.follow(SUM, "name it with --input", "+--input in/link", "a\t3\n")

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
        self.assertIn("add --force", self.mr(*job, "--replace", status=1))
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


unittest.main()
