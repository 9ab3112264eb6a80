"""Formats results as Markdown tables. Every ratio is a ratio of speeds, so higher is better."""
import math
import statistics

from .quorumfs import BASELINE
from .workloads import FILESYSTEMS, GROUPS, MODES, RELEASES

Results = dict[str, dict[str, list[float]]]     # row: system: the value of each round
Target = tuple[float, str]                      # a factor, and the system or the other row that it applies to

UNITS = {row: unit for group in GROUPS for row, unit in group.rows.items()}
TARGET_TABLE: list[tuple[str, Target | None, Target | None]] = [       # rows, default mode, write-back
    ("small_create", (1.5, "moosefs"), (1, "passthrough")),
    ("tree_untar tree_cp_r git_init_add", (1, "moosefs"), (0.6, "passthrough")),
    ("small_rename small_unlink tree_rm_rf", (0.5, "moosefs"), (2, "moosefs")),
    ("sqlite_txn", (1, "moosefs"), (2.5, "moosefs")),
    ("small_create_fsync", (1.3, "moosefs"), (2, "moosefs")),
    ("small_stat_warm", (5, "moosefs"), (5, "moosefs")),
    ("small_read_warm git_status", (3, "moosefs"), (3, "moosefs")),
    ("small_stat_cold small_ls_cold small_ls_warm seq_read_cold", (1.5, "moosefs"), (1.5, "moosefs")),
    ("seq_write", (0.24, "ext4"), (0.3, "ext4")),
    ("seq_read_warm", (0.6, "moosefs"), (0.6, "moosefs")),
    ("append_100b", None, (20, BASELINE)),
    ("alternate_file alternate_dir", (0.7, BASELINE), (0.7, BASELINE)),
    ("x10_create", (0.8, "x1_create"), (0.8, "x1_create")),
    ("x10_stat", (0.8, "x1_stat"), (0.8, "x1_stat")),
    ("kv_put_256b_c1 kv_put_256b_c64 kv_put_4k_c64 kv_put_1m_c1", (0.9, BASELINE), None),
    ("kv_get_256b_c1 kv_get_256b_c64 kv_failover", (0.9, BASELINE), None),
]
TARGETS = {(row, mode): target for names, default, writeback in TARGET_TABLE for row in names.split()
           for mode, target in zip(MODES, (default, writeback)) if target}


def number(value: float) -> str:
    """Formats with at least three significant digits."""
    return f"{value:,.{max(0, 2 - math.floor(math.log10(value or 1)))}f}"


def value_cell(values: list[float] | None) -> str:
    return f"{number(statistics.median(values))} ({len(values)})" if values else "-"


def ratio_cell(results: Results, row: str, mode: str) -> str:
    """Compares with the row's target if that was measured, and otherwise with the closest peer that was."""
    candidates = [TARGETS[row, mode]] if (row, mode) in TARGETS else []
    candidates += [(0, peer) for peer in ("moosefs", "etcd", BASELINE, "passthrough", "ext4")]
    for factor, reference in candidates:
        theirs = results[row].get(reference) or results.get(reference, {}).get(mode)
        if theirs and mode in results[row] and UNITS[row] != "MiB":
            ratio = statistics.median(results[row][mode]) / statistics.median(theirs)
            speed = ratio if UNITS[row].endswith("/s") else 1 / ratio
            verdict = f" ({'meets' if speed >= factor else '**misses**'} {factor:g}x)" if factor else ""
            return f"{number(speed)}x {reference}{verdict}"
    return "-"


def table(results: Results, rows: list[str]) -> str:
    systems = list(dict.fromkeys(system for row in rows for system in results[row]))
    modes = [mode for mode in MODES if mode in systems]
    lines = [["Row", "Unit", *systems, *(f"Speed of {mode}" for mode in modes)],
             ["---", "---", *["--:"] * len(systems), *["---"] * len(modes)]]
    for row in rows:
        lines.append([row, UNITS[row], *(value_cell(results[row].get(system)) for system in systems),
                      *(ratio_cell(results, row, mode) for mode in modes)])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def tables(results: Results) -> str:
    titles: dict[tuple[str, ...], str] = {FILESYSTEMS: "Filesystems", RELEASES: "Appends, sharing, latency and scale"}
    sections: dict[str, list[str]] = {}
    for group in GROUPS:
        for row in group.rows:
            if row in results:
                sections.setdefault(titles.get(group.systems, "Key/value operations"), []).append(row)
    return "\n\n".join(f"### {title}\n\n{table(results, rows)}" for title, rows in sections.items())
