"""Collects the reports of ThreadSanitizer in files, because a test sees neither the output nor the exit of a daemon."""
import glob
import os
from pathlib import Path


def options(log: str) -> str:
    """Returns TSAN_OPTIONS for the test with this log. A report changes no exit code, so the test runs to its end."""
    return f"{os.environ.get('TSAN_OPTIONS', '')} log_path='{log}.tsan' exitcode=0 atexit_sleep_ms=0"


def collect(log: str) -> str:
    """Moves the reports of all processes to the end of the log, and returns them."""
    reports = ""
    for path in map(Path, sorted(glob.glob(glob.escape(log) + ".tsan.*"))):
        reports += f"## ThreadSanitizer in process {path.suffix[1:]}\n{path.read_text(errors='replace')}"
        path.unlink()
    with open(log, "a") as file:
        file.write(reports)
    return reports
