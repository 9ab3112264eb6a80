"""Measures structs, and reads the records in limits.txt, which may only fall."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import layers

LIMITS = "tests/tidy/limits.txt"
CYCLE = "(cycle)"
# Any folder may have a call cycle and a struct of these sizes without a row in that file.
FREE_CYCLE = 3
FREE_FIELDS = 25
# The versions of the file without these words counted in another way, and cannot be compared.
COUNTING = "including those of embedded structs"

Records = dict[tuple[str, str], int]


def bodies(paths: list[Path]) -> dict[str, str]:
    """Maps the name of each struct that the files define to its declarations."""
    text = re.sub(r"/\*.*?\*/", "", "".join(path.read_text() for path in paths), flags=re.DOTALL)
    found = re.findall(r"^struct (\w+) {\n(.*?)^}", text, flags=re.DOTALL | re.MULTILINE)
    return {name: re.sub(r"\([^;]*\)|enum \w* ?{[^}]*}|^#.*", "", body, flags=re.MULTILINE) for name, body in found}


def count_fields(name: str, known: dict[str, str]) -> int:
    """Counts a known struct that is embedded by its own fields. A pointer to it is one field."""
    body = known[name]
    fields = len(re.findall("[,;]", body)) - body.count("}")
    for inner, declarators in re.findall(r"\bstruct (\w+) ([^;{]*);", body):
        embedded = sum("*" not in declarator and bool(declarator.strip()) for declarator in declarators.split(","))
        if embedded and inner in known:
            fields += embedded * (count_fields(inner, known) - 1)
    return fields


def struct_sizes(top: str, folder: str) -> dict[str, int]:
    """Maps each struct of the folder to its number of fields.

    A struct from outside the folder and its sub-folders, such as a list or an operation, counts as one field."""
    headers = sorted(Path(top, folder).rglob("*.h"))
    shared = bodies([path for path in headers if layers.is_part(str(path.relative_to(top)), folder)])
    shared |= bodies(sorted(Path(top, folder).glob("*.h")))
    sizes: dict[str, int] = {}
    for path in sorted(Path(top, folder).glob("**/*.[ch]" if folder in layers.GROUPED.split() else "*.[ch]")):
        own = bodies([path])
        for name in own:
            sizes[name] = max(sizes.get(name, 0), count_fields(name, shared | own))
    return sizes


def parse(text: str) -> Records:
    """Maps the folder and the name of each row to its number."""
    rows = (line.split() for line in text.splitlines() if line and line[0] != "#")
    return {(folder, what): int(size) for folder, what, size in rows}


def allowance(records: Records, folder: str, what: str) -> int:
    """A struct without a row may be as large as the folder's largest one."""
    others = [size for (where, name), size in records.items() if where == folder and name != CYCLE]
    return records.get((folder, what), FREE_CYCLE if what == CYCLE else max([FREE_FIELDS, *others]))


def git(top: str, *arguments: str) -> str:
    """Returns the output of git, which is empty outside a repository."""
    if not shutil.which("git"):
        return ""
    return subprocess.run(["git", *arguments], capture_output=True, text=True, cwd=top).stdout


def rises(top: str) -> Iterator[str]:
    """Reports each record that is higher than in a commit of this clone. A moved struct or folder keeps its own."""
    text = Path(top, LIMITS).read_text()
    if COUNTING not in text:
        yield f'{LIMITS}: its comment must keep the words "{COUNTING}"'
    commits = git(top, "log", "--format=%h", "--", LIMITS).split()
    versions = {commit: git(top, "show", f"{commit}:./{LIMITS}") for commit in commits}
    history = {commit: parse(version) for commit, version in versions.items() if COUNTING in version}
    records = parse(text)
    for (folder, what), size in records.items():
        for commit, earlier in history.items():
            moved = [old for (where, name), old in earlier.items() if name == what and (where, name) not in records
                     and (what != CYCLE or not Path(top, where).exists())]
            allowed = max([allowance(earlier, folder, what), *moved])
            if size > allowed:
                yield f"{LIMITS}: {folder} {what} is {size}, but may only fall from the {allowed} of commit {commit}"
                break
