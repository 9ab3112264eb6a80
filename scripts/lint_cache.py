"""Remembers which linter commands have passed on which inputs. The cache is shared by all checkouts of a user."""
import contextlib
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

UNUSED_SECONDS_MAX = 30 * 24 * 3600
CLOCK_TICK_SECONDS = 0.01   # The times of files may lag the clock by this much.
CONFIGURATIONS = {
    "clang-format": (".clang-format", "_clang-format"),
    "clang-tidy": (".clang-tidy",),
    "shellcheck": (".shellcheckrc", "shellcheckrc"),
    "flake8": (".flake8", "setup.cfg", "tox.ini"),
    "mypy": (".mypy.ini", "mypy.ini", "setup.cfg", "pyproject.toml"),
}


@functools.cache
def version_of(linter: str) -> str:
    """Omits the processor's name, which LLVM prints but which changes no finding."""
    return re.sub(r".*Host CPU.*", "", subprocess.check_output([linter, "--version"], text=True))


def hash_of(*facts: object) -> str:
    return hashlib.sha256(json.dumps(facts).encode()).hexdigest()


def shell_includes(name: str, scripts: list[str]) -> list[str]:
    """Returns the scripts that a script may source, directly or not. It compares only the last part of each path."""
    found = [name]
    for script in found:
        text = Path(script).read_text(errors="replace")
        lines = re.findall(r"(?:(?:^|[\s;&|({])(?:\.|source)\s|\bsource=).*", text, re.M)
        words = set(re.findall(r"[\w.+-]+", " ".join(lines)))
        found += [other for other in scripts if os.path.basename(other) in words and other not in found]
    return found


@functools.cache
def digest_of_version(name: str, _changed_ns: int, _size: int) -> str:
    return hashlib.sha256(Path(name).read_bytes()).hexdigest()


def digest_of(name: str) -> str | None:
    try:
        status = os.stat(name)
    except FileNotFoundError:
        return None
    return digest_of_version(name, status.st_ctime_ns, status.st_size)


class Folder:
    """Texts by their keys, in the user's cache. tests/runner/passes.py has one too."""

    def __init__(self, name: str) -> None:
        self.folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "quorumfs", name)

    def has(self, key: str) -> bool:
        try:
            os.utime(self.folder / key)
        except OSError:
            return False
        return True

    def read(self, key: str) -> str:
        return (self.folder / key).read_text()

    def add(self, key: str, text: str = "") -> None:
        """A cache that cannot be written only costs time."""
        with contextlib.suppress(OSError):
            self.folder.mkdir(parents=True, exist_ok=True)
            (self.folder / key).write_text(text)

    def remove(self, key: str) -> None:
        (self.folder / key).unlink(missing_ok=True)

    def prune(self) -> None:
        with contextlib.suppress(OSError):
            for entry in self.folder.iterdir():
                if entry.stat().st_mtime < time.time() - UNUSED_SECONDS_MAX:
                    entry.unlink()


class Cache(Folder):
    """Each pass is an empty file, whose name is the hash of everything that the linter reads. A failure is not kept."""

    def __init__(self, top: Path, files: list[str]) -> None:
        super().__init__("lint")
        self.top = str(top)
        self.paths: dict[str, list[str]] = {}
        for name in files:
            self.paths.setdefault(os.path.basename(name), []).append(name)

    def key(self, command: list[str], inputs: Iterable[str]) -> str:
        """The working directory must be the top of the checkout, whose own path is not part of the key."""
        files = {name.removeprefix(self.top + "/") for name in inputs}
        folders = {folder for name in files if not os.path.isabs(name) for folder in Path(name).parents}
        files |= {str(folder / name) for folder in folders for name in CONFIGURATIONS[command[0]]}
        return hash_of(version_of(command[0]), [word.replace(self.top, "") for word in command],
                       [(name, digest_of(name)) for name in sorted(files)])

    def state_of(self, includes: list[str]) -> str:
        """The hash of these files, and of the paths of the checkout's files that could hide them."""
        return hash_of([(name, digest_of(name), self.paths.get(os.path.basename(name))) for name in includes])

    def c_includes(self, name: str, flags: list[str]) -> list[str] | None:
        """Returns a file and all its headers, including the system's, or None if the preprocessor fails.

        The preprocessor's answer is kept for as long as the state of those files is the same."""
        own = [flag for flag in flags if flag.startswith(("-D", "-I", "-std=", "-x"))]
        command = ["cc", *own, "-M", "-MT", "rule", name]
        key = hash_of([word.replace(self.top, "") for word in (*command, os.environ["CPATH"])])
        if self.has(key):
            state, *includes = self.read(key).split("\n")
            if state == self.state_of(includes):
                return includes
        start = time.time() - CLOCK_TICK_SECONDS
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            return None
        includes = [path.removeprefix(self.top + "/") for path in shlex.split(done.stdout.replace("\\\n", " "))[1:]]
        state = self.state_of(includes)
        if all(os.path.getctime(path) < start for path in includes):    # A file may have been edited meanwhile.
            self.add(key, "\n".join([state, *includes]))
        return includes
