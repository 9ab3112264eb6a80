"""Counts the work of the administrative commands at two sizes, from a member and over a slow link.

With the system `old-tls`, it also compares each command with the previous release, by the sum of its runs.
A command takes longer if it first tries a follower, so `--rounds` keeps the fastest of several runs."""
import argparse
import contextlib
import dataclasses
import itertools
import json
import sys
from collections.abc import Iterator
from pathlib import Path

from .counted import Counts, against_baseline, count, prepare, shell, tree, write_archive
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown
from .system import Settings

SYSTEMS = ["tls", "old-tls"]
NEAR, FAR = 2, 4
ONE_WAY_MS = 5
SIZES = (10, 100)       # of volumes, quotas, snapshots, locks and steps; there are FILES_EACH times as many files
FILES_EACH = 20

# Each script runs once on either host, whose number is $H. A row may use what an earlier one of SETUP has made.
ROWS = {
    "volume-import": "$Q volume import <volumes$H.json",
    "volume-import-again": "$Q volume import <volumes$H.json",
    "quota-import": "$Q volume import <quotas$H.json",
    "volume-export": "$Q volume export",
    "volume-list": "$Q volume list",
    "volume-create": "$Q volume create /one$H --size 1G",
    "volume-set": "$Q volume set /one$H --size 2G",
    "volume-delete": "$Q volume delete /one$H",
    "quota-set": "$Q quota set 7$H --size 1G",
    "quota-list": "$Q quota list",
    "status": "$Q status",
    "notify": "echo NOTIFY=true >notify.conf; $Q notify --config notify.conf --state notify$H",
    "top": "$Q top --once",
    "du": "$Q du",
    "du-depth": "$Q du --depth 4 /tree",
    "du-users": "$Q du --by user",
    "locks": "$Q locks",
    "kv-put": "$Q kv put key$H value",
    "kv-get": "$Q kv get key$H",
    "kv-list": "$Q kv list tree/",
    "kv-txn": "seq -f \"then put txn$H/%g value\" $((N < 128 ? N : 128)) | $Q kv txn",
    "snapshot-create": "$Q snapshot create new$H",
    "snapshot-list": "$Q snapshot list",
    "snapshot-diff": "$Q snapshot diff empty new$H",
    "snapshot-dry-run": "$Q snapshot delete --dry-run $(seq -f s$H-%g $N)",
    "snapshot-delete": "$Q snapshot delete $(seq -f s$H-%g $N)",
    "snapshot-schedule": "$Q snapshot schedule",
    "compression": "$Q compression on",
    "rewrite-dry-run": "$Q compression rewrite --dry-run /tree/$H",
    "rewrite": "$Q compression rewrite /tree/$H",
    "rewrite-again": "$Q compression rewrite /tree/$H",
    "scrub": "$Q scrub",
    "list-damaged": "$Q scrub --list-damaged",
    "copies": "$Q copies",
    "copies-dry-run": "$Q copies 2 --dry-run",
    "parity": "$Q parity",
    "member-list": "$Q member list",
    "member-zone": "$Q member zone 3 zone$H",
    "ok-to-stop": "$Q member ok-to-stop 3",
    "cert-list": "$Q cert list",
    "transfer": "$Q transfer $((H == 2 ? 2 : 1))",
}
SETUP = ("volume-import", "volume-create", "kv-put", "snapshot-create", "compression", "rewrite")
NOT_REPEATABLE = ("volume-import", "quota-import", "volume-create", "volume-delete", "snapshot-create",
                  "snapshot-delete", "rewrite", "transfer")
HOLD_LOCKS = """import fcntl, signal, sys
files = [open(f"{sys.argv[1]}/lock{n}", "w") for n in range(int(sys.argv[2]))]
for file in files:
    fcntl.flock(file, fcntl.LOCK_EX)
open(f"{sys.argv[1]}/locked", "w").close()
signal.pause()"""

Results = dict[tuple[str, int], list[Counts]]    # row and host: each size


def fill(system: TcpQuorumfs, size: int) -> None:
    shell(system, "$Q snapshot create empty; $Q volume create /model --size 1G; $Q quota set 1 --size 1G", NEAR)
    model = json.loads(shell(system, "$Q volume export", NEAR))
    volume, = model["volumes"]
    for host in NEAR, FAR:
        volumes = [volume | {"path": f"/volumes{host}/{n}", "directories": 2 * volume["directories"]}
                   for n in range(size)]
        quotas = [model["quotas"][-1] | {"id": 1000 * host + n} for n in range(size)]
        (system.root / f"volumes{host}.json").write_text(json.dumps(model | {"volumes": volumes, "quotas": []}))
        (system.root / f"quotas{host}.json").write_text(json.dumps(model | {"volumes": [], "quotas": quotas}))
        write_archive(system.root / "tree.tar", tree(size * FILES_EACH // 2))
        shell(system, f"""$Q restore --to tree/{host} tree.tar
                          for n in $(seq {size}); do $Q snapshot create s{host}-$n; done""", NEAR)
    system.mount(system.point, NEAR)
    system.spawn("python3", "-c", HOLD_LOCKS, system.point, size)
    system.wait_for("the locks", (system.point / "locked").exists)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    sizes = [max(1, int(size * args.scale)) for size in SIZES]
    results: dict[str, Results] = {name: {(row, host): [] for row in ROWS for host in (NEAR, FAR)}
                                   for name in args.systems}
    with contextlib.ExitStack() as stack:
        network = Network(FAR, args.rate, stack)
        network.make_distant_client(FAR, network.bytes_per_second, ONE_WAY_MS, stack)
        for size, name in itertools.product(sizes, args.systems):
            system = TcpQuorumfs(name, root / "cluster", dataclasses.replace(settings, machine=network))
            with system.running():
                prepare(system)
                fill(system, size)
                for (row, host), counts in results[name].items():
                    if row in args.rows or row in SETUP:
                        rounds = args.rounds if args.rounds and row in args.rows and row not in NOT_REPEATABLE else 1
                        runs = [count(system, f"H={host} N={size}; {ROWS[row]}", host) for _ in range(rounds)]
                        counts.append(min(runs, key=lambda each: each.ms))
                        print(f"{name:7} {size:4} {row:20} host {host} {counts[-1]}", file=sys.stderr)

    def cell(row: str, host: int, field: str) -> str:
        return " / ".join(f"{getattr(counts, field):,.0f}" for counts in results[args.systems[0]][row, host])

    columns = {"Commits": (FAR, "commits"), "Queries": (FAR, "queries"), "Sends": (FAR, "sends"),
               "Processor ms": (NEAR, "processor_ms"), "On a member, ms": (NEAR, "ms"),
               f"{2 * ONE_WAY_MS} ms away": (FAR, "ms")}
    yield markdown([[f"{sizes[0]} / {sizes[1]} of everything", *columns],
                    *([row, *(cell(row, *column) for column in columns.values())] for row in args.rows)])
    if len(results) == len(SYSTEMS):
        yield against_baseline(*({row: results[name][row, NEAR] + results[name][row, FAR] for row in args.rows}
                                 for name in SYSTEMS))
