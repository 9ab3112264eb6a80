"""Jobs on limited, slow or broken machines. Each test of advice provokes it, follows it, and checks the output.

The rest of the advice about workers, hosts, the network and resuming is followed elsewhere:

    mr_auto.py      too few tasks: --split-size auto, --reducers auto
    mr_workers.py   the printed worker command; --set; --standby; no coordinator; a command that starts only once;
                    no host with a worker; --identity for a key that cannot be stored; installing an identity;
                    --hosts cluster; --listen; --json for errors; more --ports; $MR_INPUT_PATH
    mr-hosts.sh     --identity for TCP, an unreadable key and a job without TLS; --file for a file or directory that
                    a host lacks; repairing a host; a firewall; a job without --listen
    mr-ssh.sh       a missing mount; another release
    mr_results.py   no workers are left
    mr_advice.py    the printed commands to resume, cancel and repeat; a job that never began or is being created;
                    a stop while publishing; an output that is not durable; a changed program of a chain; --workdir;
                    --task-timeout; naming a job
    mr_nightly.py   publishing finished files when the input is empty
    mr_each.py      resuming an earlier run that was kept
    mr_growing.py   starting again with --growing
    upgrade-maps.sh    a worker of another release
    mr-each-full.sh freeing space"""
import base64
import gzip
import json
import os
import re
import resource
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

from deadlines import scaled
from mr_case import CAT, QFS, JobCase, parts, script, tool, write

LISTEN = "--listen=127.0.0.1:7070"
LINES = b"".join(b"%06d\n" % n for n in range(1200))
IDLE_S = 5  # The summary explains more than three seconds.


def hosts(*names):
    """Returns the options for one worker on each of these hosts. The first starts when it has a task."""
    start = "unshare --mount --uts sh -c 'hostname $0; exec \"$@\"' $host \"$@\" &"
    script("launch", f"for host in {' '.join(names)}; do {start} until [ -e began ]; do sleep 0.05; done; done; wait")
    Path("began").unlink(missing_ok=True)
    return "--launcher=./launch", LISTEN


def results():
    return {path.name: path.read_bytes() for path in Path("out").glob("[!_.]*")}


class Case(JobCase):
    def run_job(self, *args, status=0):
        return self.mr("run", "--input=in", "--output=out", "--replace", *args, status=status)

    def advice(self):
        return self.said.splitlines()[-1].partition(", because ")[2]

    def follow(self, job, pattern, expected, change=None):
        """Repeats the job with the first option that the advice names, or with `change`."""
        self.run_job(*job)
        self.assertRegex(self.advice(), pattern)
        self.run_job(*job, *(change or re.search(r"use (--\S+ \w+)", self.advice())[1].split()))
        self.assertEqual(sorted(parts().split()), sorted(expected.split()))


class Machines(Case):
    def reducers(self, *prefix):
        write("in", LINES)
        plan = tool(*prefix, QFS, "mr", "run", "--input=in", "--output=out", "--app=wc", "--reducers=auto", "--dry-run",
                    "--json")
        return json.loads(plan)["reduce_tasks"]

    def test_only_permitted_processors_count(self):
        one = "taskset", "-c", str(min(os.sched_getaffinity(0)))
        self.assertEqual(self.reducers(*one), 1)
        tool(*one, QFS, "mr", "run", "--input=in", "--output=out", "--task-records=200", "--reducers=0",
             "--map=sleep 0.2; ps -o ppid= $PPID")
        self.assertEqual(len(set(parts().split())), 1)

    def test_a_quota_counts(self):
        both = "mkdir cpu; echo {0} >cpu/cpu.cfs_quota_us; echo 100 >cpu/cpu.cfs_period_us; echo {1} 100 >cpu.max"
        allowed = len(os.sched_getaffinity(0))
        for quotas, count in ((50, 50), 1), ((101, 101), min(2, allowed)), ((-1, "max"), allowed):
            group = f'mount -t tmpfs none /sys/fs/cgroup; (cd /sys/fs/cgroup; {both.format(*quotas)}); exec "$@"'
            self.assertEqual(self.reducers("unshare", "--mount", "sh", "-ec", group, "sh"), count, quotas)

    def test_workers_have_a_lower_priority(self):
        write("in", "a\n")
        write("began", "")
        for how in ["--workers=1"], ["--hosts=localhost:2", LISTEN]:
            self.run_job("--map=nice", "--reducers=0", *how)
            self.assertEqual(int(parts()), min(os.nice(0) + 5, 19))

    def test_a_fast_mapper_does_not_multiply_decompression(self):
        write("in", gzip.compress(b"".join(b"%d\n" % (n * n) for n in range(200000)) * 40, 1))

        def seconds(*args):
            before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
            self.run_job("--workers=2", *args)
            return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, parts()
        for job in ["--app=grep", "--set=pattern=^40000$"], ["--map=echo n $(wc -l) | tr ' ' '\t'", "--reduce=sum"]:
            default, fitted = seconds(*job), seconds(*job, "--split-size=auto", "--fit-workers=16")
            self.assertEqual(fitted[1], default[1])
            self.assertLess(fitted[0], 3 * default[0], job)  # A busy machine may admit the second worker.

    def test_a_slow_mapper_gets_every_worker_for_one_compressed_file(self):
        write("in", gzip.compress(LINES * 2000))
        script("map", "touch met-$PPID; until [ $(ls met-* | wc -l) = 3 ]; do sleep 0.1; done; wc -l")
        self.run_job("--map=./map", "--reducers=0", "--split-size=auto", "--workers=3")
        self.assertEqual(sum(map(int, parts().split())), 1200 * 2000)


class SlowWorkers(Case):
    def setUp(self):
        super().setUp()
        for n in range(6):
            write(f"in/{n}", LINES)
        self.copies = {str(n): LINES for n in range(6)}

    def each(self, *args):
        return self.mr("each", "--input=in", "--output=out", "--replace", *args, "--", "./work", "{}")

    def test_a_slow_attempt_needs_backups(self):
        script("work", 'if mkdir slow 2>&-; then sleep "$(cat delay)"; fi; cat "$@"')
        for attempts in [], ["--attempts=1"]:
            for run in self.each, lambda *args: self.run_job("--map=./work", "--reducers=0", *args):
                write("delay", str(IDLE_S))
                run("--workers=2", *attempts)
                self.assertRegex(self.advice(), r"times as long on \S+ as its size explains: use .*--backup-attempts")
                shutil.rmtree("out")
                os.rmdir("slow")
        write("delay", "600")
        self.each("--workers=2", "--attempts=1", *re.search("use (.*) to repeat", self.advice())[1].split())
        self.assertEqual(results(), self.copies)
        self.assertIn("until a backup attempt overtook it", self.advice())

    def test_a_slow_host_is_named(self):
        script("work", f'touch began; [ $(hostname) != snail ] || sleep {IDLE_S + 2}; cat "$@"')
        self.each(*hosts("snail", "hare"))
        self.assertRegex(self.advice(), "on snail .*leave that host out")
        self.each(*hosts("hare"))
        self.assertEqual((results(), self.advice()), (self.copies, ""))

    def test_a_sole_reducer_on_a_slow_host_gets_a_backup(self):
        script("reduce", "touch began; [ $(hostname) != snail ] || sleep 600; wc -l")
        script("map", "touch began; [ $(hostname) != snail ] || sleep 8; cat")
        for job in ["--map=./map"], ["--map=cat", "--backup-attempts"]:
            self.run_job(*job, "--reduce=./reduce", *hosts("snail", "hare"))
            self.assertEqual(parts(), b"7200\n")
            self.assertRegex(self.advice(), "reduce task 0 ran on snail until a backup .*leave that host out")

    def test_a_sole_reducer_on_a_healthy_host_runs_once(self):
        script("load", "touch began; cat >>database; sleep 22")
        self.run_job("--map=cat", "--reduce=./load", *hosts("one", "two"))
        self.assertIn("of the 2 workers were idle", self.said)
        self.assertEqual(len(Path("database").read_bytes().split()), 7200)

    def test_a_large_file_is_not_blamed_on_its_worker(self):
        write("in/0", LINES * 200)
        self.copies["0"] = LINES * 200
        script("work", f'[ $(wc -c <"$1") -lt 10000 ] && sleep 0.2 || sleep {IDLE_S}; cat "$1"')
        self.each("--workers=3")
        self.assertRegex(self.advice(), "0 is one task.*fewer --workers")
        self.each("--workers=1")
        self.assertEqual((results(), self.advice()), (self.copies, ""))


class IdleWorkers(Case):
    def setUp(self):
        super().setUp()
        write("in", LINES)
        # It is slow only for at least as many lines as its argument.
        script("slow", f'cat >$TMPDIR/lines; [ $(wc -l <$TMPDIR/lines) -lt $1 ] || sleep {IDLE_S}; cat $TMPDIR/lines')

    def follow(self, *args, **more):
        super().follow(*args, **more)
        self.assertEqual(self.advice(), "")

    def test_task_records(self):
        self.follow(["--map=./slow 1000", "--reducers=0", "--workers=3", "--task-records=1200"], "lower --task-records",
                    LINES, change=["--task-records=100"])

    def test_a_plan_for_fewer_workers(self):
        self.follow(["--map=cat", "--reduce=./slow 1000", "--workers=3", "--reducers=auto", "--fit-workers=1"],
                    "only 1 reduce task: use --fit-workers 3", LINES)
        self.follow(["--map=./slow 150", "--reducers=0", "--workers=14", "--split-size=auto", "--fit-workers=1"],
                    "only 6 map tasks: use --fit-workers 14", LINES)

    def test_a_slow_part_of_a_file(self):
        script("map", "awk '{ print } /^0000/ { n++ } END { exit n > 60 }' || sleep " + str(IDLE_S))
        job = ["--map=./map", "--reduce=cat", "--workers=2", "--split-size=auto"]
        self.follow(job, r"use --split-size \d+ unless", LINES)
        write("in", gzip.compress(LINES))
        script("map", "awk '{ print } /^000[0-2]/ { n++ } END { exit n > 200 }' || sleep " + str(IDLE_S))
        self.follow(job, "use --fit-workers 8 for smaller tasks", LINES)

    def test_a_slow_part_of_the_keys(self):
        script("reduce", f"awk '{{ print }} END {{ exit NR > 500 && ENVIRON[\"MR_TASK\"] == 0 }}' || sleep {IDLE_S}")
        self.follow(["--map=cat", "--reduce=./reduce", "--workers=2", "--reducers=2"], "raise --reducers", LINES,
                    change=["--reducers=8"])
        write("in", "a\t1\n" * 1000 + "".join(f"{key}\t1\n" for key in "bcdefg"))
        self.follow(["--map=cat", "--reduce=./slow 1000", "--workers=2", "--reducers=2"], "use --combine",
                    b"a 1000 b 1 c 1 d 1 e 1 f 1 g 1", change=["--combine=sum"])

    def test_a_fast_mapper_of_a_compressed_file(self):
        """A read is delayed, as if the file were large."""
        write("in", gzip.compress(LINES * 5000))
        for split in [], ["--split-size=auto"]:
            job = "--app=wc", "--workers=4", "--worker-timeout=60", *split
            tool("strace", "-fo", "trace", "-P", os.path.abspath("in"), "-e", "trace=pread64", "-e",
                 f"inject=pread64:delay_enter={IDLE_S * 10**6}:when=2", "sh", "-c", '"$@" >said', "sh", QFS, "mr",
                 "run", "--input=in", "--output=out", "--replace", *job)
            self.assertRegex(Path("said").read_text(), "too fast for all workers to share it: store it as plain UTF-8")
        write("in", LINES * 5000)
        self.assertRegex(self.run_job(*job), r"\b8 map and")


class Hosts(Case):
    def setUp(self):
        super().setUp()
        write("in", LINES)

    def with_path(self, path, *args, status):
        job = QFS, "mr", "run", "--input=in", "--output=out", "--replace", LISTEN, "--app=sort", *args
        done = subprocess.run(job, env=dict(os.environ, PATH=path), capture_output=True, text=True, timeout=scaled(120))
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr

    def test_a_missing_or_silent_ssh(self):
        path = os.path.abspath("bin")
        self.assertIn("cannot run ssh; is it installed?", self.with_path(path, "--hosts=other:1", status=1))
        path += ":" + os.environ["PATH"]
        script("bin/ssh", 'for last; do :; done; sleep "$(cat delay)"; exec sh -c "$last"')
        write("delay", "11")
        self.assertIn("no reply yet; check its ssh port", self.with_path(path, "--hosts=other:1", status=0))
        write("delay", "0")
        self.assertNotIn("warning", self.with_path(path, "--hosts=other:1", status=0))
        self.assertEqual(parts(), LINES)

    def test_a_host_that_cannot_write(self):
        script("launch", """unshare --mount sh -c 'mount --bind -o $0 "$PWD" "$PWD"; exec "$@"' $(cat mode) "$@" """)
        write("mode", "ro")
        self.run_job(*CAT, "--launcher=./launch", LISTEN, status=1)
        self.assertIn("check the user and the mount options", self.said)
        write("mode", "rw")
        self.mr("run", "--resume=out", "--launcher=./launch", LISTEN)
        self.assertEqual(parts(), LINES)

    def test_revocations_need_a_cluster(self):
        tool(QFS, "up", "--dir=c", "--nodes=1", "--no-mount")
        self.addCleanup(tool, QFS, "down", "--dir=c")
        tool(QFS, "cert", "init", "--ca=ca")
        tool(QFS, "cert", "issue", "--ca=ca", "--name=user", "--role=read-write", "--out=user.pem")
        job = *CAT, LISTEN, "--workers=1", "--identity=user.pem"
        self.assertIn("set QUORUMFS_CLUSTER", self.run_job(*job))
        os.environ["QUORUMFS_CLUSTER"] = os.path.abspath("c")
        self.addCleanup(os.environ.pop, "QUORUMFS_CLUSTER")
        self.assertNotIn("warning", self.run_job(*job))
        self.assertEqual(parts(), LINES)


class Resuming(Case):
    EACH = "each", "--input=in", "--output=out", "--workers=1", "--attempts=1", "--", "./work", "{}"

    def setUp(self):
        super().setUp()
        write("in/a", "good\ngood\n")
        write("in/b", "bad\n")
        script("work", 'grep -v bad "$@"')

    def run_printed(self, label):
        self.mr(*shlex.split(re.search(label + r":\s+(.*)", self.said)[1])[2:])

    def test_a_bad_file_is_left_out_or_repaired(self):
        self.mr(*self.EACH, status=1)
        self.run_printed("leave it out")
        self.assertEqual(results(), {"a": b"good\ngood\n"})
        shutil.rmtree("out")
        self.mr(*self.EACH, status=1)
        write("in/b", "repaired\n")
        self.run_printed("to resume")
        self.assertEqual(results(), {"a": b"good\ngood\n", "b": b"repaired\n"})

    def test_a_changed_command_is_resumed_or_cancelled(self):
        for label, first in ("to resume", b"good\ngood\n"), ("to cancel", b"GOOD\nGOOD\n"):
            script("work", 'grep -v bad "$@"')
            self.mr(*self.EACH, status=1)
            script("work", 'tr a-z A-Z <"$1"')
            self.assertIn("resume it to keep them, or cancel it", self.mr(*self.EACH, status=1))
            self.run_printed(label)
            if label == "to cancel":
                self.mr(*self.EACH)
            self.assertEqual(results(), {"a": first, "b": b"BAD\n"})
            shutil.rmtree("out")

    def test_results_that_changed_are_made_again(self):
        script("work", 'cat "$1"; [ "${1##*/}" = a ] || ! mkdir once 2>&- || find .out.mr-* -name a -delete')
        self.assertIn("--resume makes them again", self.mr(*self.EACH, status=1))
        self.mr("run", "--resume=out")
        self.assertEqual(results(), {"a": b"good\ngood\n", "b": b"bad\n"})

    def test_the_other_command_resumes_a_job(self):
        self.run_job("--map=test -e go && cat", "--reducers=0", status=1)
        write("go", "")
        self.assertIn("continue it with mr run --resume", self.mr("each", "--resume=out", status=1))
        self.mr("run", "--resume=out")
        self.assertEqual(parts(), b"good\ngood\nbad\n")

    def test_a_changed_input_needs_a_new_run(self):
        for how in "--local", "--workers=1":
            for change in "echo more >>in/b", "rm in/b":
                write("in/b", "bad\n")
                self.run_job(f"--map=cat; {change}", "--reducers=0", how, status=1)
                doomed = re.search("cannot be resumed .* the next run with this output removes (.*)", self.said)[1]
                self.run_job(*CAT)
                self.assertFalse(os.path.exists(doomed))

    def test_the_words_of_a_program_decide_nothing(self):
        """Its stderr is part of the message."""
        script("map", "echo more >>in/b; echo 'the input changed while the job ran' >&2; exit 1")
        self.run_job("--map=./map", "--reducers=0", "--workers=1", "--attempts=1", status=1)
        self.assertIn("to resume:", self.said)
        self.run_job("--map=false No space left on device", "--reducers=0", "--workers=1", status=1)
        self.assertNotIn("needs its space", self.run_job("--map=false", "--reducers=0", status=1))


class Interruptions(Case):
    def setUp(self):
        super().setUp()
        write("disk/in/a", "a\n")

    def test_a_directory_that_has_vanished(self):
        script("map", f"cat; ! mkdir {os.getcwd()}/once 2>&- || mv disk unmounted")
        job = "run", "--input=disk/in", "--output=disk/out", "--map=./map", "--reducers=0", "--workers=1"
        self.assertIn("have disappeared; is it mounted?", self.mr(*job, status=1))
        os.rename("unmounted", "disk")
        self.mr("run", "--resume=disk/out", "--workers=1")
        self.assertEqual(parts("disk/out"), b"a\n")

    def test_a_chain_that_had_not_selected_its_input(self):
        write("disk/in/b", "b\n")
        job = "run", "--input=disk/in", "--include=a", "--output=out", "--local", *CAT, "--then", *CAT
        subprocess.run(["strace", "-fo", "trace", "-P", os.path.abspath("disk/in"), "-e",
                        "inject=getdents64:signal=KILL", QFS, "mr", *job], capture_output=True)
        self.assertIn("had selected its input; start it again", self.mr("run", "--resume=out", "--local", status=1))
        self.mr(*job)
        self.assertEqual(parts(), b"a\n")

    def test_a_worker_that_may_not_enter_the_directory(self):
        script("launch", 'exec setpriv --bounding-set=-dac_override,-dac_read_search "$@"')
        os.chown("disk", 1, 1)
        os.chmod("disk", 0o700)
        job = "--launcher=./launch", LISTEN
        self.mr("run", "--input=disk/in", "--output=disk/out", *CAT, *job, status=1)
        self.assertIn("Permission denied; run the workers as the job's user", self.said)
        script("launch", 'exec "$@"')
        self.mr("run", "--resume=disk/out", *job)
        self.assertEqual(parts("disk/out"), b"a\n")

    def test_a_worker_of_another_user(self):
        """Nobody may change an owner, and the worker may write everywhere."""
        other = "setpriv --reuid=1 --securebits=+no_setuid_fixup --inh-caps=+dac_override --ambient-caps=+dac_override"
        for launcher, warns in (other, True), ("env", False):
            script("launch", f'exec {launcher} "$@"')
            done = subprocess.run(["setpriv", "--bounding-set=-chown", QFS, "mr", "run", "--input=disk/in", "--replace",
                                   "--output=out", "--launcher=./launch", LISTEN, *CAT], capture_output=True, text=True)
            self.assertEqual("run all workers as the job's user and group" in done.stderr, warns, done.stderr)
            self.assertEqual((parts(), os.stat("out/part-00000").st_uid), (b"a\n", int(warns)))


class Each(Case):
    UPDATE = "--update", "--input=in"
    COPY = "--", "cp", "{}", "{out}"

    def setUp(self):
        super().setUp()
        write("in/a", "1")

    def each(self, *args, advice=None, status=0):
        self.mr("each", "--output=out", "--local", "--attempts=1", *args, status=status)
        if advice:
            self.assertIn(advice, self.said)
        else:
            self.assertNotIn("warning", self.said)
        return {str(path.relative_to("out")): path.read_text() for path in Path("out").rglob("*")
                if path.is_file() and not re.match(r"out/[._]", str(path))}

    def test_the_words_of_the_command(self):
        for command, advice in ((["true"], "write {} where it takes the file"),
                                (["cp", "{}", "copy"], "the command has no {out}"),
                                (["sh", "-c", "cp {} {out}"], "pass names as arguments")):
            self.each("--input=in", "--replace", "--", *command, advice=advice, status=int(command[0] != "cp"))
        for command in ["cat", "{}"], self.COPY[1:], shlex.split(re.search("as in (sh -c .*)", self.said)[1]):
            self.assertEqual(self.each("--input=in", "--replace", "--", *command), {"a": "1"})

    def test_names_that_clash(self):
        write("in/a.x", "2")
        stem = "--", "cp", "{}", "{out.}.y"
        self.each("--input=in", *stem, advice="--exclude one, write {out} instead of {out.}", status=1)
        self.assertEqual(self.each("--input=in", "--exclude=a.x", *stem), {"a.y": "1"})
        self.assertEqual(self.each("--input=in", "--replace", *stem[:-1], "{out}.y"), {"a.y": "1", "a.x.y": "2"})
        shutil.rmtree("out")
        write("top/p/a", "1")
        write("top/q/a", "2")
        for update in [], ["--update"]:
            self.each(*update, "--input=top/p", "--input=top/q", *self.COPY, advice="a directory above both", status=1)
            self.assertEqual(self.each(*update, "--input=top", *self.COPY), {"p/a": "1", "q/a": "2"})

    def test_results_that_clash(self):
        write("in/b", "2")
        command = "--", "sh", "-c", 'cp "$1" "${2%/*}/same"', "sh", "{}", "{out}"
        self.each("--input=in", *command, advice="in its directory and resume the job", status=1)
        result = Path(re.search(r"rename (\S+) in its", self.said)[1])
        result.rename(result.with_name("other"))
        self.mr("each", "--resume=out", "--local")
        self.assertEqual(results(), {"same": b"1", "other": b"2"})

    def test_a_changed_script(self):
        write("in/b", "bad")
        script("work", 'grep -v bad "$1"')
        self.each(*self.UPDATE, "--", "./work", "{}", advice="to resume", status=1)
        script("work", 'cat "$1" "$1"')
        self.assertEqual(self.each(*self.UPDATE, "--", "./work", "{}"), {"a": "11", "b": "badbad"})
        for times in 3, 4:
            script("work", "cat" + ' "$1"' * times)
            for named in [], ["--file=work"]:
                self.assertEqual(self.each(*self.UPDATE, *named, "--", "./work", "{}"),
                                 {"a": "1" * times, "b": "bad" * times})

    def test_files_in_the_way(self):
        self.each(*self.UPDATE, *self.COPY)
        write("out/a", "edited")
        self.each(*self.UPDATE, *self.COPY, advice="to make it again, move it away")
        os.rename("out/a", "edited")
        write("in/b", "2")
        write("out/b", "mine")
        self.each(*self.UPDATE, *self.COPY, advice="by something else; move it away", status=1)
        os.rename("out/b", "mine")
        self.assertEqual(self.each(*self.UPDATE, *self.COPY), {"a": "1", "b": "2"})

    def test_a_damaged_manifest(self):
        manifest = "out/.mr-update/manifest"
        self.each(*self.UPDATE, *self.COPY)
        write(manifest, "damaged")
        write("in/a", "22")
        self.each(*self.UPDATE, *self.COPY, advice="rename it to run all files again", status=1)
        os.rename(manifest, manifest + ".damaged")
        self.assertEqual(self.each(*self.UPDATE, *self.COPY), {"a": "22"})

    def test_a_manifest_of_a_later_release(self):
        """This release stands in for the later one, once the manifest has its version again."""
        manifest = Path("out/.mr-update/manifest")
        self.each(*self.UPDATE, *self.COPY)
        readable = manifest.read_bytes()
        later = re.sub(rb"\d+\n", b"99\n", readable, count=1)
        manifest.write_bytes(later)
        write("in/b", "2")
        self.assertEqual(self.each(*self.UPDATE, *self.COPY, advice="run the update with that release", status=1),
                         {"a": "1"})
        self.assertEqual(manifest.read_bytes(), later)
        manifest.write_bytes(readable)
        self.assertEqual(self.each(*self.UPDATE, *self.COPY), {"a": "1", "b": "2"})

    def test_a_name_that_leaves_the_input(self):
        write("other/b", "2")
        self.each("--input=i*/../other/b", *self.COPY, advice="without .., or give its directory to --input", status=1)
        for source in "other/b", "in/../other":
            self.assertEqual(self.each(f"--input={source}", "--replace", *self.COPY), {"b": "2"})

    def test_a_namesake_in_another_input(self):
        write("other/a", "22")
        self.each(*self.UPDATE, *self.COPY)
        self.each("--update", "--input=other", *self.COPY, advice="to keep both, give each its own --output")
        self.mr("each", "--update", "--input=other", "--output=second", "--local", *self.COPY)
        self.mr("each", *self.UPDATE, "--output=out", "--local", *self.COPY)
        self.assertEqual([Path(name).read_text() for name in ("out/a", "second/a")], ["1", "22"])
        self.assertEqual(self.each(*self.UPDATE, *self.COPY), {"a": "1"})

    def test_a_result_that_is_a_file_of_the_job(self):
        stem = "--", "cp", "{}", "{out.}"
        write("in/_counters.txt", "2")
        self.each(*self.UPDATE, *stem, advice="is a file of the job itself; --exclude the input", status=1)
        self.assertEqual(self.each(*self.UPDATE, "--exclude=_counters.txt", *stem), {"a": "1"})

    def test_a_result_that_another_input_has(self):
        stem = "--", "cp", "{}", "{out.}"
        self.each(*self.UPDATE, *stem)
        write("in/a.x", "22")
        self.each(*self.UPDATE, *stem, advice="is also a result of a; rename one of them", status=1)
        os.rename("in/a.x", "in/b.x")
        self.assertEqual(self.each(*self.UPDATE, *stem, advice="unfinished-"), {"a": "1", "b": "22"})

    def test_a_result_that_a_deleted_input_had(self):
        stem = "--", "cp", "{}", "{out.}"
        self.each(*self.UPDATE, *stem)
        os.remove("in/a")
        write("in/a.x", "22")
        write("out/a", "edited")
        self.each(*self.UPDATE, *stem, advice="is a result of the deleted input a; move it away", status=1)
        os.rename("out/a", "kept")
        self.assertEqual(self.each(*self.UPDATE, *stem), {"a": "22"})
        self.assertEqual(Path("kept").read_text(), "edited")

    def test_a_result_whose_disk_was_not_recorded(self):
        write("in/disk/b", "2")
        self.each("--input=in", *self.COPY)
        os.remove("in/disk/b")
        update = *self.UPDATE, "--delete", *self.COPY
        self.assertIn("disk/b", self.each(*update, advice="if it was deleted, move them out of the output"))
        os.rename("out/disk/b", "kept")
        self.assertEqual(self.each(*update), {"a": "1"})

    def test_the_limit_on_deletions(self):
        write("in/gone", "2")
        self.each(*self.UPDATE, *self.COPY)
        os.remove("in/gone")
        self.each(*self.UPDATE, "--delete", "--max-delete=0", *self.COPY, advice="run with --dry-run", status=1)
        self.assertEqual(self.each(*self.UPDATE, "--delete", "--dry-run", *self.COPY, advice="gone"),
                         {"a": "1", "gone": "2"})


class Names(Case):
    def test_json_has_the_exact_bytes_of_a_name(self):
        def events(*args):
            return [json.loads(line) for line in tool(QFS, "mr", *args, "--json").splitlines()]

        def check(event, key, end):
            self.assertTrue(base64.b64decode(event[key + "_base64"]).endswith(end), event)
            self.assertTrue(event[key].endswith(end.replace(b"\xe9", b"?").decode()), event)
        write(os.fsdecode(b"in/caf\xe9"), "a\n")
        write("in/plain", "b\n")
        job = "run", "--input=in", b"--output=o\xe9", "--replace", *CAT
        plan, = events(*job, "--dry-run")
        check(plan, "output", b"o\xe9")
        check(plan["splits"][0], "file", b"caf\xe9")
        self.assertNotIn("file_base64", plan["splits"][1])
        start, *_, done = events(*job)
        check(done, "output", b"o\xe9")
        self.assertTrue(os.path.isdir(base64.b64decode(start["directory_base64"])))
        check(events("status", b"o\xe9")[0], "output", b"o\xe9")
        check(events(*job, "--then", *CAT)[-1], "output", b"o\xe9")

        update = "each", "--input=in", "--output=out", "--update", "--delete"
        tool(QFS, "mr", *update, "--", "cat", "{}")
        os.remove(b"in/caf\xe9")
        plan = json.loads(tool(QFS, "mr", *update, "--dry-run", "--json", "--", "cat", "{}"))
        check({key: plan[key][0] for key in ("deletions", "deletions_base64")}, "deletions", b"caf\xe9")


unittest.main()
