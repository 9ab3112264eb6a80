"""Checks that the features of the server stay separate: few shared fields, private state and no large call cycle."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

FIELDS_MAX = 45
CYCLE_MAX = 12
# The headers that define a feature's state, and the files that may include them.
STATE_HEADERS = {
    "batches.h": "batches bulk propose stage",
    "enroll.h": "enroll enroll_machines enroll_tokens join machines serve server",
}


def server_fields(folder: Path) -> str:
    """Returns the declarations in struct kv_server, without comments."""
    body = (folder / "server.h").read_text().split("struct kv_server {")[1].split("\n};")[0]
    return re.sub(r"/\*.*?\*/", "", body, flags=re.DOTALL)


def exposed_state(folder: Path) -> Iterator[str]:
    """Reports each file that can see the state of another feature."""
    features = set(re.findall(r"struct (kv__\w+) \*", server_fields(folder)))
    for path in sorted(folder.glob("*.[ch]")):
        text = path.read_text()
        if path.suffix == ".h" and path.name not in STATE_HEADERS:
            for name in sorted(features.intersection(re.findall(r"struct (\w+) {", text))):
                yield f"kv/server/{path.name}: define struct {name} in the .c file that owns it"
        for header, users in STATE_HEADERS.items():
            if f'"kv/server/{header}"' in text and (path.suffix == ".h" or path.stem not in users.split()):
                yield f"kv/server/{path.name}: {header} is private to {users}"


def call_graph(archive: Path) -> dict[str, set[str]]:
    """Maps each file of the server to the files whose symbols it uses."""
    listing = subprocess.check_output(["nm", "-A", "-g", str(archive)], text=True)
    symbols = re.findall(r"\bserver_(\w+\.c)\.o:.* (\w) (\w+)$", listing, flags=re.MULTILINE)
    homes = {symbol: file for file, kind, symbol in symbols if kind != "U"}
    graph: dict[str, set[str]] = {file: set() for file, _, _ in symbols}
    for file, _, symbol in symbols:
        graph[file].add(homes.get(symbol, file))
    return graph


def largest_cycle(graph: dict[str, set[str]]) -> list[str]:
    """Returns the largest set of files that all reach each other."""
    reach = {file: set(callees) for file, callees in graph.items()}
    for via in graph:
        for reached in reach.values():
            if via in reached:
                reached.update(reach[via])
    return max((sorted(other for other in reach[file] if file in reach[other]) for file in graph), key=len)


def violations(top: str, build: str) -> Iterator[str]:
    """Yields one message for each broken rule."""
    folder = Path(top, "kv/server")
    fields = len(re.findall("[,;]", server_fields(folder)))
    if fields > FIELDS_MAX:
        yield f"kv/server/server.h: struct kv_server has {fields} fields, and may have {FIELDS_MAX}"
    cycle = largest_cycle(call_graph(Path(build, "kv/libqfs_kv.a")))
    if len(cycle) > CYCLE_MAX:
        yield f"kv/server: {len(cycle)} files call each other in a cycle, and {CYCLE_MAX} may: {' '.join(cycle)}"
    yield from exposed_state(folder)
