"""usage: measure.py FD SECONDS COMMAND...

Runs one test with a time limit, and writes its exit code and processor time to descriptor FD as JSON. This process
adopts the daemons of the test, so their time is included.

The file $QFS_TEST_LOG.late exists while this process stops a test that has reached its limit."""
import contextlib
import ctypes
import json
import os
import resource
import signal
import subprocess
import sys
import time

from processes import kill

PR_SET_CHILD_SUBREAPER = 36
EXPLAIN_SECONDS = 60    # how long a late test may take to print its state
ORPHAN_SECONDS = 0.3    # how long to wait for the daemons that the test killed last


def reap_until(deadline, pid=None):
    """Returns the exit code of `pid`. It returns None at the deadline, or when no child is left."""
    with contextlib.suppress(ChildProcessError):
        while True:
            ended, status = os.waitpid(-1, os.WNOHANG)
            if ended == pid:
                return os.waitstatus_to_exitcode(status)
            left = deadline - time.monotonic()
            if left <= 0:
                break
            if not ended:
                signal.sigtimedwait([signal.SIGCHLD], left)
    return None


def run(command, limit, late_file):
    """Returns the exit code, or the reason for a failure as text."""
    try:
        child = subprocess.Popen(command, start_new_session=True)
    except OSError as error:
        return f"cannot run {command[0]}: {error.strerror}"
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
    outcome = reap_until(time.monotonic() + limit, child.pid)
    if outcome is None:
        outcome = f"time limit of {limit} s"
        # Only the shell of a case gets the signal, so that its trap can still ask the nodes for their status.
        open(late_file, "w").close()
        kill(child.pid, signal.SIGTERM)
        reap_until(time.monotonic() + EXPLAIN_SECONDS, child.pid)
        kill(-child.pid)
        os.remove(late_file)
    reap_until(time.monotonic() + ORPHAN_SECONDS)
    return outcome


def main():
    descriptor, limit, *command = sys.argv[1:]
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0)
    outcome = run(command, int(limit), os.environ["QFS_TEST_LOG"] + ".late")
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    os.write(int(descriptor), json.dumps([outcome, usage.ru_utime + usage.ru_stime]).encode())


if __name__ == "__main__":
    main()
