"""A standby beside rsync: the speed of the first copy over a distant link, and the bytes that each change costs.

Both servers listen on the loopback. Host 1 forwards their ports with a delay, and host 2 is the other site."""
import argparse
import os
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .network import Network
from .report import markdown
from .system import Settings, System, run

RATE = "100mbit"
ROUND_TRIP_MS = 50
NODE_PORT, RSYNC_PORT = 7101, 8730
MIB = 1 << 20
DIRECTORY_FILES = 1000


class Sites(System):
    def start(self) -> None:
        self.network = Network(2, RATE, self.cleanup)
        self.source, self.standby = self.root / "source", self.root / "standby"
        self.point = self.source / "mnt"
        self.at_source("init", "--address", f"127.0.0.1:{NODE_PORT}", "--writeback")
        self.cleanup.callback(self.at_source, "down")
        config = self.root / "rsyncd.conf"
        config.write_text(f"[files]\npath = {self.point}\nuid = 0\n")
        self.spawn("rsync", "--daemon", "--no-detach", "--address=127.0.0.1", f"--port={RSYNC_PORT}",
                   f"--config={config}")
        gateway = self.forward(NODE_PORT)
        self.rsync_url = f"rsync://{self.forward(RSYNC_PORT)}/files/"
        self.wait_for("the forwarded ports", lambda: run(*self.network.on(2), "rsync", self.rsync_url))
        token = self.at_source("token", "create", "--standby").strip()
        self.at_standby("init", "--standby", token, "--via", gateway, "--address", f"127.0.0.1:{NODE_PORT}")
        self.cleanup.callback(self.at_standby, "down")
        self.at_source("snapshot", "schedule", "--off")
        self.copy_to_standby()

    def at_source(self, *words: object) -> str:
        return run(self.settings.build / "quorumfs", *words, "--dir", self.source)

    def at_standby(self, *words: object) -> str:
        return run(*self.network.on(2), self.settings.build / "quorumfs", *words, "--dir", self.standby)

    def forward(self, port: int) -> str:
        router, address = self.network.on(1), self.network.address(1)
        self.spawn(*router, self.settings.build / "bench/delay", f"/proc/{os.getpid()}/ns/net",
                   ROUND_TRIP_MS * 500, port)
        self.spawn(*router, "socat", "-b65536", f"TCP-LISTEN:{port},bind={address},fork,nodelay",
                   f"TCP:127.0.0.1:{port},nodelay")
        return f"{address}:{port}"

    def change(self, script: str) -> None:
        run("sh", "-ec", f'cd "$0"; {script}; sync .', self.point)

    def copy_to_standby(self) -> None:
        self.at_source("snapshot", "create")
        self.at_source("standby", "sync")

    def copy_with_rsync(self) -> None:
        run(*self.network.on(2), "rsync", "--archive", "--delete", self.rsync_url, self.root / "rsync")

    def cost(self, copy: Callable[[], None]) -> tuple[int, float]:
        """Returns the bytes on the link, with all headers, and the seconds."""
        sent, started = self.network.sent_bytes(), time.monotonic()
        copy()
        return self.network.sent_bytes() - sent, time.monotonic() - started

    def costs(self) -> list[tuple[int, float]]:
        return [self.cost(self.copy_to_standby), self.cost(self.copy_with_rsync)]

    def peak_service_mib(self) -> int:
        node = (self.standby / "n1/lock").read_text().strip()
        service = run("pgrep", "--parent", node, "--full", "standby run").strip()
        return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{service}/status").read_text())[0]) // 1024


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    large_mib, files = max(4, round(256 * settings.scale)), round(100_000 * settings.scale)
    quarter = large_mib * MIB // 4
    changes = {
        f"Two bytes in {large_mib} MiB": "printf xy | dd of=large bs=1 seek=1234567 conv=notrunc",
        f"1 MiB appended to {large_mib // 4}": "head -c 1M /dev/urandom >>log",
        f"A directory of {DIRECTORY_FILES:,} files renamed": "mv dir renamed",
        "`chmod -R` there": "chmod -R go-rwx renamed",
        f"`cp` of {large_mib} MiB": "cp large copy",
        f"{files:,} empty files added":
            f"for n in $(seq {files // 100}); do mkdir d$n; seq -f d$n/%g 100 | xargs touch; done",
        "Nothing after that": "true",
    }
    sites = Sites("standby", root / "sites", settings)
    with sites.running():
        sites.change(f"head -c {large_mib}M /dev/urandom >large; head -c {quarter} /dev/urandom >log; mkdir dir;"
                     f"head -c {quarter} /dev/urandom | split -a3 -b {quarter // DIRECTORY_FILES + 1} - dir/")
        ideal_seconds = (large_mib * MIB + 2 * quarter) / sites.network.bytes_per_second
        rows = [["Bytes on the link", "Standby", "rsync"]]
        standby, rsync = (ideal_seconds / seconds for _, seconds in sites.costs())
        yield f"The first copy at {RATE} and {ROUND_TRIP_MS} ms uses {standby:.2f}x of the link; rsync: {rsync:.2f}x."
        for label, script in changes.items():
            sites.change(script)
            rows.append([label, *(f"{sent:,}" for sent, _ in sites.costs())])
        for name in ("large", "log", "copy"):
            run("cmp", sites.point / name, sites.standby / "mnt/latest" / name)
        yield markdown(rows)
        yield f"The service used at most {sites.peak_service_mib()} MiB."
