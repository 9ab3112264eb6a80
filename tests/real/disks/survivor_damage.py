"""Damages the directories that survivor-damage.sh has left, and compares what comes back with the originals in files/.

The second argument is the number of pages to try at each end of each kind. Every line of a file has its name, so a
page shows which files it may cost."""
import collections
import io
import os
import re
import shutil
import struct
import subprocess
import sys
import tarfile
from pathlib import Path

from deadlines import scaled

PAGE = 4096
QFS, CLUSTER, SAMPLES = os.environ["QFS"], Path(sys.argv[1]), int(sys.argv[2])
ADDRESS = f"unix:{CLUSTER}/recovered.sock"
FILES = {path.name: path.read_bytes() for path in Path("files").iterdir()}
DROPPED = r"drops at least \d+ later entr.*\nAll changes from 20.* until"
seen = collections.Counter()


def run(*arguments, **env):
    env = {"ASAN_OPTIONS": "verify_asan_link_order=0"} | os.environ | env
    return subprocess.run([QFS, *arguments], capture_output=True, timeout=scaled(60), env=env)


def unpack(result):
    """Returns the files that the archive lacks. All others must be right."""
    assert result.returncode in (0, 7), result.stderr.decode()
    with tarfile.open(fileobj=io.BytesIO(result.stdout)) as archive:
        got = {Path(member.name).name: archive.extractfile(member).read() for member in archive if member.isfile()}
    assert all(FILES[name] == data for name, data in got.items()), "wrong bytes"
    return FILES.keys() - got.keys()


def export(*more, **env):
    """Returns the lost files, and whether later entries were dropped."""
    result = run("backup", "--from-survivor", "copy", "--skip-damaged", "-", *more, **env)
    said, lost = result.stderr.decode(), unpack(result)
    named, dropped = set(re.findall("has lost data: (.*)", said)), bool(re.search(DROPPED, said))
    doubted = not Path("copy/meta").exists()
    assert named <= lost if dropped or doubted else named == lost, said
    assert result.returncode == (7 if lost or dropped or doubted else 0), said
    faults = "bad sector", "bad pages", "cannot be confirmed", "earlier point", "drops"
    seen.update(word for word in faults if word in said)
    return lost, dropped


def recover(*more):
    """Returns the files that a recovered node cannot read, also after a restart."""
    result = run("recover", "--from-survivor", "copy", "--address", ADDRESS, "--yes", *more)
    assert result.returncode == 0 and b"node 2 has the most" in result.stdout, result
    losses = []
    for _ in range(2):
        command = [QFS, "node", "--id", "2", "--data", "copy", "--listen", ADDRESS, "--segment", "256K"]
        with open("recovered.log", "w") as log, subprocess.Popen(command, stderr=log) as node:
            try:
                losses.append(unpack(run("backup", "--skip-damaged", "-C", ADDRESS, "-")))
            finally:
                node.kill()
    assert losses[0] == losses[1]
    return losses[0]


def fresh_copy(node):
    for source, copy in (CLUSTER / node, "copy"), ("original-store", "disk"):
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(source, copy)
    return sorted([*Path("copy").iterdir(), *(Path("disk").iterdir() if node == "n1" else [])])


def pages_of(path):
    data = path.read_bytes()
    return [data[at:at + PAGE] for at in range(0, len(data) - PAGE + 1, PAGE)]


def names_in(page):
    return {name.decode() for name in re.findall(rb"<(\w+)>\d", page)}


def chosen_pages(paths):
    kinds = collections.defaultdict(list)
    for path in paths:
        for number, page in enumerate(pages_of(path)):
            contents = frozenset(name.rstrip("0123456789") for name in names_in(page))
            position = number if path.name.startswith("ckpt") else number == 0
            if any(page) and not path.name.startswith("free"):
                kinds[path.name.split("-")[0], position, page[7] >> 7, contents].append((path, number))
    return sorted({page for pages in kinds.values() for page in pages[:SAMPLES] + pages[-SAMPLES:]})


def zero(path, number):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes(PAGE), number * PAGE)


def batch_of(page):
    return struct.unpack_from("<Q", page)[0] % 2**60


def try_pages(node, *stores):
    paths = fresh_copy(node)
    last_batch = max(batch_of(page) for path in paths if path.name.startswith("seg") for page in pages_of(path))
    for path, number in chosen_pages(paths):
        print(node, path, number, flush=True)
        fresh_copy(node)
        pages = pages_of(path)
        unreadable = export(*stores, LD_PRELOAD="./bad_sector.so", BAD_FILE=str(path), BAD_PAGE=str(number))
        zero(path, number)
        lost, dropped = zeroed = export(*stores)
        edges = pages[number - 1][-40:] + pages[number] + b"".join(pages[number + 1:number + 2])[:40]
        for files, is_cut in unreadable, zeroed:
            assert not is_cut or batch_of(pages[number]) == last_batch
            assert files <= (names_in(edges) if path.name.startswith(("seg", "pay")) else set()), files
        if not stores and (lost or dropped or number < 2 and path.name.startswith("ckpt")):
            assert recover() == lost


def try_files(node, *stores):
    for path in fresh_copy(node):
        print(node, "without", path, flush=True)
        fresh_copy(node)
        held = names_in(path.read_bytes()) if path.name.startswith(("seg", "pay")) else set()
        path.unlink()
        lost, dropped = export(*stores)
        assert path.name.startswith(("seg", "ckpt")) if dropped else lost <= held, lost
        if not stores and (path.name == "meta" or path.name.startswith("seg" if dropped else "ckpt")):
            assert recover() == lost


def try_two_survivors():
    """Each of the two lacks another page of the recent log."""
    fresh_copy("n2")
    shutil.copytree(CLUSTER / "n3", "other")
    for folder, text in ("copy", b"<new11>000009"), ("other", b"<new14>000009"):
        zero(*next((path, number) for path in Path(folder).glob("seg-*")
                   for number, page in enumerate(pages_of(path)) if text in page))
    assert export() == ({"new11"}, False)
    assert export("--from-survivor", "other") == (set(), False)
    assert not recover("--from-survivor", "other")


def try_interrupted_copy():
    """Without `meta`, nothing shows that the newest segments are missing."""
    fresh_copy("n2")
    Path("copy/meta").unlink()
    segments = sorted(Path("copy").glob("seg-*"))
    while any("last" in names_in(path.read_bytes()) for path in segments):
        segments.pop().unlink()
    assert "last" in export()[0]


Path("store").rename("original-store")
for layout in ["n2"], ["n1", "--store", "disk"]:
    try_pages(*layout)
    try_files(*layout)
try_two_survivors()
try_interrupted_copy()
print(seen)
assert len(seen) == 5, "some kind of fault has not occurred"
