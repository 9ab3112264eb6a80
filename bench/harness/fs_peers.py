"""The filesystems that quorumfs is compared with. They keep their default settings."""
import contextlib
import os
import signal
from pathlib import Path

from .system import PORTS, Process, System, run


class Passthrough(System):
    """libfuse's passthrough_ll example over a local directory, which shows the cost of FUSE itself."""

    def start(self) -> None:
        (self.root / "data").mkdir()
        flags = run("pkg-config", "--cflags", "--libs", "fuse3").split()
        run("cc", "-O2", "-w", "-o", self.root / "fs", "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c", *flags)

    def mount_command(self, point: Path, host: int) -> list[object]:
        return [self.root / "fs", "-f", "-o", f"source={self.root}/data,allow_other,cache=auto", point]


class MooseFS(System):
    """One master, and on each host a chunkserver with a copy of every file. It does not sync to disk."""

    packages = "moosefs-master moosefs-chunkserver moosefs-client"
    ALIAS = "10.99.0.1"     # An alias on loopback, because the master refuses chunkservers at 127.0.0.1.

    def address(self, host: int) -> str:
        return self.machine.address(host) or self.ALIAS

    def daemon(self, host: int, program: str, name: str, files: dict[str, str], **options: object) -> None:
        folder = self.root / name
        (folder / "chunks").mkdir(parents=True)
        options.update(WORKING_USER="root", WORKING_GROUP="root", DATA_PATH=folder, NICE_LEVEL=os.nice(0))
        files["config"] = "".join(f"{key} = {value}\n" for key, value in options.items())
        for file, text in files.items():
            (folder / file).write_text(text)
        self.daemons[name] = self.spawn(*self.machine.on(host), program, "-f", "-c", folder / "config")

    def servers(self) -> dict[str, Process]:
        return self.daemons

    def start(self) -> None:
        self.daemons: dict[str, Process] = {}
        run("ip", "address", "replace", f"{self.ALIAS}/32", "dev", "lo")
        files = {"metadata.mfs": "MFSM NEW", "exports": "10.0.0.0/8 / rw,alldirs,admin,maproot=0:0\n"}
        self.daemon(1, "mfsmaster", "master", files, EXPORTS_FILENAME=self.root / "master/exports")
        self.wait_for("the master", lambda: run(*self.machine.on(1), "ss", "-Hltn", "sport = 9421"))
        for node in self.machine.hosts:
            self.daemon(node, "mfschunkserver", f"n{node}", {"disks": f"{self.root}/n{node}/chunks\n"},
                        HDD_CONF_FILENAME=self.root / f"n{node}/disks", MASTER_HOST=self.address(1),
                        BIND_HOST=self.address(node), CSSERV_LISTEN_HOST=self.address(node),
                        CSSERV_LISTEN_PORT=next(PORTS), MASTER_RECONNECTION_DELAY=1)
        self.mount(self.point)
        run(*self.machine.on(1), "mfssetgoal", "-r", len(self.machine.hosts), self.point)
        run(*self.machine.on(1), "mfssettrashtime", "-r", 0, self.point)
        self.wait_for("all copies of a file", self.replicates)
        self.unmount(self.point)

    def replicates(self) -> bool:
        run("dd", "if=/dev/zero", f"of={self.point}/probe", "count=1", "conv=fsync")
        return f"copy {len(self.machine.hosts)}" in run(*self.machine.on(1), "mfsfileinfo", self.point / "probe")

    def mount_command(self, point: Path, host: int) -> list[object]:
        return ["mfsmount", "-f", "-o", f"mfsnice={os.nice(0)}", "-H", self.address(1), point]


class GlusterFS(System):
    """One volume with a replica on each host."""

    packages = "glusterfs-server glusterfs-client"

    def address(self, host: int) -> str:
        return self.machine.address(host) or f"127.1.1.{host}"

    def listens(self, host: int) -> str:
        return run(*self.machine.on(host), "ss", "-Hltn", f"src {self.address(host)}:24007")

    def cli(self, *words: object) -> str:
        return run(*self.machine.on(1), "gluster", "--mode=script", f"--glusterd-sock={self.root}/n1/sock",
                   f"--log-file={self.root}/cli.log", *words)

    def daemon(self, node: int) -> None:
        folder = self.root / f"n{node}"
        (folder / "run").mkdir(parents=True)
        options = {"working-directory": folder / "work", "run-directory": folder / "run", "transport-type": "socket",
                   "glusterd-sockfile": folder / "sock", "transport.address-family": "inet",
                   "transport.socket.bind-address": self.address(node), "transport.socket.listen-port": 24007,
                   "transport.socket.keepalive-time": 10, "transport.socket.keepalive-interval": 2,
                   "transport.tcp-user-timeout": 42, "ping-timeout": 0, "event-threads": 1,
                   "base-port": 49152 + 100 * node, "max-port": 49202 + 100 * node}
        lines = "".join(f"option {key} {value}\n" for key, value in options.items())
        (folder / "vol").write_text(f"volume management\ntype mgmt/glusterd\n{lines}end-volume\n")
        self.spawn(*self.machine.on(node), "glusterd", "-N", "-f", folder / "vol", "-l", folder / "log")

    def kill_bricks(self) -> None:
        for pidfile in self.root.glob("n?/run/**/*.pid"):
            with contextlib.suppress(OSError, ValueError):
                os.kill(int(pidfile.read_text()), signal.SIGKILL)

    def start(self) -> None:
        # getaddrinfo() with AI_ADDRCONFIG finds nothing while 127.0.0.1 is the only address.
        run("ip", "address", "replace", "10.99.0.2/32", "dev", "lo")
        self.cleanup.callback(self.kill_bricks)
        for node in self.machine.hosts:
            self.daemon(node)
        self.wait_for("the servers", lambda: all(map(self.listens, self.machine.hosts)))
        for node in self.machine.hosts[1:]:
            self.wait_for("a peer", lambda: self.cli("peer", "probe", self.address(node)))
        count = len(self.machine.hosts)
        self.wait_for("the pool", lambda: self.cli("peer", "status").count("in Cluster (Connected)") == count - 1)
        bricks = [f"{self.address(node)}:{self.root}/n{node}/brick" for node in self.machine.hosts]
        self.cli("volume", "create", "bench", "replica", count, *bricks, "force")
        self.cli("volume", "start", "bench")
        self.wait_for("the bricks", lambda: self.cli("volume", "status", "bench", "detail").count(": Y") >= count)

    def mount_command(self, point: Path, host: int) -> list[object]:
        return ["glusterfs", "-N", f"--log-file={self.root}/log", "-s", self.address(host), "--volfile-id=/bench",
                point]
