"""Commands and programs on inputs that the other suites omit. Host 1 has the leader or the MooseFS master.

- `batches` compares each command with one that does the same work in batches, so the ratios should be near 1.
- `clones` compares a clone of 100,000 files with `cp -a`, and counts the queries of a rollback of one change.
- `replace` compares the commits of `restore --replace` with those of `restore`, for 100,000 files.
- `delete` compares `volume delete --recursive` with `rm -rf`, for as many files.
- `import` compares the first and the last quarter of 4,000 volumes in `volume import`.
- `floor` unpacks and removes a tree in the default mode, on a follower's and on the leader's host.
- `databases` runs SQLite, PostgreSQL and warm reads on exclusive mounts.

With the system `old-tls`, a last table compares the rows that the previous release can run."""
import argparse
import contextlib
import dataclasses
import json
import statistics
from collections.abc import Generator, Iterator
from pathlib import Path

from .counted import Counts, against_baseline, count, prepare, shell, tree, write_archive
from .fs_peers import MooseFS
from .network import Network
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import AS_USER, USER, Settings, System, admit_user

ROWS = ["batches", "clones", "replace", "delete", "import", "floor", "databases"]
SYSTEMS: dict[str, type[System]] = {"tls": TcpQuorumfs, "moosefs": MooseFS, "old-tls": TcpQuorumfs}
USUAL_SYSTEMS = ["tls", "moosefs"]
LEADER, FOLLOWER, CLIENT = 1, 2, 4
FILES, CLONED_FILES = 1000, 100_000
CLONE_SHARE_MAX, ROLLBACK_QUERIES_MAX = 0.2, 50
REPLACE_COMMITS_MAX, DELETE_SHARE_MAX, IMPORTED_VOLUMES = 2, 0.2, 4000
EXCLUSIVE = ("exclusive", "exclusive,writeback", "exclusive,writeback,pagecache")
AS_OWNER = " ".join(AS_USER)

Samples = dict[str, dict[str, list[Counts]]]    # workload: variant: each round
Costs = dict[str, list[Counts]]                 # row: each round


def pairs(system: TcpQuorumfs, files: int) -> Iterator[tuple[str, Counts, Counts]]:
    def cost(script: str, host: int = CLIENT) -> Counts:
        return count(system, script, host)

    monday, tuesday = tree(files // 2, "monday"), tree(files // 2, "tuesday")
    write_archive(system.root / "plain.tar", tree(files))
    write_archive(system.root / "links.tar", monday, zip(tuesday, monday))
    foreign = cost("$Q restore --to plain plain.tar")
    system.options = ["-o", "writeback"]
    system.mount(system.point, FOLLOWER)
    shell(system, """$Q restore --to links links.tar; $Q snapshot create old
        $Q backup --snapshot old --path plain own.tar; $Q backup --snapshot old --path links own-links.tar""", FOLLOWER)
    own = cost("$Q restore --to plain2 own.tar")
    yield "`restore` of tar's archive, against a backup of that tree", foreign, own
    yield "`restore` of hard links, against plain files", cost("$Q restore --to links2 own-links.tar"), own
    yield ("`undelete --to` of hard links, against plain files", cost("$Q undelete --from old --to /links3 /links"),
           cost("$Q undelete --from old --to /plain3 /plain"))
    shell(system, f"""mkdir mnt/home; cp -a mnt/plain/src/0/? mnt/home; chown -R {USER} mnt/home; sync mnt
                      $Q snapshot create home""", FOLLOWER)
    undelete = "env -u QUORUMFS_CLUSTER -u QUORUMFS_IDENTITY $Q undelete --from home --to mnt/home/own mnt/home"
    yield ("`undelete --to` by the owner, against root", cost(f"{AS_OWNER} {undelete}", FOLLOWER),
           cost("$Q undelete --from home --to /home/root /home", FOLLOWER))
    yield ("`kv list --values`, against a backup of those keys", cost("$Q kv list --values plain/"),
           cost("$Q backup --path plain keys.tar"))
    shell(system, "rm mnt/plain/src/0/0/f1; sync mnt; $Q snapshot create one", FOLLOWER)
    diff = cost("$Q snapshot diff old one --path plain")
    yield ("`backup --since` of one change, against `snapshot diff`",
           cost("$Q backup --snapshot one --since old --path plain one.tar"), diff)
    yield "`undelete` of one missing file, against `snapshot diff`", cost("$Q undelete --from old /plain"), diff
    shell(system, """for file in mnt/plain/src/*/*/f*0; do echo more >>$file; done; sync mnt; $Q snapshot create new
                     $Q backup --snapshot new --since old --path plain increment.tar""", FOLLOWER)
    system.unmount(system.point)
    system.options = []
    yield "`restore` with an increment of a tenth, against none", cost("$Q restore --to p4 own.tar increment.tar"), own


def batches(system: TcpQuorumfs, files: int, costs: Costs) -> str:
    def cell(slow: float, fast: float) -> str:
        return f"{slow:,.0f} ({slow / max(fast, 1):.1f}x)"

    rows = list(pairs(system, files))
    costs.update({title.partition(", against")[0]: [slow] for title, slow, _ in rows})
    fields = {"Commits": "commits", "Queries": "queries", "Sends": "sends", "Processor ms": "processor_ms"}
    return markdown([[f"{files:,} names", *fields],
                     *([title, *(cell(getattr(slow, field), getattr(fast, field)) for field in fields.values())]
                       for title, slow, fast in rows)])


def clones(system: TcpQuorumfs, files: int, costs: Costs) -> str:
    write_archive(system.root / "source.tar", tree(files))
    system.mount(system.point, FOLLOWER)
    shell(system, "$Q volume create /source; $Q volume create /copy; $Q restore --to /source source.tar", FOLLOWER)
    clone = count(system, "$Q volume clone /source /clone", FOLLOWER)
    copy = count(system, "cp -a mnt/source/. mnt/copy", FOLLOWER)
    for volume in ("source", "clone"):
        shell(system, f"$Q snapshot create {volume} --volume /{volume}; echo more >>mnt/{volume}/src/0/0/f1", FOLLOWER)
    system.unmount(system.point)
    rollback = count(system, "$Q volume rollback /source source", FOLLOWER)
    bare = count(system, "$Q volume rollback /clone clone --no-undo", FOLLOWER)
    costs.update({"`cp -a`": [copy], "`volume clone`": [clone], "`volume rollback`": [rollback],
                  "`volume rollback --no-undo`": [bare]})
    return markdown([[f"{files:,} files", "Milliseconds", "Commits", "Queries", "Result", "Target"],
                     *([title, *(f"{value:,}" for value in (cost.ms, cost.commits, cost.queries)), result, target]
                       for title, cost, result, target in [
                           ("`cp -a`", copy, "-", "-"),
                           ("`volume clone`", clone, f"{clone.ms / copy.ms:.3f} of that time", f"{CLONE_SHARE_MAX}"),
                           ("`volume rollback` of one change", rollback, "-", "-"),
                           ("The same with `--no-undo`", bare, f"{bare.queries} queries",
                            f"{ROLLBACK_QUERIES_MAX}")])])


def import_volumes(system: TcpQuorumfs, first: int, last: int) -> Counts:
    options: dict[str, object] = {"user_quotas": True, "snapshots": True, "scheduled_snapshots": True,
                                  "exclusive": False}
    options["directories"] = [{"mode": 0o755, "uid": 0, "gid": 0}]
    rows = [dict(options, path=f"/v{n}") for n in range(first, last)]
    document = {**json.loads((system.root / "none.json").read_text()), "volumes": rows}
    (system.root / "volumes.json").write_text(json.dumps(document))
    return count(system, "$Q volume import <volumes.json", FOLLOWER)


def against_target(heading: str, rows: dict[str, Counts], result: str, target: float) -> str:
    """The result and the target belong to the last row."""
    cells = [[title, *(f"{value:,}" for value in (cost.ms, cost.processor_ms, cost.commits)), "-", "-"]
             for title, cost in rows.items()]
    cells[-1][-2:] = result, f"{target}"
    return markdown([[heading, "Milliseconds", "Processor ms", "Commits", "Result", "Target"], *cells])


def replacement(system: TcpQuorumfs, files: int) -> str:
    write_archive(system.root / "volume.tar", tree(files))
    shell(system, "$Q volume create /replaced", FOLLOWER)
    plain = count(system, "$Q restore --to /replaced volume.tar", FOLLOWER)
    replace = count(system, "$Q restore --replace --to /replaced volume.tar", FOLLOWER)
    return against_target(f"{files:,} files", {"`restore`": plain, "`restore --replace`": replace},
                          f"{replace.commits / plain.commits:.2f} of those commits", REPLACE_COMMITS_MAX)


def deletion(system: TcpQuorumfs, files: int) -> str:
    write_archive(system.root / "volume.tar", tree(files))
    shell(system, "for name in one two; do $Q volume create /$name; $Q restore --to /$name volume.tar; done", FOLLOWER)
    system.mount(system.point, FOLLOWER)
    remove = count(system, "rm -rf mnt/two/*", FOLLOWER)
    delete = count(system, "$Q volume delete --recursive --yes --no-undo /one", FOLLOWER)
    system.unmount(system.point)
    return against_target(f"{files:,} files", {"`rm -rf`": remove, "`volume delete --recursive`": delete},
                          f"{delete.ms / remove.ms:.3f} of that time", DELETE_SHARE_MAX)


def imports(system: TcpQuorumfs, quarter: int) -> str:
    shell(system, "$Q volume export >none.json", FOLLOWER)
    first = import_volumes(system, 0, quarter)
    import_volumes(system, quarter, 3 * quarter)
    last = import_volumes(system, 3 * quarter, 4 * quarter)
    return against_target(f"{quarter:,} volumes", {"`volume import`": first, f"The same after {3 * quarter:,}": last},
                          f"{last.processor_ms / max(first.processor_ms, 1):.1f} of that processor time", 1)


def floor(system: System, files: int, rounds: int, samples: Samples) -> None:
    write_archive(system.root / "floor.tar", tree(files))
    variants = {"default, on a follower": FOLLOWER, "default, on the leader": LEADER}
    for variant, host in (variants if isinstance(system, TcpQuorumfs) else {"MooseFS": FOLLOWER}).items():
        system.mount(system.point, host)
        for title, script in rounds * [("tar x", "mkdir mnt/t; tar xf floor.tar -C mnt/t"), ("rm -rf", "rm -rf mnt/t")]:
            samples.setdefault(title, {}).setdefault(variant, []).append(count(system, script, host))
        system.unmount(system.point)


def database_steps(system: System, top: str) -> Generator[tuple[str, str], None, None]:
    """Yields titles and scripts. A script without a title only prepares."""
    def scaled(amount: int) -> int:
        return max(1, int(amount * system.settings.scale))

    inserts = f"yes 'insert into t values(1);' | head -{scaled(100)}"
    yield "SQLite, commits", f"(echo 'create table t(a);'; {inserts}) | sqlite3 {top}/a.db"
    select = f"select randomblob(200) b from generate_series(1, {scaled(20000)})"
    yield "SQLite, import", f"sqlite3 {top}/b.db 'create table t as {select}'"
    yield "SQLite, ten scans", f"for i in {{1..10}}; do sqlite3 {top}/b.db 'select sum(length(hex(b))) from t'; done"
    yield "", f"head -c {scaled(64)}M /dev/zero >{top}/big; sync {top}/big; cat {top}/big {top}/big >/dev/null"
    for size in "1M", "16K":
        yield f"Warm reads of {size}", f"for i in {{1..8}}; do dd if={top}/big of=/dev/null bs={size}; done"
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    postgres = f"{AS_OWNER} PGHOST={system.root}/pg PGDATABASE=postgres PGDATA={top}/pg {programs}"
    yield "", f"install -d -o {USER} -m 700 {top}/pg pg"
    yield "initdb", f"{postgres}/initdb -A trust"
    options = f"-k {system.root}/pg -h '' -c shared_buffers=4MB -c autovacuum=off"
    yield "", f'{postgres}/pg_ctl -t 300 -l pg/log -o "{options}" start'
    with contextlib.ExitStack() as stack:
        stack.callback(shell, system, f"{postgres}/pg_ctl -t 300 stop", FOLLOWER)
        yield "pgbench -i", f"{postgres}/pgbench -i"
        yield "pgbench, four clients", f"{postgres}/pgbench -n -c 4 -t {scaled(100)}"
        yield "", f"{postgres}/psql -c vacuum -c checkpoint -c 'select sum(bid) from pgbench_accounts'"
        yield "pgbench -S", f"{postgres}/pgbench -n -S -t {scaled(3000)}"
    yield "", f"rm -r {top}/*"


def databases(system: System, samples: Samples) -> None:
    for variant in EXCLUSIVE if isinstance(system, TcpQuorumfs) else ["MooseFS"]:
        if isinstance(system, TcpQuorumfs):
            shell(system, "$Q volume list /db || $Q volume create /db --no-scheduled-snapshots", FOLLOWER)
            system.options = ["-o", f"{variant},subdir=/db"]
        system.mount(system.point, FOLLOWER)
        top = system.point / "top"
        top.mkdir(exist_ok=True)
        with contextlib.closing(database_steps(system, str(top))) as steps:
            for title, script in steps:
                counts = count(system, script, FOLLOWER)
                if title:
                    samples.setdefault(title, {})[variant] = [counts]
        system.unmount(system.point)


def beside_moosefs(samples: Samples) -> str:
    rows = [["Workload", "System", "Milliseconds", "Commits", "Speed against MooseFS"]]
    for title, variants in samples.items():
        times = {variant: statistics.median(counts.ms for counts in rounds) for variant, rounds in variants.items()}
        for variant, rounds in variants.items():
            commits = "-" if variant == "MooseFS" else f"{statistics.median(each.commits for each in rounds):,.0f}"
            ratio = f"{times['MooseFS'] / times[variant]:.2f}x" if "MooseFS" in times else "-"
            rows.append([title, variant, number(times[variant]), commits, ratio])
    return markdown(rows)


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    files, many = (max(20, int(amount * args.scale)) for amount in (FILES, CLONED_FILES))
    new_commands = {"replace": (replacement, many), "delete": (deletion, many),
                    "import": (imports, max(5, int(IMPORTED_VOLUMES * min(1, args.scale)) // 4))}
    samples: Samples = {}
    costs: dict[str, Costs] = {name: {} for name in args.systems}
    admit_user(root)
    with contextlib.ExitStack() as stack:
        network = Network(CLIENT, args.rate, stack)
        network.hosts = network.hosts[:-1]
        for name in args.systems:
            with SYSTEMS[name](name, root / name, dataclasses.replace(settings, machine=network)).running() as system:
                prepare(system)
                tables: list[str] = []
                own: Samples = {}
                if "batches" in args.rows and isinstance(system, TcpQuorumfs):
                    tables.append(batches(system, files, costs[name]))
                if "clones" in args.rows and isinstance(system, TcpQuorumfs):
                    tables.append(clones(system, many, costs[name]))
                if "floor" in args.rows:
                    floor(system, files // 5, args.rounds or 3, own)
                if "databases" in args.rows:
                    databases(system, own)
                if isinstance(system, TcpQuorumfs) and name != "old-tls":
                    tables += [work(system, size) for row, (work, size) in new_commands.items() if row in args.rows]
            for title, variants in own.items():
                costs[name].update({f"{title}: {variant}": rounds for variant, rounds in variants.items()})
            if name != "old-tls":
                yield from tables
                samples.update({title: samples.get(title, {}) | variants for title, variants in own.items()})
    if samples:
        yield beside_moosefs(samples)
    if {"tls", "old-tls"} <= set(costs):
        yield against_baseline(costs["tls"], costs["old-tls"])
