"""lsyncd mirrors a mount while another mount changes it at random and a second program scans it."""
import contextlib
import os
import random
import subprocess
import time

from deadlines import scaled
from events import Watched
from served import WORK, wait_until

SEED = int(os.environ.get("SEED", "1"))
CONFIG = """settings {{ nodaemon = true, logfile = "{target}.log" }}
sync {{ default.rsync, source = "{source}", target = "{target}", delay = 1, rsync = {{ checksum = true }} }}
"""
SCANNER = """import contextlib, os, sys, time
while True:
    for top, _, files in os.walk(sys.argv[1]):
        for name in files:
            with contextlib.suppress(FileNotFoundError), open(f"{top}/{name}") as file:
                file.read()
    time.sleep(0.005)
"""


def contents(top):
    """Returns None if a file has vanished meanwhile."""
    with contextlib.suppress(FileNotFoundError):
        return {str(path.relative_to(top)): path.is_dir() or path.read_text() for path in top.rglob("*")}
    return None


def change_at_random(rng, top, serial):
    """Returns the path that has changed. There are few names, so they are often reused."""
    files, directories = sorted(top.rglob("f*")), sorted(top.rglob("d*"))
    parent, number = rng.choice([top, *directories]), rng.randrange(6)
    file, directory = parent / f"f{number}", parent / f"d{number}"
    kind = rng.choice(["write"] * 4 + ["mkdir", "move", "move directory"] * 2 + ["unlink", "rmdir"])
    if kind == "move" and files:
        return rng.choice(files).rename(file)
    if kind == "mkdir":
        directory.mkdir(exist_ok=True)
        return directory
    movable = [path for path in directories if path not in directory.parents]
    if kind == "move directory" and movable and not directory.exists():
        return rng.choice(movable).rename(directory)
    if kind == "unlink" and files:
        rng.choice(files).unlink()
    elif kind == "rmdir" and parent != top and not any(parent.iterdir()):
        parent.rmdir()
    else:
        file.write_text(str(serial))
    return file


class Mirror(Watched):
    maxDiff = None

    def test_lsyncd(self):
        rng, mirror, config = random.Random(SEED), WORK / "mirror", WORK / "lsyncd.conf"
        self.prepare("true")
        mirror.mkdir()
        config.write_text(CONFIG.format(source=self.top, target=mirror))
        self.start("lsyncd", "-log", "Inotify", config, stdout=subprocess.DEVNULL)
        wait_until((mirror / "prepared").exists)
        scanner = self.start("/usr/bin/python3", "-c", SCANNER, self.top)
        for turn in range(6):
            for i in range(25):
                path = change_at_random(rng, self.other, (turn, i))
                if rng.randrange(2):
                    (self.top / path.relative_to(self.other)).exists()
            source, deadline = contents(self.other), time.monotonic() + scaled(40)
            while contents(mirror) != source and time.monotonic() < deadline:
                time.sleep(0.2)
            self.assertEqual(contents(mirror), source, f"seed {SEED}, turn {turn}")
        self.assertEqual((scanner.poll(), self.stat("inotify_missed"), self.stat("inotify_gaps")), (None, 0, 0))
