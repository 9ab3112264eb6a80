"""Every subcommand refuses a stray argument and each option that does not apply to it, before it changes anything."""
import functools
import os
import re
import subprocess
import tempfile
import unittest

from deadlines import scaled

QFS = os.environ["QFS"]
NOBODY = "unix:" + os.environ["WORK"] + "/nobody"
JOB = "--input in --output out"

# Each row is a valid command line, followed by what must be refused when it is appended. {c} is a cluster address
# where nothing listens. Commands that take any number of operands have no "stray" entry.
USAGE_ERRORS = {
    "init --dir d": "stray, --role=node, --force, --identity=, --mount=",
    "join token --dir d": "stray, --role=node",
    "token create -C {c}": "stray, --role=root, --replace=0, --json, --ttl=31d, --ttl=soon, --writeback",
    "address host --dir d": "stray, --writeback, --peer",
    "service resume": "stray, --force",
    "leave --dir d": "stray, --writeback",
    "up --dir d": "stray, --no-mount --writeback, --json",
    "snapshot list -C {c}": "stray, --hourly=1, --path=d",
    "standby sync -C {c}": "stray, --repair, --rate=1M, --force",
    "undelete f -C {c}": "--json, --force",
    "down --dir d": "stray, --nodes=3",
    "status -C {c}": "stray, --learner",
    "locks -C {c}": "stray, --learner",
    "notify -C {c}": "stray, --json, --state=",
    "lock f": "stray, --wait=soon, --json",
    "du p -C {c}": "stray, --depth=deep, --by=size",
    "top m": "stray, --depth=1",
    "stats m": "stray, --learner",
    "volume create v -C {c}": "stray, --json, --size=big, --files=-1",
    "copies 2 -C {c}": "stray, --min=0, --repair-after=soon",
    "parity on -C {c}": "stray, --after=soon, --columns=5",
    "compression on -C {c}": "stray, --force, --timeout=soon",
    "disk list -C {c}": "stray, --force, --dry-run, --timeout=soon",
    "disk add s --dir d": "stray, --force, -C {c}",
    "disk replace s t --dir d": "stray, --timeout=1s",
    "quota set 1 --size 1G -C {c}": "stray, --json, --size=big, --files=-1, --retained=x",
    "quota list -C {c}": "stray, --size=1G",
    "volume list -C {c}": "--size=1G",
    "pod ready": "stray, --state=/d",
    "provisioner /d": "stray, --kubeconfig=, --size=1G",
    "volume-plugin /d": "stray, --socket=, --size=1G",
    "scrub -C {c}": "stray, --learner, --rate=fast, --node=0, --timeout=soon",
    "verify a b": "--learner",
    "backup f -C {c}": "stray, --to=d, --verify, --path=a --path=b, --timeout=soon",
    "backup --verify f": "stray, --path=d, --timeout=1s, --stall-timeout=1s",
    "restore f -C {c}": "--path=d, --verify, --stall-timeout=1s, --to=",
    "member list -C {c}": "stray, --learner",
    "member add 4={c} -C {c}": "stray",
    "member promote 4 -C {c}": "stray, --learner",
    "member remove 4 -C {c}": "stray, --learner",
    "member replace 3 4={c} -C {c}": "stray",
    "transfer 2 -C {c}": "stray, --learner",
    "recover --from-survivor d --address {c}": "stray",
    "cert init --ca d": "stray, --name=n, --role=admin, --out=f, --serial=1, --timeout=1s, -C {c}",
    "cert issue --ca d --name n --role admin --out f": "stray, --serial=1, --timeout=1s, -C {c}",
    "cert show f": "stray, --ca=d, --days=1, -C {c}",
    "cert revoke f -C {c}": "stray, --serial=1, --days=1, --role=admin",
    "cert renew f -C {c}": "stray, --ca=d, --days=1",
    "cert list -C {c}": "stray, --ca=d, --name=n",
    "mount {c} m": "stray, -o bogus",
    "node --id 1 --data d --listen {c} --join {c}": "stray, --new, --cluster=1={c}",
    "sim": "stray",
    "sim --list": "stray, --seed=2, --runs=2, --faults=none, --trace, --figures",
    "sim --lab raft": "--faults=none, --figures, --mounts",
    "kv get k -C {c}": "stray, --absent, --from=1, --to=k, --limit=1, --exact, -l, -0, --encoding=latin1",
    "kv put k v -C {c}": "stray, --absent stray, --from=1, --exact",
    "kv append k v -C {c}": "stray, --absent",
    "kv delete k -C {c}": "stray, --absent, --to=z",
    "kv cas k a b -C {c}": "stray, --absent, --limit=1",
    "kv list p -C {c}": "stray, --absent, --exact, --json -0",
    "kv txn f -C {c}": "stray, --absent, -0",
    "kv watch p -C {c}": "stray, --to=z, -l",
    f"mr run {JOB} --reduce cat --map sh": "stray, -x, --force, --reducers=0, --standby, --only=map:0, --all, "
                                           "--record-size=1 --input-format=csv, --then --app=wc --output=other",
    "mr run --resume j": "stray, --reducers=2, --split-size=1M, --set=a=b, --header, --compress=gzip, --dry-run",
    f"mr coordinator {JOB} --listen {{c}} --map cat --reduce sh": "stray, --local, --workers=1",
    "mr task --only map:0 --input in --map cat --reduce sh": "stray, --output=o, --workers=1, --json, --replace",
    "mr worker j": "stray, --json, --memory=1G",
    "mr status j": "--workdir=d, --local",
    "mr cancel j": "stray, --all, --force",
    "mr lab sequential f": "--limit=1",
    "mr lab master {c} f": "--limit=1",
    "mr lab worker {c} {c}": "stray, --app=ii, --job=j, --reducers=2, --dir=d",
    "mr lab clean f": "--limit=1, --workdir=d",
}

# Whether these apply depends on the job's programs, so they fail the job instead. The message names the last option.
JOB_ERRORS = {
    "--app wc": "--field-separator=;, --key-fields=2, --pipe=pairs, --set=a=b, --raw-input --encoding=latin1, "
                "--input-format=files --header",
    "--app sort": "--field-separator=;, --set=key=1 --sort-key=2, --sort-key=1Z",
    "--map cat --reducers 0": "--combine=sum, --partition=range, --sort-key=1, --sort-values, --key-fields=2",
}


def run(line, cwd=None):
    words = [word.format(c=NOBODY) for word in line.split()]
    return subprocess.run([QFS, *words], cwd=cwd, input="", capture_output=True, text=True, timeout=scaled(20))


@functools.cache
def commands_and_subcommands():
    found = re.findall(r"^  ([a-z][a-z-]*) ", run("--help").stdout, re.M)
    for command in found:
        pattern = r"^  ([a-z]+) \[?[-A-Z]" if command == "kv" else rf"^(?:usage:)? +quorumfs {command} ([a-z][a-z-]*)\b"
        found += sorted({f"{command} {verb}" for verb in re.findall(pattern, run(f"{command} -h").stdout, re.M)})
    return found


class Arguments(unittest.TestCase):
    def check_refused(self, line, status, message):
        with self.subTest(line), tempfile.TemporaryDirectory(dir=os.environ["WORK"]) as scratch:
            done = run(line, scratch)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(message, done.stderr)
            self.assertEqual(os.listdir(scratch), [])

    def test_the_table_has_every_command(self):
        commands = set(re.findall(r"^  ([a-z][a-z-]*) ", run("--help").stdout, re.M)) - {"quorumfs"}
        self.assertEqual(commands, {line.split()[0] for line in USAGE_ERRORS})

    def test_usage_errors(self):
        for line, additions in USAGE_ERRORS.items():
            for addition in additions.split(", "):
                self.check_refused(f"{line} {addition}", 2, "quorumfs")
            self.check_refused(f"{line} --bogus", 2, "--bogus")

    def test_version_and_help(self):
        for line in "--version", "--help", "help up":
            self.check_refused(f"{line} stray", 2, "'stray'")
        for command in {line.split()[0] for line in USAGE_ERRORS}:
            self.assertIn(f"quorumfs {command}", run(f"help {command}").stdout.splitlines()[0])

    def test_every_command_has_the_same_conventions(self):
        for command in {line.split()[0] for line in USAGE_ERRORS} - {"mr"} | {"mr run", "mr lab"}:
            with self.subTest(command):
                text = run(f"{command} --help").stdout
                short = run(f"{command} -h")
                self.assertEqual((short.returncode, short.stdout), (0, text))
                self.assertRegex(run(f"{command} --bogus").stderr,
                                 r"\Aquorumfs [a-z -]+: there is no option '--bogus'.*\nTry: .*\n\Z")
                for option in re.findall(r"^  (--[a-z-]*timeout) TIME", text, re.M):
                    self.check_refused(f"{command} {option} x", 2, f"{option} needs a time such as 10s, not 'x'")

    def test_help_fits_a_terminal_and_has_an_example(self):
        self.assertLessEqual(max(map(len, run("--help").stdout.splitlines())), 80)
        for command in commands_and_subcommands():
            with self.subTest(command):
                text = run(f"{command} --help").stdout
                self.assertEqual([line for line in text.splitlines() if len(line) > 80], [])
                self.assertEqual(run(f"help {command}").stdout, text)
                example = re.search(r"^Example:\n  \$ quorumfs (.*)", text, re.M)[1]
                self.assertTrue(f"{example} ".startswith(f"{command} "), example)
                self.assertIn("there is no option '--bogus'", run(example.split(" -- ")[0] + " --bogus").stderr)

    def test_help_shows_one_subcommand(self):
        for command, own, other in (("mr status", "--all", "--reducers"), ("kv get", "get KEY", "--absent"),
                                    ("snapshot diff", "--path", "--hourly"), ("cert show", "cert show", "revoke ")):
            text = run(f"{command} --help").stdout
            self.assertIn(own, text)
            self.assertIn(other, run(f"{command.split()[0]} --help").stdout)
            self.assertNotRegex(text, rf"(?m)^ +(quorumfs \w+ )?{other}")
        for command, owner, text in (("kv get", "kv txn", "script"), ("kv put", "kv watch", "resume"),
                                     ("mr status", "mr run", "PROGRAM"), ("cert show", "cert list", "--identity")):
            self.assertNotIn(text, run(f"{command} --help").stdout)
            for line in owner, owner.split()[0]:
                self.assertIn(text, run(f"{line} --help").stdout)
                self.assertNotRegex(run(f"{line} --help").stdout, r"(?m)^@\w+$")

    def test_a_mistyped_word_gets_a_suggestion(self):
        for line, meant in (("stauts", "status"), ("help snapshots", "snapshot"), ("snap", "snapshot"),
                            ("snapshot craete", "create"), ("status --jsno", "--json"), ("mr stats j", "status"),
                            ("help mr rnu", "run"), ("kv pt a b", "put"), ("kv get k --timout 1", "--timeout"),
                            ("kv set a b", "put"), ("snapshot rm a", "delete"),
                            ("--verison", "--version"), ("mount -o ro,writebak {c} m", "writeback")):
            self.check_refused(line, 2, f"did you mean '{meant}'?")
        for line, meant in (("up qfs", "--dir qfs"), ("up 2024-qfs", "--dir 2024-qfs"), ("down a;b", "--dir 'a;b'"),
                            ("quota set root 10G", "--size 10G"), ("volume create v 1G", "--size 1G")):
            self.check_refused(line, 2, f"did you mean `{meant}`?")
        for line in ("frobnicate", "x", "cp", "status --bogus", "a" * 5000, "init host1", "leave host3", "scrub start",
                     "volume delete v 2024"):
            self.assertNotIn("did you mean", run(line).stderr)

    def test_every_client_takes_the_common_options(self):
        clients = [command for command in commands_and_subcommands() if "-C, --cluster" in run(f"{command} -h").stdout]
        self.assertGreater(len(clients), 30)
        for command in clients:
            self.check_refused(f"{command} --dir d --cluster d -C d --timeout 1 --bogus", 2, "no option '--bogus'")
        self.check_refused("-C {c} status", 2, "put options after the command")

    def test_every_client_words_a_timeout_in_the_same_way(self):
        for command in ("kv get k", "locks", "snapshot list", "volume list", "undelete --list f", "cert list",
                        "service list", "service stop db"):
            self.check_refused(f"{command} -C unix:absent --timeout 50ms", 3, "no answer from the cluster in time")

    def test_a_bad_part_of_an_address_is_an_error(self):
        faults = {"localhost:70000": "port from 1", "localhost:": "port from 1", "localhost:71OO": "port from 1",
                  ":7100": "no host", "*:7100": "no host", "::1:7100": "colon", "[::x]:7100": "IPv6",
                  "127.0.0.1:1;127.0.0.1:2": "colon", "127.0.0.300:7100": "IPv4", "me@localhost:7100": "letters",
                  "unix:": "no socket"}
        for address, fault in faults.items():
            for line in "status -C {{c}},{}", "mount {{c}},{} m", "member add 4={} -C {{c}}":
                self.check_refused(line.format(address), 2, fault)
        for line in "status -C {c}:/web", "locks -C {c}:/web", "node --id 1 --data d --listen {c} --join {c}:/web":
            self.check_refused(line, 2, "omit ':/web'")
        self.check_refused("kv get k -C {c}:/web/../etc", 2, "'..'")

    def test_job_errors(self):
        for programs, additions in JOB_ERRORS.items():
            for addition in additions.split(", "):
                self.check_refused(f"mr run {JOB} {programs} {addition}", 1, addition.split()[-1].split("=")[0])


unittest.main()
