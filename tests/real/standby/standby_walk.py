"""usage: standby_walk.py PROGRAM SEED ROUNDS

Runs the standby's commands in a random order on three clusters, with outages and with months passing. Each round has
every kind of step once. After each step, these statements are checked against the files:

  rows     Every identity of a standby that can read belongs to exactly one row, which keeps its settings.
  common   If both sides have a common snapshot, no transfer compares all files, and no mount ends.
  lag      The reported lag is never less than the age of the oldest missing change.
  history  No change of role removes the last copy of a version of a file.

A comparison leaves no trace in the files, so the walk finds it in the log. The walk continues after a violation, so
that one run shows all that it finds."""
import json
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from deadlines import scaled

PROGRAM = sys.argv[1]
RATE = "7.0M"
ROUNDING_S = 2


def files_in(directory: Path) -> dict[str, str]:
    return {file.name: file.read_text() for file in directory.glob("file*")}


@dataclass(eq=False)
class Site:
    name: str
    host: str
    running: bool = True
    role: str = "standby"
    source: "Site | None" = None  # with which it is paired
    pushed: bool = False
    comparisons: int = 0
    seen: set[str] = field(default_factory=set)  # the versions in its snapshots before the current step
    deleted: set[str] = field(default_factory=set)  # by the former primary that it still follows

    @property
    def mount(self) -> Path:
        return Path(self.name, "mnt")

    def run(self, *words: str, check: bool = True) -> str:
        as_host = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.name]
        done = subprocess.run([*as_host, PROGRAM, *words, "--dir", self.name], capture_output=True, text=True,
                              check=False)
        if check and done.returncode:
            sys.exit(f"`{' '.join(words[:2])}` failed on {self.name}: {done.stderr}")
        return done.stdout.strip()

    def versions(self) -> set[str]:
        """Returns the numbered contents that the file `version` has in the snapshots."""
        found = set()
        for snapshot in (self.mount / ".snapshots").iterdir():
            try:
                found.add((snapshot / "version").read_text())
            except OSError:  # The snapshot is older than the file, or has just expired.
                continue
        return found - {""}

    def rows(self, standby: "Site") -> list[float]:
        """Returns the lag in each row for the standby. The row of a former standby has no lag."""
        status = json.loads(self.run("status", "--json", check=False))
        names = (standby.name, standby.host)
        return ([row["lag_seconds"] for row in status["standbys"] if row["name"] in names] +
                [float("inf") for name in status.get("former_standbys", []) if name in names])

    def admits(self, identity: Path) -> bool:
        command = [PROGRAM, "snapshot", "list", "-C", f"{self.host}:7100", "--identity", str(identity)]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


class Walk:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.sites = [Site(name, f"127.0.0.{n}") for n, name in enumerate(("home", "office", "vault"), 1)]
        self.primary = self.sites[0]
        self.written: dict[str, float] = {}
        self.identities: dict[tuple[Site, Site], list[Path]] = {}
        self.findings: set[str] = set()
        self.serial = self.days = 0
        self.primary.role = "primary"
        self.primary.run("init", "--address", self.primary.host)
        for site in self.others():
            site.run("init", "--address", site.host, "--standby", self.token(), "--rate", RATE)
            self.note_identity(site)
        self.copy()

    def others(self) -> list[Site]:
        return [site for site in self.sites if site is not self.primary]

    def linked(self) -> list[Site]:
        return [site for site in self.others() if site.running and site.source is self.primary]

    def token(self) -> str:
        return self.primary.run("token", "create", "--standby")

    def require(self, holds: object, finding: str) -> None:
        if not holds and finding not in self.findings:
            self.findings.add(finding)
            print(f"  VIOLATED {finding}", flush=True)

    # ---- parts of steps ----

    def note_identity(self, site: Site) -> None:
        self.serial += 1
        kept = Path(f"identity{self.serial}.pem")
        shutil.copy(f"{site.name}/tls/standby/tls/mount.pem", kept)
        self.identities.setdefault((self.primary, site), []).append(kept)
        site.source, site.pushed = self.primary, False

    def write(self) -> None:
        self.serial += 1
        (self.primary.mount / f"file{self.serial}").write_text(str(self.serial) * 500)
        self.written[f"file{self.serial}"] = time.time()

    def sync(self, site: Site) -> None:
        """A sync on the source would wait for an absent standby too."""
        if not site.pushed:
            site.run("standby", "sync", "--timeout", "60s")
        deadline = time.monotonic() + scaled(60)
        while self.oldest_missing(site):
            assert time.monotonic() < deadline, f"{site.name} does not receive the files"
            time.sleep(0.1)
        assert files_in(self.primary.mount) == files_in(site.mount / "latest")
        assert not (site.mount / "latest/trial").exists()

    def copy(self) -> str:
        self.write()
        (self.primary.mount / "version").write_text(str(self.serial))
        name = self.primary.run("snapshot", "create")
        (self.primary.mount / "version").write_text("")
        for site in self.linked():
            self.sync(site)
        return name

    def start(self, site: Site) -> Site:
        if not site.running:
            site.run("up")
            site.run("snapshot", "list")
        site.running = True
        return site

    def stop(self, site: Site) -> None:
        site.run("down", "--force")
        site.running = False

    def pair(self, site: Site, pushed: bool = False) -> None:
        before = site.versions() if site.role != "standby" else set()
        own_files = files_in(site.mount)
        dialer = self.primary if pushed else site
        for other in self.sites:
            if other.pushed and other.source is dialer:
                other.source = None
        if pushed:
            dialer.run("standby", "push", site.run("standby", "demote", "--force"), "--rate", RATE)
            site.source, site.pushed = self.primary, True
        else:
            has_dialed = any(standby is site for _, standby in self.identities)
            dialer.run("standby", "follow", self.token(), *([] if has_dialed else ["--rate", RATE]))
            self.require(RATE in site.run("standby", "set"), "rows: a new token has reset the settings")
            self.note_identity(site)
        site.role = "standby"
        site.deleted.clear()
        self.copy()
        self.require(before <= site.versions(), "history: following has removed a version")
        kept = (files_in(path) for word in ("diverged", "demoted") for path in site.mount.glob(f"{word}-*"))
        self.require(not own_files or own_files in kept, "history: following has lost unsent changes")

    def promote(self, site: Site, *options: str) -> None:
        before = site.versions()
        site.run("standby", "promote", *options)
        site.role, site.source = "primary", None
        time.sleep(1.5)  # The schedule runs once a second.
        self.require(before <= site.versions(), "history: a promotion has removed a version")

    def some_standby(self) -> Site:
        site = self.start(self.random.choice(self.others()))
        if site.source is not self.primary:
            self.pair(site)
        return site

    # ---- steps ----

    def follow(self) -> None:
        self.pair(self.start(self.random.choice(self.others())))

    def push(self) -> None:
        self.pair(self.start(self.random.choice(self.others())), pushed=True)

    def drill(self) -> None:
        site = self.some_standby()
        self.promote(site, "--force")
        (site.mount / "trial").write_text("trial")
        self.check()
        self.pair(site)

    def switch(self) -> None:
        site, old = self.some_standby(), self.primary
        self.write()
        old.run("standby", "demote")
        old.role = "demoted"
        for standby in self.linked():
            self.sync(standby)
        self.promote(site)
        self.require(files_in(old.mount) == files_in(site.mount), "history: a planned switch has lost a change")
        self.primary = site
        self.write()
        if self.random.random() < 0.5:
            self.pair(old, pushed=self.random.random() < 0.5)

    def disaster(self) -> None:
        site, old = self.some_standby(), self.primary
        self.copy()
        copied = files_in(old.mount)
        self.stop(site)
        newest = max(copied, key=self.written.__getitem__)
        (old.mount / newest).unlink()
        for other in self.others():
            if other is not site and other.source is old:
                other.deleted.add(newest)
        self.write()
        self.stop(old)
        self.start(site)
        self.pass_days(1)
        self.promote(site, "--force")
        self.require(copied == files_in(site.mount), "history: a forced promotion does not show the latest copy")
        self.primary = site
        self.start(old).run("standby", "demote", "--force")
        old.role = "demoted"
        self.write()

    def remove(self) -> None:
        site = self.random.choice(self.others())
        for name in (site.name, site.host):
            self.primary.run("standby", "remove", name, check=False)
        readers = [path for path in self.identities.get((self.primary, site), []) if self.primary.admits(path)]
        self.require(not readers, "rows: a removed standby can still read")
        if site.source is self.primary:
            site.source = None

    def schedule(self) -> None:
        self.some_standby()
        said = self.primary.run("snapshot", "schedule", "--hourly", str(self.random.randint(1, 24)), "--daily", "30")
        self.require("--every" in said, "lag: a new schedule has ended the standby's snapshots")

    def temporary_snapshot(self) -> None:
        self.some_standby()
        self.primary.run("snapshot", "delete", self.copy())
        self.copy()

    def outage(self) -> None:
        site = self.random.choice(self.others())
        if site.running:
            self.stop(site)
        else:
            self.start(site)

    def months(self) -> None:
        self.write()
        self.pass_days(self.random.randint(31, 70))

    def pass_days(self, days: int) -> None:
        self.days += days
        Path("days.new").symlink_to(str(self.days))
        Path("days.new").replace("days")

    # ---- checks ----

    def oldest_missing(self, site: Site) -> float | None:
        try:
            list((site.mount / ".snapshots").iterdir())
        except OSError:
            self.require(False, "common: a mount has ended")
            self.stop(site)
            self.start(site)
        missing = [file.name for file in self.primary.mount.glob("file*")
                   if file.name not in site.deleted and not (site.mount / "latest" / file.name).exists()]
        return min((self.written[name] for name in missing), default=None)

    def check_lag(self, site: Site) -> None:
        now = time.time()
        lags = site.rows(site) + (self.primary.rows(site) if site.source is self.primary else [])
        assert lags, f"{site.name} reports no lag"
        oldest = self.oldest_missing(site)
        self.require(not oldest or min(lags) + ROUNDING_S >= now - oldest, "lag: it is less than the true lag")

    def check_rows(self, source: Site, standby: Site) -> None:
        readers = self.identities.get((source, standby), [])
        readers[:] = filter(source.admits, readers)
        rows = source.rows(standby)
        self.require(len(rows) <= 1 and len(readers) <= 1, "rows: a standby has several rows or identities")
        self.require(rows or not readers, "rows: no row lists an identity that can read")

    def check_comparisons(self, site: Site, step: str) -> None:
        count = sum(log.read_text().count("comparing all files") for log in Path(site.name, "log").iterdir())
        receivers = [other for other in self.others() if other.pushed] if site is self.primary else [site]
        had_common = all(receiver.seen & self.primary.seen & self.primary.versions() for receiver in receivers)
        self.require(count == site.comparisons or not had_common, f"common: all files were compared in a {step}")
        site.comparisons = count

    def check(self, step: str = "drill") -> None:
        running = [site for site in self.sites if site.running]
        for site in running:
            if site.role == "standby":
                self.check_lag(site)
            for other in self.sites:
                if other is not site:
                    self.check_rows(site, other)
            self.check_comparisons(site, step)
        for site in running:
            site.seen = site.versions()

    def run_round(self) -> None:
        steps: list[Callable[[], None]] = [self.follow, self.push, self.drill, self.switch, self.disaster, self.remove,
                                           self.schedule, self.temporary_snapshot, self.outage, self.months]
        for step in self.random.sample(steps, len(steps)):
            print(f"day {self.days}, {self.primary.name} is the primary: {step.__name__}", flush=True)
            step()
            self.check(step.__name__)


def main() -> None:
    walk = Walk(int(sys.argv[2]))
    walk.check("first copy")
    for _ in range(int(sys.argv[3])):
        walk.run_round()
    if walk.findings:
        sys.exit("\n".join(sorted(walk.findings)))


if __name__ == "__main__":
    main()
