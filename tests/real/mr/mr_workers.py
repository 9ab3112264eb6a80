"""Workers that join a job, the surroundings of their tasks, and what a job prints."""
import contextlib
import glob
import os
import select
import signal
import socket
import subprocess
import time
import unittest
from pathlib import Path

from deadlines import scaled
from mr_case import CAT, QFS, JobCase, parts, script, tool, write

TCP = "127.0.0.1:7070"
HOST = socket.gethostname()


def meeting(workers):
    """Returns a command that waits until that many workers have run it in this job."""
    mark = os.path.abspath("met")
    return f"touch {mark}-$MR_JOB-$PPID; until [ $(ls {mark}-$MR_JOB-* | wc -l) -ge {workers} ]; do sleep 0.05; done; "


def lines():
    return set(parts().decode().split())


class WorkerCase(JobCase):
    def setUp(self):
        super().setUp()
        for n in range(4):
            write(f"in/{n}", f"line{n}\n")
        self.unix = "unix:" + os.path.abspath("socket")

    def start(self, *args, **variables):
        process = subprocess.Popen([QFS, "mr", *args], env=dict(os.environ, **variables), text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(process.communicate)
        self.addCleanup(process.terminate)
        return process

    def start_job(self, *args, verb="run", **variables):
        return self.start(verb, "--input=in", "--output=out", "--replace", *args, **variables)

    def finish(self, process, status=0):
        said = process.communicate(timeout=scaled(120))[0]
        self.assertEqual(process.returncode, status, said)
        return said

    def until(self, condition):
        deadline = time.monotonic() + scaled(60)
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.02)


class Environment(WorkerCase):
    def test_a_joined_worker_gets_the_job_variables_and_keeps_its_machine_variables(self):
        worker = self.start("worker", "--wait", self.unix, UNIT="feet", EXTRA="own", HOME="/b", MR_WORKER_GPU="1")
        report = meeting(2) + 'echo "$UNIT,${EXTRA-unset}" "$HOME,$MR_WORKER_GPU"'
        self.finish(self.start_job("--workers=1", "--listen", self.unix, "--map", report, "--reducers=0",
                                   UNIT="metres", HOME="/a", TOKEN="hunter2"))
        self.finish(worker)
        self.assertEqual(lines(), {"metres,unset", "/a,", "/b,1"})
        for path in Path().glob(".out.mr-*/**/*"):
            self.assertFalse(path.is_file() and b"hunter2" in path.read_bytes(), path)

    def test_plain_tcp_does_not_carry_the_environment(self):
        job = self.start_job("--listen", TCP, *CAT, verb="coordinator", TOKEN="hunter2")
        self.until(lambda: glob.glob(".out.mr-*/now/address"))
        received = b""
        with socket.create_server(("127.0.0.1", 7071)) as relay:
            worker = self.start("worker", "127.0.0.1:7071")
            with relay.accept()[0] as near, socket.create_connection(("127.0.0.1", 7070)) as far:
                while worker.poll() is None:
                    for source in select.select([near, far], [], [], 0.1)[0]:
                        with contextlib.suppress(ConnectionError):
                            data = source.recv(65536)
                            received += data
                            (far if source is near else near).sendall(data)
        self.finish(job)
        self.assertIn(b"/attempts", received)
        self.assertNotIn(b"hunter2", received)

    def test_plain_tcp_refuses_a_worker_that_would_change_the_output(self):
        script("map", 'until [ -e go ]; do sleep 0.05; done; echo "$UNIT"')
        job = self.start_job("--workers=1", "--listen", TCP, "--map=./map", "--reducers=0", UNIT="metres")
        for variables in {}, {"UNIT": "feet"}, {"UNIT": "metres", "TZ": "Asia/Tokyo"}:
            self.assertIn("--set", self.finish(self.start("worker", "--wait", TCP, **variables), status=1))
        worker = self.start("worker", TCP, UNIT="metres", UNUSED="1")
        self.until(lambda: any(" 2 workers" in path.read_text() for path in Path().glob(".out.mr-*/now/progress")))
        write("go", "")
        said = self.finish(job)
        self.finish(worker)
        self.assertEqual(lines(), {"metres"})
        self.assertEqual(said.count(f"on {HOST} was refused"), 1, said)
        self.assertIn("keeps its own environment", said)


class Advice(WorkerCase):
    """Each test provokes a message, does what it says, and checks the output."""

    ALL = {f"line{n}" for n in range(4)}

    def await_text(self, process, text):
        return next(line for line in process.stdout if text in line)

    def run_printed_worker(self, job):
        command = self.await_text(job, "waiting for workers: ").split(": quorumfs ")[1]
        tool("timeout", "60", "sh", "-c", '"$0" ' + command, QFS)
        self.finish(job)

    def test_the_printed_worker_command(self):
        for listen in TCP, self.unix + " it's":
            with self.subTest(listen):
                self.run_printed_worker(self.start_job("--listen", listen, *CAT, verb="coordinator"))
                self.assertEqual(lines(), self.ALL)

    def test_set_passes_a_variable(self):
        options = "--workers=1", "--listen", TCP, "--map", meeting(2) + "echo $UNIT", "--reducers=0"
        job = self.start_job(*options, UNIT="metres")
        self.assertIn("or --set", self.mr("worker", "--wait", TCP, status=1))
        job.terminate()
        job.wait()
        job = self.start_job(*options, "--set=UNIT=metres", UNIT="metres")
        self.mr("worker", "--wait", TCP)
        self.finish(job)
        self.assertEqual(lines(), {"metres"})

    def test_standby(self):
        job = self.start_job("--listen", TCP, *CAT, verb="coordinator")
        self.await_text(job, "waiting for workers")
        self.assertIn("use --standby", self.mr("run", "--resume=out", status=1))
        standby = self.start("run", "--resume=out", "--standby")
        job.kill()
        self.finish(standby)
        self.assertEqual(lines(), self.ALL)

    def test_resume_without_a_coordinator(self):
        job = self.start_job("--listen", TCP, *CAT, verb="coordinator")
        self.until(lambda: glob.glob(".out.mr-*/now/address"))
        job.kill()
        job.wait()
        self.await_text(self.start("worker", "out"), "mr run --resume")
        self.mr("run", "--resume", "out")
        self.assertEqual(lines(), self.ALL)

    def test_resume_after_a_lost_worker(self):
        self.job("--map=if mkdir once; then kill -9 $(ps -o ppid= $(ps -o ppid= $PPID)); sleep 60; fi; cat",
                 "--reducers=0",
                 how="--workers=1", status=1)
        self.assertIn("--resume starts it again", self.said)
        self.mr("run", "--resume=out")
        self.assertEqual(lines(), self.ALL)

    def test_resume_with_a_working_launcher(self):
        self.job(*CAT, "--listen", TCP, how="--launcher=false", status=1)
        self.assertIn("resume it with --hosts or", self.said)
        self.mr("run", "--resume=out", "--listen", TCP, "--launcher=env")
        self.assertEqual(lines(), self.ALL)

    def identity(self):
        tool(QFS, "cert", "init", "--ca=ca")
        tool(QFS, "cert", "issue", "--ca=ca", "--name=user", "--role=read-write", "--out=user.pem")
        return "--identity=" + os.path.abspath("user.pem")

    def test_identity_replaces_a_key_that_cannot_be_stored(self):
        job = ["strace", "-o", "trace", "-e", "inject=memfd_create:error=EPERM", QFS, "mr", "run", "--input=in",
               "--output=out", "--listen", TCP, "--hosts=localhost:1", *CAT]
        self.assertRegex(subprocess.run(job, capture_output=True, text=True).stderr, "store the job's key.*--identity")
        tool(*job, self.identity())
        self.assertEqual(lines(), self.ALL)

    def test_installing_an_identity(self):
        options = "--listen", TCP, "--launcher=./launch", self.identity(), *CAT
        script("launch", 'test -e saved || mv user.pem saved; exec "$@"')
        said = self.finish(self.start_job(*options), status=1)
        tool("cp", "saved", said.split("install one as ")[1].split()[0])
        self.finish(self.start_job(*options))
        self.assertEqual(lines(), self.ALL)

    def test_hosts_of_a_named_cluster(self):
        options = "--listen", TCP, "--hosts=cluster", *CAT
        self.assertIn("or QUORUMFS_CLUSTER", self.finish(self.start_job(*options), status=1))
        tool(QFS, "up", "--dir=c", "--nodes=1", "--no-mount")
        self.addCleanup(tool, QFS, "down", "--dir=c")
        self.finish(self.start_job(*options, QUORUMFS_CLUSTER=os.path.abspath("c")))
        self.assertEqual(lines(), self.ALL)

    def test_port_0_means_a_free_port(self):
        self.finish(self.start_job(*CAT, "--listen=127.0.0.1:0", "--hosts=localhost:2"))
        self.assertEqual(lines(), self.ALL)

    def test_listen(self):
        self.assertIn("or --listen", self.finish(self.start_job(*CAT, "--ports=7070-7079"), status=2))
        self.assertIn("requires --listen", self.finish(self.start_job(*CAT, verb="coordinator"), status=2))
        self.assertIn("use mr worker", self.mr("launched", TCP, status=2))
        self.run_printed_worker(self.start_job(*CAT, "--ports=7070-7079", "--listen", TCP, verb="coordinator"))
        self.assertEqual(lines(), self.ALL)

    def test_json_shows_the_errors(self):
        options = "--listen", TCP, "--launcher=env", "--reducers=0", "--map=mkdir once 2>&- && exit 42; cat"
        self.assertIn("--json shows the errors", self.finish(self.start_job(*options)))
        os.rmdir("once")
        self.assertRegex(self.finish(self.start_job(*options, "--json")), r"exit\D*42")
        self.assertEqual(lines(), self.ALL)

    def test_more_ports(self):
        options = "--listen", TCP, "--hosts=localhost:1", *CAT
        self.assertIn("needs a free port", self.finish(self.start_job(*options, "--ports=7070-7070"), status=1))
        self.finish(self.start_job(*options, "--ports=7070-7071"))
        self.assertEqual(lines(), self.ALL)


class Joining(WorkerCase):
    def test_workers_stay_for_a_chain(self):
        stage = "--map", meeting(3) + "cat", "--reducers=0"
        for target, listen in ("out", self.unix), (self.unix, self.unix), (TCP, TCP):
            with self.subTest(target):
                workers = self.start("worker", "--wait", "--slots=3", target)
                if target == "out":
                    self.assertIn("waiting", workers.stdout.readline())
                self.finish(self.start_job("--listen", listen, "--workers=1", *stage, "--then", *stage))
                self.assertEqual(self.finish(workers), "")
                self.assertEqual(len(lines()), 4)
        self.assertEqual(os.listdir(os.environ["TMPDIR"]), [])

    def test_workers_leave_a_chain_that_cannot_continue(self):
        write("gone", "")
        worker = self.start("worker", "--wait", "out")
        job = self.start_job("--workers=1", "--map", meeting(2) + "rm -f gone", "--reducers=0",
                             "--then", *CAT, "--file=gone")
        self.assertIn("--file", self.finish(job, status=1))
        self.finish(worker)

    def test_the_coordinators_own_workers_end_with_their_job(self):
        job = self.start_job("--listen", self.unix, "--workers=1", "--map", meeting(2) + "cat", "--reducers=0",
                             "--then", "--map=until [ -e go ]; do sleep 0.05; done", "--reducers=0")
        self.finish(self.start("worker", "--wait", "--single-job", self.unix))
        write("go", "")
        self.finish(job)

    def test_wait_ignores_an_earlier_run(self):
        self.job(*CAT)
        worker = self.start("worker", "--wait", "out")
        self.assertIn("the next job", worker.stdout.readline())
        self.finish(self.start_job("--listen", self.unix, *CAT, verb="coordinator"))
        self.finish(worker)

    def test_wait_moves_from_a_failed_job_to_its_replacement(self):
        self.job("--map=false", "--reducers=0", how="--workers=1", status=1)
        worker = self.start("worker", "--wait", "out")
        self.until(lambda: glob.glob(os.environ["TMPDIR"] + "/quorumfs-mr-*/fetch"))
        self.finish(self.start_job("--listen", self.unix, *CAT, verb="coordinator"))
        self.finish(worker)

    def test_a_killed_slot_is_replaced(self):
        workers = self.start("worker", "--wait", "--slots=2", self.unix)
        kill = "if mkdir killed; then kill -9 $(ps -o ppid= $(ps -o ppid= $PPID)); exit; fi; "
        self.finish(self.start_job("--listen", self.unix, "--map", kill + meeting(2), "--reducers=0",
                                   verb="coordinator"))
        self.assertIn("was replaced", self.finish(workers))

    def test_slots_print_an_error_once(self):
        self.assertEqual(self.mr("worker", "--slots=4", TCP, status=1).count("cannot reach"), 1)

    def test_a_launcher_may_pass_its_arguments_to_a_shell(self):
        script("rsh", 'exec sh -c "$*"')
        self.assertEqual(len(self.job(*CAT, how="--launcher=./rsh", warning="without TLS").split()), 4)

    def test_bad_options(self):
        for hosts in "", "a,", "a:0", "a:x", "-oProxyCommand=x", "a b", "a;b", "a:1001":
            self.mr("run", "--app=wc", "--input=in", "--output=out", f"--hosts={hosts}", status=2)
        self.refused("--local", *CAT, "--hosts=localhost", status=2)
        self.job(*CAT, how="--hosts=cluster", status=1)
        self.assertIn("QUORUMFS_CLUSTER", self.said)


class Directories(WorkerCase):
    def test_each_task_has_a_private_tmpdir_and_keeps_the_current_directory(self):
        report = 'ls "${TMPDIR:?}"; cat >"$TMPDIR/x"; echo "$TMPDIR" "$PWD"'
        for how in "--local", "--workers=2":
            self.job("--map", report, "--reduce", "cut -f1; " + report, how=how)
            directories = lines() - {os.getcwd()}
            self.assertEqual(len(directories), 5, directories)
            self.assertFalse(any(map(os.path.exists, directories)))

    def test_a_tmpdir_is_reused_only_if_it_is_unchanged(self):
        for change in ":", 'chmod 755 "$TMPDIR"', 'touch "$TMPDIR/.x"':
            self.job("--map", f'stat -c %a "$TMPDIR"; ls -A "$TMPDIR"; {change}', "--reducers=0", how="--local")
            self.assertEqual(lines(), {"700"})

    def test_tasks_do_not_share_shipped_files(self):
        write("lib/map", "#!/bin/sh\nls; cat small; wc -c <large; echo x | tee scratch >>small; echo x >>large\n")
        write("small", "original\n")
        write("large", bytes(2000000))
        files = "--file=lib/map", "--file=small", "--file=large"
        for how, command in ("--local", "map"), ("--workers=2", "./map"):
            self.job(*files, "--map", command, "--reduce=cut -f1", "--reducers=2", "--partition=range", how=how)
            self.assertEqual(lines(), {"large", "map", "small", "original", "2000000"})
            self.assertEqual(glob.glob(".out.mr-*/files*"), [])
        self.assertIn("original", self.mr("task", "--only=map:0", "--input=in", *files, "--map=./map", "--reducers=0"))
        self.assertEqual(Path("small").read_text(), "original\n")

    def test_a_shared_object_is_shipped(self):
        top = os.environ["TOP"]
        tool("cc", "-shared", "-fPIC", "-xc", f"-I{top}/mr", "-o", "app.so", "-", data=b"""#include "mr.h"
            #include <unistd.h>
            static int map(struct mr_ctx *c, const struct mr_record *r)
            { c->emit(c, r->text, r->text); return access("app.so", F_OK); }
            const struct mr_app mr_application = {.abi = MR_ABI, .map = map};""")
        job = self.start_job("--listen", self.unix, "--file=app.so", "--map=./app.so", "--reducers=0",
                             verb="coordinator")
        self.until(lambda: os.path.exists("socket"))
        os.remove("app.so")
        self.mr("worker", self.unix)
        self.finish(job)
        self.assertEqual(len(lines()), 4)

    def test_resume_ships_changed_files_and_survives_missing_ones(self):
        script("reduce", '[ "$MR_TASK" = 0 ] && cat table')
        write("table", "old\n")
        write("unchanged", "kept\n")
        self.job("--file=reduce", "--file=table", "--file=unchanged", "--map=cat", "--reduce=./reduce",
                 "--reducers=2", status=1)
        os.remove("unchanged")
        self.assertIn("1 of 2 reduce tasks are done", self.mr("run", "--resume=out", "--local", status=1))
        script("reduce", "cat table unchanged")
        write("table", "new\n")
        self.assertIn("has changed", self.mr("run", "--resume=out", "--workers=1"))
        self.assertEqual(parts(), b"new\nkept\n" * 2)

    def test_bad_files(self):
        script("other/0", "cat")
        self.refused("cannot read --file absent", *CAT, "--file=absent")
        self.refused("not a regular file", *CAT, "--file=/dev/null")
        self.refused("same name", *CAT, "--file=in/0", "--file=other/0")
        self.refused("add --file other/0", "--map=other/0", "--reducers=0", "--file=in/1")


class MountPoints(WorkerCase):
    """The only worker has the coordinator's directory `here` at `there`."""

    def run_there(self, *args, status=0, hide="mount -t tmpfs none here"):
        write("here/in/a", "one\n")
        write("here/in/b", "two\n")
        os.makedirs("there", exist_ok=True)
        job = self.start("coordinator", "--listen", self.unix, "--input=here/in", "--output=here/out", "--replace",
                         "--reducers=0", *args)
        self.until(lambda: os.path.exists("socket") or job.poll() is not None)
        worker = subprocess.Popen(["unshare", "--mount", "sh", "-ec",
                                   f"mount --bind here there; {hide}; exec '{QFS}' mr worker --wait there/out"])
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        said = self.finish(job, status)
        worker.terminate()
        worker.wait()
        return parts("here/out").decode(), said

    def test_a_command_that_prints_the_name_gets_the_coordinators(self):
        output, said = self.run_there("--map=echo reading $MR_INPUT_FILE >&2; echo $MR_INPUT_FILE; cat $MR_INPUT_PATH")
        self.assertEqual(output.replace(os.getcwd(), ""), "/here/in/a\none\n/here/in/b\ntwo\n")
        self.assertNotIn("warning", said)

    def test_a_command_can_open_the_name(self):
        for more in ["--map=cat $MR_INPUT_FILE"], ["--map=cat $map_input_file | cat"], \
                ["--map=cat <$MR_INPUT_FILE", "--skip-bad=5"]:
            output, said = self.run_there(*more)
            self.assertEqual(output, "one\ntwo\n")
            self.assertRegex(said, "warning: .*the input has another path.*MR_INPUT_PATH")

    def test_another_file_with_that_name_is_not_read(self):
        hide = "mount -t tmpfs none here; mkdir here/in; echo wrong | tee here/in/a >here/in/b"
        output, said = self.run_there("--map=cat $MR_INPUT_FILE", hide=hide)
        self.assertEqual(output, "one\ntwo\n")
        self.assertIn("leads to another file", said)

    def test_a_command_with_one_attempt_does_not_start_again(self):
        _, said = self.run_there("--map=echo >>starts; cat $MR_INPUT_FILE | cat", "--attempts=1", status=1)
        self.assertIn("open $MR_INPUT_PATH instead", said)
        self.assertEqual(Path("starts").read_text(), "\n")

    def test_a_shared_object_can_open_its_path(self):
        for name, key in ("text", "r->text"), ("path", "(struct mr_bytes){r->path, strlen(r->path)}"):
            tool("cc", "-shared", "-fPIC", "-xc", f"-I{os.environ['TOP']}/mr", f"-DKEY={key}", "-o", f"{name}.so", "-",
                 data=b"""#include "mr.h"
                #include <string.h>
                #include <unistd.h>
                static int map(struct mr_ctx *c, const struct mr_record *r)
                { c->emit(c, KEY, (struct mr_bytes){"", 0}); return access(r->path, R_OK); }
                const struct mr_app mr_application = {.abi = MR_ABI, .unit = MR_LINE, .map = map};""")
        output, said = self.run_there("--map=./text.so")
        self.assertEqual(output, "one\ntwo\n")
        self.assertNotIn("warning", said)
        output, said = self.run_there("--map=./path.so", status=1)
        self.assertEqual(output, "one\ntwo\n")
        self.assertIn("another path, which the mapper emits", said)

    def test_a_command_that_opens_the_name_cannot_print_it(self):
        output, _ = self.run_there("--map=echo $(wc -l <$MR_INPUT_PATH) $MR_INPUT_FILE")
        self.assertEqual(output.replace(os.getcwd(), ""), "1 /here/in/a\n1 /here/in/b\n")
        for more in [], ["--skip-bad=5"], ["--reducers=1", "--reduce=cat"]:
            kept, said = self.run_there("--map=wc -l $MR_INPUT_FILE", *more, status=1)
            self.assertEqual(kept, output)
            self.assertRegex(said, "which the mapper emits.*MR_INPUT_PATH")


class Killed(WorkerCase):
    def test_the_children_of_a_command_end_with_its_worker(self):
        self.start_job("--listen", self.unix, "--reducers=0", "--map=sleep 600 & echo $! >new; mv new child; wait",
                       verb="coordinator")
        worker = self.start("worker", "--wait", self.unix)
        self.until(lambda: os.path.exists("child"))
        child = os.pidfd_open(int(Path("child").read_text()))
        self.addCleanup(os.close, child)
        worker.kill()
        if not select.select([child], [], [], 20)[0]:
            signal.pidfd_send_signal(child, signal.SIGKILL)
            self.fail("the command's child is still running")


class Messages(WorkerCase):
    def test_warnings_are_grouped_by_kind(self):
        for n in range(4):
            os.remove(f"in/{n}")
        for n in range(10, 50):
            write(f"in/a{n}", "Title\nk\tv\na\t1\n")
        write("in/z", "K\tv\na\t1\n")
        for how in "--local", "--workers=1":
            self.job("--header", "--by=k", how=how,
                     warning=r"a10 is assumed to have its header.*\(also \S+a11, \S+a12 and \d+ more\)")
            self.assertLessEqual(self.said.count("to have its header"), 2)
            self.assertEqual(self.said.count("letter case"), 1)

    def test_a_repeated_error_is_printed_once_with_its_host(self):
        flaky = "--map=[ $MR_ATTEMPT = 2 ] || exit 9", "--reducers=0"
        self.job(*flaky, "--attempts=3", how="--workers=2")
        self.assertNotIn("status 9", self.said)
        self.assertIn(f"(failures on {HOST};", self.said)
        self.job(*flaky, "--attempts=3", "--json", how="--workers=2", warning=f"retried .* on {HOST} failed")
        self.assertLessEqual(self.said.count("status 9"), 1)
        self.job(*flaky, "--attempts=2", how="--workers=2", status=1)
        self.assertEqual(self.said.count("status 9"), 1)
        self.assertRegex(self.said, f"host: +{HOST}")

    def test_small_sizes(self):
        self.job(*CAT)
        self.assertIn("4 files, 24 bytes", self.said)
        self.assertIn("24 bytes read", self.said)
        self.assertNotRegex(self.said, r"\b0\.0 .B")
        self.assertIn("24 bytes", self.mr("run", "--input=in", "--output=new", "--app=wc", "--dry-run"))


unittest.main()
