"""The key/value stores that quorumfs is compared with. Their load generators are in bench/peers."""
import re

from .system import NODES, PORTS, TOP, System, load_result, run

SOURCES = TOP / "bench/peers"


class Etcd(System):
    """Default settings, except for a quota that the benchmark cannot reach."""

    packages = "etcd-server etcd-client golang-go golang-etcd-server-dev"

    def start(self) -> None:
        run("env", "GO111MODULE=off", "GOPATH=/usr/share/gocode", f"GOCACHE={self.settings.tools}/go-cache",
            "go", "build", "-o", self.root / "load", SOURCES / "etcd.go")
        clients, peers = ({node: f"http://127.0.0.1:{next(PORTS)}" for node in NODES} for _ in range(2))
        self.endpoints = ",".join(clients.values())
        for node in NODES:
            self.spawn("etcd", "--name", node, "--data-dir", self.root / f"n{node}", "--quota-backend-bytes", 8 << 30,
                       "--logger", "zap", "--log-level", "error",
                       "--listen-client-urls", clients[node], "--advertise-client-urls", clients[node],
                       "--listen-peer-urls", peers[node], "--initial-advertise-peer-urls", peers[node],
                       "--initial-cluster", ",".join(f"{name}={url}" for name, url in peers.items()))
        self.wait_for("a leader", self.leader)

    def leader(self) -> str:
        status = run("env", "ETCDCTL_API=3", "etcdctl", "--endpoints", self.endpoints, "endpoint", "status")
        return "".join(re.findall(r"^http://([^,]+),.*, true,", status, re.M)[:1])

    def load(self, operation: str, size: int, clients: int, seconds: float) -> dict[str, float]:
        return load_result(run(self.root / "load", operation, size, clients, seconds, self.leader()))


class Libraft(System):
    packages = "libraft-dev"

    def start(self) -> None:
        run("cc", "-O2", "-D_GNU_SOURCE", "-o", self.root / "load", SOURCES / "libraft.c", "-lraft", "-luv")
        for node in NODES:
            (self.root / f"n{node}").mkdir()
            self.spawn(self.root / "load", "node", node, self.root / f"n{node}")
        self.wait_for("a leader", lambda: run(self.root / "load", "leader"))

    def load(self, operation: str, size: int, clients: int, seconds: float) -> dict[str, float]:
        if operation == "fill":     # It stores no keys.
            return {}
        return load_result(run(self.root / "load", operation, size, clients, seconds))


class Redis(System):
    """A master and two replicas, all with `appendfsync always`."""

    packages = "redis-server"

    def start(self) -> None:
        run("cc", "-O2", "-D_GNU_SOURCE", "-o", self.root / "load", SOURCES / "redis.c")
        self.ports = [next(PORTS) for _ in NODES]
        for port in self.ports:
            (self.root / str(port)).mkdir()
            role = ["--replicaof", "127.0.0.1", self.ports[0]] if port != self.ports[0] else []
            self.spawn("redis-server", "--port", port, "--bind", "127.0.0.1", "--dir", self.root / str(port),
                       "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                       "--repl-diskless-sync-delay", 0, *role)
        self.wait_for("the replicas", lambda: self.info().count("state=online") == 2)

    def info(self) -> str:
        return "".join(run("redis-cli", "-p", port, "info") for port in self.ports)

    def load(self, operation: str, size: int, clients: int, seconds: float) -> dict[str, float]:
        result = load_result(run(self.root / "load", operation, size, clients, seconds, self.ports[0]))
        # A rewrite would compete with the next measurement for the disk.
        self.wait_for("the AOF rewrite", lambda: "aof_rewrite_in_progress:1" not in self.info())
        return result
