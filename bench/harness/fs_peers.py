"""The filesystems that quorumfs is compared with. They keep their default settings."""
import contextlib
import os
import signal
from pathlib import Path

from .system import NODES, PORTS, System, run


class Passthrough(System):
    """libfuse's passthrough_ll example over a local directory, which shows the cost of FUSE itself."""

    def start(self) -> None:
        (self.root / "data").mkdir()
        flags = run("pkg-config", "--cflags", "--libs", "fuse3").split()
        run("cc", "-O2", "-w", "-o", self.root / "fs", "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c", *flags)

    def mount_command(self, point: Path) -> list[object]:
        return [self.root / "fs", "-f", "-o", f"source={self.root}/data,allow_other,cache=auto", point]


class MooseFS(System):
    """One master and three chunkservers, with three copies of each file. It does not sync to disk."""

    packages = "moosefs-master moosefs-chunkserver moosefs-client"
    HOST = "10.99.0.1"      # An alias on loopback, because the master refuses chunkservers at 127.0.0.1.

    def daemon(self, program: str, name: str, files: dict[str, str], **options: object) -> None:
        folder = self.root / name
        (folder / "chunks").mkdir(parents=True)
        options.update(WORKING_USER="root", WORKING_GROUP="root", DATA_PATH=folder, NICE_LEVEL=os.nice(0))
        files["config"] = "".join(f"{key} = {value}\n" for key, value in options.items())
        for file, text in files.items():
            (folder / file).write_text(text)
        self.spawn(program, "-f", "-c", folder / "config")

    def start(self) -> None:
        run("ip", "address", "replace", f"{self.HOST}/32", "dev", "lo")
        files = {"metadata.mfs": "MFSM NEW", "exports": f"{self.HOST} / rw,alldirs,admin,maproot=0:0\n"}
        self.daemon("mfsmaster", "master", files, EXPORTS_FILENAME=self.root / "master/exports")
        self.wait_for("the master", lambda: run("ss", "-Hltn", "sport = 9421"))
        for node in NODES:
            self.daemon("mfschunkserver", f"n{node}", {"disks": f"{self.root}/n{node}/chunks\n"},
                        HDD_CONF_FILENAME=self.root / f"n{node}/disks", MASTER_HOST=self.HOST, BIND_HOST=self.HOST,
                        CSSERV_LISTEN_HOST=self.HOST, CSSERV_LISTEN_PORT=next(PORTS), MASTER_RECONNECTION_DELAY=1)
        self.mount(self.point)
        run("mfssetgoal", "-r", 3, self.point)
        run("mfssettrashtime", "-r", 0, self.point)
        self.wait_for("three copies of a file", self.replicates)
        self.unmount(self.point)

    def replicates(self) -> bool:
        run("dd", "if=/dev/zero", f"of={self.point}/probe", "count=1", "conv=fsync")
        return "copy 3" in run("mfsfileinfo", self.point / "probe")

    def mount_command(self, point: Path) -> list[object]:
        return ["mfsmount", "-f", "-o", f"mfsnice={os.nice(0)}", "-H", self.HOST, point]


class GlusterFS(System):
    """Three servers with one `replica 3` volume."""

    packages = "glusterfs-server glusterfs-client"

    def cli(self, *words: str) -> str:
        return run("gluster", "--mode=script", f"--glusterd-sock={self.root}/n1/sock",
                   f"--log-file={self.root}/cli.log", *words)

    def daemon(self, node: int) -> None:
        folder = self.root / f"n{node}"
        (folder / "run").mkdir(parents=True)
        options = {"working-directory": folder / "work", "run-directory": folder / "run", "transport-type": "socket",
                   "glusterd-sockfile": folder / "sock", "transport.address-family": "inet",
                   "transport.socket.bind-address": f"127.1.1.{node}", "transport.socket.listen-port": 24007,
                   "transport.socket.keepalive-time": 10, "transport.socket.keepalive-interval": 2,
                   "transport.tcp-user-timeout": 42, "ping-timeout": 0, "event-threads": 1,
                   "base-port": 49152 + 100 * node, "max-port": 49202 + 100 * node}
        lines = "".join(f"option {key} {value}\n" for key, value in options.items())
        (folder / "vol").write_text(f"volume management\ntype mgmt/glusterd\n{lines}end-volume\n")
        self.spawn("glusterd", "-N", "-f", folder / "vol", "-l", folder / "log")

    def kill_bricks(self) -> None:
        for pidfile in self.root.glob("n?/run/**/*.pid"):
            with contextlib.suppress(OSError, ValueError):
                os.kill(int(pidfile.read_text()), signal.SIGKILL)

    def start(self) -> None:
        # getaddrinfo() with AI_ADDRCONFIG finds nothing while 127.0.0.1 is the only address.
        run("ip", "address", "replace", "10.99.0.2/32", "dev", "lo")
        self.cleanup.callback(self.kill_bricks)
        for node in NODES:
            self.daemon(node)
        self.wait_for("the servers", lambda: len(run("ss", "-Hltn", "sport = 24007").splitlines()) == len(NODES))
        for node in NODES[1:]:
            self.wait_for("a peer", lambda: self.cli("peer", "probe", f"127.1.1.{node}"))
        self.wait_for("the pool", lambda: self.cli("peer", "status").count("Peer in Cluster (Connected)") == 2)
        bricks = [f"127.1.1.{node}:{self.root}/n{node}/brick" for node in NODES]
        self.cli("volume", "create", "bench", "replica", "3", *bricks, "force")
        self.cli("volume", "start", "bench")
        self.wait_for("the bricks", lambda: self.cli("volume", "status", "bench", "detail").count(": Y") >= 3)

    def mount_command(self, point: Path) -> list[object]:
        return ["glusterfs", "-N", f"--log-file={self.root}/log", "-s", "127.1.1.1", "--volfile-id=/bench", point]
