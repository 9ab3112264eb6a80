"""See like-flock.sh. Each command runs in a new directory, and writes its files to $FILES."""
import contextlib
import os
import pty
import re
import select
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from deadlines import scaled

WORK, MOUNT = Path(os.environ["WORK"]), Path(os.environ["MOUNT"])
QFS = shutil.copy(os.environ["QFS"], WORK / "quorumfs")
LOCK = MOUNT / "lock"
JOB = "--attempts 1 --input in --output out"
# The words of the command replace %s. They end with the name of the input, or with another unused word.
RUNNERS = {
    "flock": f"flock {LOCK} %s a",
    "lock": f"{QFS} lock {LOCK} -- %s a",
    "watch": f"{QFS} kv watch --limit 1 none -- %s a",
    "each": f"{QFS} mr each {JOB} --workers 1 --worker-timeout 3 -- %s {{}}",
    "local": f"{QFS} mr each {JOB} --local -- %s {{}}",
    "mapper": f"{QFS} mr run {JOB} --workers 1 --worker-timeout 3 --reducers 0 --map '%s'",
}
OURS = [name for name in RUNNERS if name != "flock"]
NOBODY = "setpriv --reuid nobody --regid nogroup --clear-groups"
STATUS = "grep -E '^(SigIgn|SigBlk|NoNewPrivs|TracerPid|CapEff|Umask)' /proc/self/status"

# A name, the start of the caller's line, a wrapper of the command, and its script.
PLAIN = [
    ("exit code", "", "", "echo out; echo file >$FILES/file; exit 3"),
    ("signal", "", "", "kill -USR2 $$"),
    ("setsid that fails", "", "setsid", "sleep 0.1; echo half >$FILES/file; exit 3"),
    ("setsid that succeeds", "", "setsid", "sleep 0.1; echo all; [ $(ps -o sid= $$) = $$ ] && echo leader"),
    ("timeout", "", "timeout 0.1", "exec sleep 100"),
    ("no leader", "", "", "[ $(ps -o pgid= $$) = $$ ] && echo leader; true"),
    ("default state", "", "", f"{STATUS}; yes | head -1"),
    ("signals", "env --ignore-signal=HUP,INT,USR1,TSTP,RTMIN --block-signal=USR2,ALRM", "env", None),
    ("umask and limits", "umask 027; ulimit -Sn 333; ulimit -Hn 777; ulimit -c 0;", "",
     "umask; cat /proc/self/limits; touch $FILES/file"),
    ("environment", "A='x  y' B=", "", "env | grep -E '^(A=|B=|QUORUMFS_CALLER)' | sort; pwd | grep -c case"),
    ("no_new_privs", "setpriv --no-new-privs", "", STATUS),
    ("setuid", "", NOBODY, f"{WORK}/root-id -u; id -un"),
    ("no stray descriptors", "", "", "ls /proc/self/fd | wc -l"),
    ("background job", "", "", "(sleep 0.2; echo late) & echo early"),
    ("daemon", "", "", "setsid sh -c 'sleep 0.2; echo up >$FILES/daemon' >/dev/null 2>&1 & echo started"),
    ("no terminal", "", "", "true </dev/tty"),
]
# A name, a script, and the keys that answer its prompt.
INTERACTIVE = [
    ("read", "echo prompt >/dev/tty; read -r line </dev/tty; echo $line", "typed\n"),
    ("password", "python3 -c 'import getpass; print(getpass.getpass(\"prompt\"))'", "secret\n"),
    ("ignored SIGTTIN", "trap '' TTIN TTOU; echo prompt >/dev/tty; head -1 </dev/tty", "typed\n"),
    ("foreground", "echo prompt >/dev/tty; [ $(ps -o tpgid= $$) = $(ps -o pgid= $$) ] && stty size </dev/tty", ""),
    ("setsid", "echo prompt >/dev/tty; exec setsid sh -c 'sleep 0.1; exit 3'", ""),
]
TICKER = "timeout 100 sh -c 'until [ -e go ]; do echo >>far; sleep 0.05; done' &\n" \
         "echo >>starts; until [ -e go ]; do echo >>near; sleep 0.05; done; wait; echo done"


def wait_until(condition):
    limit = time.monotonic() + scaled(30)
    while not condition():
        assert time.monotonic() < limit, "the condition did not come true"
        time.sleep(0.05)


def size(name):
    return os.path.getsize(name) if os.path.exists(name) else 0


def prepare(runner, script, wrapper=""):
    """Enters a new directory, and returns the shell line that runs the script."""
    os.chdir(tempfile.mkdtemp(prefix="case", dir=WORK))
    os.chmod(".", 0o777)
    os.mkdir("in")
    os.mkdir("files")
    os.environ["FILES"] = os.path.abspath("files")
    Path("in/a").write_text("input\n")
    # A shell would clear the signal mask, so awk reports it.
    Path("script").write_text(script or 'BEGIN { while (getline <"/proc/self/status") if (/^Sig[IB]/) print; exit }')
    line = RUNNERS[runner] % f"{wrapper} {'sh' if script else 'awk -f'} script"
    return f"{line} >stdout 2>stderr"


def outcome(runner, code):
    """Returns the command's exit code, its output if it succeeded, and its files."""
    said = Path("stderr").read_text()
    if runner not in ("flock", "lock") and (found := re.search(r"exited with \w+ (\d+)|by signal (\d+)", said)):
        assert code == 1, said
        code = int(found[1]) if found[1] else 128 + int(found[2])
    results = [*Path().glob("out/a"), *Path().glob("out/part-*"), Path("stdout")]
    files = {path.name: (path.read_text(), path.stat().st_mode) for path in Path("files").iterdir()}
    return code, "" if code else results[0].read_text(), files


class Terminal(contextlib.AbstractContextManager):
    """A session with a terminal, by default of an interactive shell."""

    def __init__(self, *words):
        self.pid, self.fd = pty.fork()
        self.screen = ""
        if not self.pid:
            os.execvp("env", ["env", "--default-signal", "PS1=", "HISTFILE=", "bash", "--norc",
                              *(words or ["--noediting", "-ib"])])

    def __exit__(self, *error):
        if error[0]:
            print(self.screen, Path("stderr").read_text())
        subprocess.call(["pkill", "-KILL", "--session", str(self.pid)])
        os.waitpid(self.pid, 0)
        os.close(self.fd)

    def type(self, keys):
        os.write(self.fd, keys.encode())

    def expect(self, pattern):
        while not (found := re.search(pattern, self.screen)):
            assert select.select([self.fd], [], [], scaled(30))[0], f"the terminal did not show {pattern}"
            self.screen += os.read(self.fd, 4096).decode()
        self.screen = self.screen[found.end():]
        return found

    def code(self):
        return int(self.expect(r"code=(\d+)\s")[1])


class LikeFlock(unittest.TestCase):
    maxDiff = None

    def compare(self, name, run, runners=OURS):
        expected = run("flock")
        self.assertTrue(expected[0] or expected[1] or name == "no leader", name)
        for runner in runners:
            with self.subTest(name, runner=runner):
                self.assertEqual(run(runner), expected, Path("stderr").read_text())

    def test_without_a_terminal(self):
        shutil.copy("/usr/bin/id", WORK / "root-id")
        os.chmod(WORK / "root-id", 0o4755)
        for name, start, wrapper, script in PLAIN:
            def run(runner):
                line = prepare(runner, script, wrapper)
                if runner == "flock":  # Otherwise the command would inherit the lock's descriptor.
                    line = line.replace("flock", "flock --close", 1)
                code = subprocess.call(["bash", "-c", f"{start} {line}"], start_new_session=True, timeout=scaled(60))
                if name == "daemon":
                    wait_until(lambda: size("files/daemon"))
                if name == "background job":
                    wait_until(lambda: "late" in outcome(runner, code)[1])
                return outcome(runner, code)
            self.compare(name, run)

    def test_only_workers_change_the_nice_value(self):
        for runner in RUNNERS:
            code = subprocess.call(["bash", "-c", "nice -n 3 " + prepare(runner, "nice")], timeout=scaled(60))
            value = min(os.nice(0) + 3 + 5 * (runner in ("each", "mapper")), 19)
            self.assertEqual(outcome(runner, code)[:2], (0, f"{value}\n"), runner)

    def test_with_a_terminal(self):
        for name, script, keys in INTERACTIVE:
            for template in "%s; echo code=$?", "sh -c \"%s; echo code=\\$? >&2\" | cat":
                def run(runner):
                    line = prepare(runner, script)
                    with Terminal() as terminal:
                        terminal.type(template % line + "\n")
                        terminal.expect("prompt")
                        terminal.type(keys)
                        return outcome(runner, terminal.code())
                self.compare(name, run)

    def test_every_command_inherits_descriptors(self):
        for runner in "lock", "watch", "local":
            line = prepare(runner, "echo line >&3; bash -c 'echo other >&77'")
            for name in "bc":
                Path("in", name).touch()
            subprocess.check_call(["bash", "-c", f"{line} 3>log 77>&3"])
            self.assertEqual(Path("log").read_text(), "line\nother\n" * (3 if runner == "local" else 1))

    def assert_paused(self, seconds):
        def is_still():
            before = size("near"), size("far")
            time.sleep(0.3)
            return before == (size("near"), size("far"))
        wait_until(is_still)
        before = size("near"), size("far")
        time.sleep(seconds)
        self.assertEqual((size("near"), size("far")), before)

    def assert_running(self):
        near, far = size("near"), size("far")
        wait_until(lambda: size("near") > near and size("far") > far)

    def test_ctrl_z_bg_and_fg(self):
        """The pause outlasts a lock's confirmation, and the timeout of a worker."""
        for runner in OURS:
            line = prepare(runner, TICKER)
            with self.subTest(runner), Terminal() as terminal:
                terminal.type(line + "\n")
                self.assert_running()
                terminal.type("\x1a")
                terminal.expect("Stopped")
                self.assert_paused({"lock": 10, "each": 4}.get(runner, 0.3))
                if runner == "lock":
                    self.assertEqual(subprocess.call(["flock", "--nonblock", LOCK, "true"]), 1)
                terminal.type("bg\n")
                self.assert_running()
                terminal.type("touch go; wait %1; echo code=$?\n")
                self.assertEqual((outcome(runner, terminal.code()), size("starts")), ((0, "done\n", {}), 1))

    def test_a_background_job_stops_for_the_terminal(self):
        def run(runner):
            line = prepare(runner, "head -1 </dev/tty")
            with Terminal() as terminal:
                terminal.type(line + " &\n")
                terminal.expect("Stopped")
                terminal.type("fg; echo code=$?\ntyped\n")
                return outcome(runner, terminal.code())
        self.compare("background", run)

    def test_ctrl_z_has_no_effect_without_a_shell_to_return_to(self):
        for runner in RUNNERS:
            line = prepare(runner, TICKER)
            with self.subTest(runner), Terminal("-c", line + "; echo code=$?; read") as terminal:
                self.assert_running()
                terminal.type("\x1a")
                time.sleep(0.3)
                self.assert_running()
                Path("go").touch()
                self.assertEqual(terminal.code(), 0)

    def test_ctrl_c_arrives_once(self):
        count = "import signal, time; signal.signal(2, lambda *_: print('INT')); open('near', 'w').write('x'); " \
                "time.sleep(1)"
        for runner in "flock", "lock", "watch":
            line = prepare(runner, f"exec python3 -c {shlex.quote(count)}")
            with self.subTest(runner), Terminal() as terminal:
                terminal.type(line + "\n")
                wait_until(lambda: size("near"))
                terminal.type("\x03")
                wait_until(lambda: size("stdout"))
                self.assertEqual(Path("stdout").read_text(), "INT\n")

    def test_a_signal_to_the_job_or_to_the_runner_arrives_once(self):
        count = "import os, signal, time\n" \
                "for n in signal.SIGTERM, signal.SIGUSR1: signal.signal(n, lambda *_: os.write(1, b'x'))\n" \
                "open('near', 'w').write('x')\n" \
                "while not os.path.exists('go'): time.sleep(0.05)"
        for runner in "lock", "watch":
            line = prepare(runner, f"exec python3 -c {shlex.quote(count)}")
            with self.subTest(runner), Terminal() as terminal:
                terminal.type(line + " &\n")
                wait_until(lambda: size("near"))
                for sent, how in enumerate(["%1", "$!", "%1", "-USR1 %1", "-USR1 $!"], 1):
                    time.sleep(0.3)
                    terminal.type(f"kill {how}\n")
                    wait_until(lambda sent=sent: size("stdout") >= sent)
                    time.sleep(0.2)
                    self.assertEqual(size("stdout"), sent, how)
                Path("go").touch()

    def test_a_stopped_job_without_a_terminal(self):
        for runner in OURS:
            with self.subTest(runner), subprocess.Popen(["bash", "-c", "exec " + prepare(runner, TICKER)],
                                                        process_group=0) as job:
                try:
                    self.assert_running()
                    os.killpg(job.pid, signal.SIGTSTP)
                    self.assert_paused(0.3)
                    os.killpg(job.pid, signal.SIGCONT)
                    self.assert_running()
                finally:
                    Path("go").touch()
                    os.killpg(job.pid, signal.SIGCONT)

    def test_a_suspension_leaves_other_sessions_to_their_owners(self):
        """sudo(8) runs its command in a new session, and relays SIGTSTP and SIGCONT to it."""
        script = "setsid sh -c 'trap \"echo >signalled\" TSTP CONT; until [ -e go ]; do sleep 0.05; done' &\n"
        with subprocess.Popen(["bash", "-c", "exec " + prepare("lock", script + TICKER)], process_group=0) as job:
            self.assert_running()
            os.killpg(job.pid, signal.SIGTSTP)
            self.assert_paused(0)
            os.killpg(job.pid, signal.SIGCONT)
            self.assert_running()
            Path("go").touch()
        self.assertEqual((job.returncode, size("signalled")), (0, 0))

    def commands_in(self, terminal):
        found = subprocess.run(["pgrep", "--session", str(terminal.pid), "--runstates", "R,S,D,T", "-x", "sh|timeout"],
                               capture_output=True, check=False)
        return found.stdout.split()

    def test_commands_die_with_a_stopped_runner(self):
        for runner in OURS:
            line = prepare(runner, TICKER)
            with self.subTest(runner), Terminal() as terminal:
                terminal.type(line + "\n")
                self.assert_running()
                terminal.type("\x1a")
                terminal.expect("Stopped")
                self.assert_paused(0)
                self.assertTrue(self.commands_in(terminal))
                terminal.type("kill -KILL $(jobs -p)\n")
                wait_until(lambda: not self.commands_in(terminal))

    def test_commands_in_the_shells_job_die_with_their_supervisor(self):
        for runner in OURS:
            line = prepare(runner, "sh -c 'echo >>far; sleep 100' & sleep 1; echo $PPID >near; wait")
            with self.subTest(runner), Terminal() as terminal:
                terminal.type(f"bash -c \"{line}; echo code=\\$?\"\n")
                wait_until(lambda: size("near"))
                os.kill(int(Path("near").read_text()), signal.SIGKILL)
                self.assertNotEqual(terminal.code(), 0)
                wait_until(lambda: not self.commands_in(terminal))

    def test_a_lock_outlasts_a_process_that_its_killed_supervisor_had_not_seen(self):
        line = prepare("lock", "setsid sh -c 'echo $$ >near; kill -KILL $0; sleep 100' $PPID")
        self.assertEqual(subprocess.call(["bash", "-c", line]), 137)
        self.assertFalse(Path("/proc", Path("near").read_text().strip()).exists())

    def test_a_suspended_command_ends_before_its_lock_passes_on(self):
        line = prepare("lock", TICKER).replace(str(LOCK), "mount/lock")
        os.mkdir("mount")
        subprocess.check_call([QFS, "mount", "--pidfile", os.path.abspath("pid"), os.environ["QUORUMFS_CLUSTER"],
                               "mount"])
        mount = int(Path("pid").read_text())
        with Terminal() as terminal:
            try:
                terminal.type(line + "\n")
                self.assert_running()
                terminal.type("\x1a")
                terminal.expect("Stopped")
                os.kill(mount, signal.SIGSTOP)
                subprocess.check_call(["flock", LOCK, "true"], timeout=scaled(60))
                self.assertFalse(self.commands_in(terminal))
                os.kill(mount, signal.SIGCONT)
                terminal.type("fg; echo code=$?\n")
                self.assertEqual(terminal.code(), 3)
            finally:
                os.kill(mount, signal.SIGCONT)
                subprocess.call(["umount", "--lazy", "mount"])


unittest.main()
