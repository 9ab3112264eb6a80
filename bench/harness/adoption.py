"""Makes directories with files volumes, on three hosts with a standby. Both directories are in a snapshot.

`cp -a` copies the smaller directory, and counts ten times for the larger. The other client writes and syncs a file
outside the directory. The rollback undoes the renaming of up to 300 files."""
import concurrent.futures
import json
import os
import time
from collections.abc import Callable
from pathlib import Path

from .counted import tree, write_archive
from .network import Network
from .report import markdown
from .system import NODES, Settings, System, run

FILES, GROWTH, STANDBY = 100_000, 10, 4


class Sites(System):
    def start(self) -> None:
        self.network = Network(STANDBY, "1gbit", self.cleanup)
        self.top = self.root / "h1/mnt"
        for host in NODES:
            self.add(host, *(["join", self.at(1, "token", "create").strip()] if host > 1 else ["init"]))
        self.at(1, "snapshot", "schedule", "--off")
        self.add(STANDBY, "init", "--standby", self.at(1, "token", "create", "--standby").strip())

    def add(self, host: int, *words: object) -> None:
        self.at(host, *words, "--address", self.network.address(host))
        self.cleanup.callback(self.at, host, "down")

    def at(self, host: int, *words: object) -> str:
        return run(*self.network.on(host), self.settings.build / "quorumfs", *words, "--dir", self.root / f"h{host}")

    def administer(self, *words: object, host: int = 1) -> str:
        return run(*self.network.on(host), self.settings.build / "quorumfs", *words, "-C", self.root / f"h{host}")

    def standby_counters(self) -> tuple[int, int]:
        """Returns the bytes that the standby has received, and the file data that it stores."""
        lines = run(*self.network.on(STANDBY), "cat", "/proc/net/dev").splitlines()[2:]
        received = sum(int(line.split(":")[1].split()[0]) for line in lines if line.split(":")[0].strip() != "lo")
        return received, int(json.loads(self.at(STANDBY, "status", "--json"))["members"][0]["log_live_bytes"])

    def copy(self, name: str) -> tuple[int, int]:
        """Returns what a new snapshot adds to both counters."""
        received, stored = self.standby_counters()
        self.administer("snapshot", "create", name)
        self.at(STANDBY, "standby", "sync")
        after = self.standby_counters()
        return after[0] - received, after[1] - stored

    def beside_writer(self, work: Callable[[], object]) -> tuple[float, float]:
        """Returns the seconds of the work, and those of the slowest write on another host meanwhile."""
        def timed(step: Callable[[], object]) -> float:
            start = time.monotonic()
            step()
            return time.monotonic() - start

        with open(self.root / "h2/mnt/other", "wb", buffering=0) as file, \
                concurrent.futures.ThreadPoolExecutor(1) as pool:
            def write() -> None:
                file.write(b"row\n")
                os.fsync(file.fileno())

            running, longest = pool.submit(timed, work), 0.0
            while not running.done():
                longest = max(longest, timed(write))
                time.sleep(0.01)
            return running.result(), longest


def measure(root: Path, settings: Settings) -> str:
    small = max(2, int(FILES * settings.scale) // GROWTH)
    sizes = {"small": small, "large": GROWTH * small}
    sites = Sites("adoption", root, settings)
    with sites.running():
        for name, files in sizes.items():
            write_archive(root / "files.tar", tree(files))
            sites.administer("restore", "-q", "--to", f"/{name}", root / "files.tar")
        first = sites.copy("plain")
        few, _ = sites.beside_writer(lambda: sites.administer("volume", "create", "/small"))
        many, wait = sites.beside_writer(lambda: sites.administer("volume", "create", "/large"))
        again = sites.copy("adopted")
        (sites.top / "large/src/0").rename(sites.top / "large/moved")
        _, usual_wait = sites.beside_writer(lambda: sites.administer("volume", "rollback", "/large", "adopted"))
        sites.administer("volume", "create", "/copy")
        copied, _ = sites.beside_writer(lambda: run("cp", "-a", sites.top / "small", sites.top / "copy"))
    return markdown([
        [f"Adopting {sizes['large']:,} files", "Measured", "Compared with", "Ratio", "Target"],
        ["Time against `cp -a`", f"{many:.2f} s", f"{GROWTH * copied:.2f} s", f"{many / GROWTH / copied:.3f}", "0.05"],
        ["Time against a tenth of the files", f"{many:.2f} s", f"{few:.2f} s", f"{many / few:.1f}", "12"],
        ["Longest write against that beside a rollback", f"{1000 * wait:.0f} ms", f"{1000 * usual_wait:.0f} ms",
         f"{wait / usual_wait:.2f}", "1"],
        *([f"{title}, against the first copy", f"{now:,} B", f"{then:,} B", f"{now / then:.3f}", target]
          for title, now, then, target in zip(["Standby's traffic", "Standby's new data"], again, first, ["", "0"]))])
