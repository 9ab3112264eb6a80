"""snapshot_diff.py MOUNT ROUNDS changes a tree at random, and checks `snapshot diff` between all of its states."""
import contextlib
import itertools
import os
import random
import subprocess
import sys
from pathlib import Path

MOUNT, ROUNDS = Path(sys.argv[1]), int(sys.argv[2])
INODE_MASK = 2**40 - 1      # The higher bits select a snapshot.
rng = random.Random(1)


def snapshot(*words):
    return subprocess.run([os.environ["QFS"], "snapshot", *words], check=True, stdout=subprocess.PIPE, text=True).stdout


def change():
    paths = sorted(MOUNT.rglob("*"))
    old = rng.choice(paths)
    new = rng.choice([MOUNT] + [path for path in paths if path.is_dir()]) / rng.choice(["a", "a-", "b", "c"])
    actions = [new.mkdir, new.touch, lambda: old.write_text("x"), lambda: os.link(old, new),
               lambda: old.chmod(0o700 + rng.randrange(8)),
               lambda: os.setxattr(old, "user.x", rng.choice([b"1", b"2"]))]
    if old.name not in ("team", "scratch"):
        actions += [old.unlink, old.rmdir, lambda: old.rename(new), lambda: old.rename(new)]
    with contextlib.suppress(OSError):
        rng.choice(actions)()


def describe(path):
    """Returns the suffix of the path's line, and what counts as a change."""
    stat = path.stat()
    if path.is_dir():
        return "/", stat.st_mode, [os.getxattr(path, name) for name in os.listxattr(path)]
    return "", stat.st_ino & INODE_MASK, stat.st_ctime_ns


def walk(root):
    return {path.relative_to(root).parts: describe(path) for path in root.rglob("*")}


def expected(old, new):
    for parts in sorted(old | new):
        if old.get(parts) != new.get(parts):
            letter = "A" if parts not in old else "D" if parts not in new else "M"
            yield f"{letter} {'/'.join(parts)}{(old | new)[parts][0]}"


names = [f"s{number}" for number in range(ROUNDS)]
for name in [*names, None]:
    for _ in range(40):
        change()
    if name:
        snapshot("create", name)
snapshot("delete", names.pop(3))
trees = {name: walk(MOUNT / ".snapshots" / name) for name in names} | {None: walk(MOUNT)}
letters = set()
for first, second in itertools.product(names, trees):
    lines = snapshot("diff", first, *([second] if second else [])).splitlines()
    wanted = list(expected(trees[first], trees[second]))
    assert lines == wanted, (first, second, set(lines) ^ set(wanted))
    letters.update(line[0] for line in lines)
assert letters == set("AMD")
