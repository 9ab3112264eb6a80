"""See supervised.sh. The current directory is a mount."""
import gzip
import os
import pty
import shlex
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from deadlines import scaled

QFS = os.environ["QFS"]
MOUNT = os.getcwd()
EACH = "mr each --input in --output out "
RUNNERS = {"lock": "lock file", "watch": "kv watch --limit 1 /" + MOUNT[1:] + "/none",
           "each": EACH + "--workers 1", "local": EACH + "--local"}
# One process in its own group, and an orphan in its own session.
SCATTER = """(setsid sh -c 'echo $$ >a.pid; exec sleep 100' >/dev/null 2>&1 &)
timeout 100 sh -c 'until [ -s a.pid ]; do sleep 0.05; done; echo $$ >b.pid; exec sleep 100'; true"""


def wait_until(condition):
    limit = time.monotonic() + scaled(30)
    while not condition():
        assert time.monotonic() < limit, "the condition did not come true"
        time.sleep(0.05)


def text(name):
    try:
        return Path(name).read_text().strip()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def runs(name):
    return text(f"/proc/{int(text(name + '.pid'))}/stat").rpartition(") ")[2][:1] not in ("", "Z", "X")


def command(runner, script, *options):
    """Enters a new directory. The script gets the name of its result as $1."""
    os.chdir(tempfile.mkdtemp(dir=MOUNT))
    os.mkdir("in")
    Path("in/a").write_text("input\n")
    Path("script").write_text(script)
    is_job = runner in ("each", "local")
    if not is_job:
        os.mkdir("out")
    return [QFS, *RUNNERS[runner].split(), *options, "--", "bash", "script", "{out}" if is_job else "out/a", "{}"]


def run(words):
    with tempfile.TemporaryFile("w+") as log:
        code = subprocess.call(words, stdout=log, stderr=log, timeout=scaled(60))
        log.seek(0)
        return code, log.read()


class Supervised(unittest.TestCase):
    def test_remaining_processes_finish(self):
        for runner in RUNNERS:
            for script in ('echo all > >(exec >"$1" 2>&-; sleep 0.5; gzip)',
                           """setsid sh -c 'sleep 0.5; echo all | gzip >"$0"' "$1" >/dev/null &"""):
                code, said = run(command(runner, script))
                self.assertEqual((code, gzip.decompress(Path("out/a").read_bytes())), (0, b"all\n"), runner)
                self.assertNotIn("warning", said)

    def test_the_wait_is_bounded(self):
        for runner in RUNNERS:
            code, said = run(command(runner, 'echo all >"$1"; sleep 100 & echo $! >a.pid', "--grace", "1s"))
            self.assertEqual((code, text("out/a"), runs("a")), (0, "all", runner == "watch"), said)
            self.assertRegex(said, "warning: .*'sleep'.* was " + ("left running" if runner == "watch" else "ended"))
            if runner == "watch":
                os.kill(int(text("a.pid")), signal.SIGKILL)

    def test_only_a_lock_ends_a_daemon(self):
        for runner in RUNNERS:
            script = 'echo all >"$1"; setsid sleep 100 >/dev/null 2>&1 & echo $! >a.pid'
            code, said = run(command(runner, script, "--grace", "0" if runner == "lock" else "1h"))
            self.assertEqual((code, "warning" in said, runs("a")), (0, runner == "lock", runner != "lock"), said)
            if runner != "lock":
                os.kill(int(text("a.pid")), signal.SIGKILL)

    def test_an_unfinished_result_is_not_published(self):
        for script in ('{ echo half; until [ -e go ]; do sleep 0.1; done; sleep 3; echo all; } >"$1" &',
                       '{ until [ -e go ]; do echo half >>"$1"; sleep 0.1; done; echo all >>"$1"; } &'):
            code, said = run(command("each", script, "--grace", "2s", "--attempts", "1", "--skip-bad", "1"))
            self.assertRegex(said, "still being written.*--grace")
            self.assertEqual((code, os.path.exists("out/a")), (1, False))
            Path("go").touch()
            code, said = run([QFS, "mr", "each", "--resume", "out", "--grace", "1m", "--task-timeout", "2s"])
            self.assertEqual((code, text("out/a")[-3:]), (0, "all"), said)

    def test_a_stop_reaches_all_descendants(self):
        for runner in RUNNERS:
            for number in signal.SIGTERM, signal.SIGKILL:
                with subprocess.Popen(command(runner, SCATTER)) as process:
                    wait_until(lambda: text("b.pid"))
                    self.assertTrue(runs("a") and runs("b"))
                    process.send_signal(number)
                if runner == "lock":
                    subprocess.check_call(["flock", "file", "true"])
                    self.assertFalse(runs("a") or runs("b"))
                wait_until(lambda: not runs("a") and not runs("b"))
                if runner == "each":  # A worker waits for another coordinator.
                    subprocess.check_call([QFS, "mr", "cancel", "out"])

    def test_no_process_meets_the_next_attempt(self):
        for runner in "each", "local":
            script = '[ -s b.pid ] && { ps -o pid= $(cat ?.pid) >"$1"; echo alone >>"$1"; exit; }\n' + SCATTER
            code, said = run(command(runner, script, "--task-timeout", "2s"))
            self.assertIn("1 attempt failed", said)
            self.assertEqual((code, text("out/a")), (0, "alone"))

    def test_a_service_has_time_to_shut_down(self):
        script = """(trap 'sleep 2; echo saved >state; exit' TERM; echo unsaved >state; while :; do sleep 0.1; done)
                    true"""
        for runner, code in ("lock", 143), ("watch", -signal.SIGTERM):
            with subprocess.Popen(command(runner, script)) as process:
                wait_until(lambda: text("state"))
                process.terminate()
            self.assertEqual((process.returncode, text("state")), (code, "saved"))

    def test_ctrl_c_ends_the_calling_script(self):
        sleeper = "sleep 100 & echo $! >b.pid; wait"
        cases = [(runner, SCATTER) for runner in RUNNERS]
        cases += [("lock", "trap 'exit 20' INT; " + sleeper), ("lock", "read line; " + sleeper)]
        for runner, script in cases:
            line = shlex.join(command(runner, script)) + "; touch continued"
            pid, terminal = pty.fork()
            if not pid:
                signal.signal(signal.SIGINT, signal.SIG_DFL)
                os.execvp("bash", ["bash", "-c", line])
            os.write(terminal, b"typed\n")
            wait_until(lambda: text("b.pid"))
            os.write(terminal, b"\x03")
            status = os.waitpid(pid, 0)[1]
            os.close(terminal)
            self.assertEqual((status, os.path.exists("continued")), (signal.SIGINT, False), (runner, script))
            wait_until(lambda: not runs("b"))


unittest.main()
