"""`quorumfs kv serve` beside Consul. Each has three servers on loopback without TLS, and the same clients."""
import argparse
import collections
import contextlib
import http.client
import json
import re
import select
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from .observed import proc_number
from .quorumfs import TcpQuorumfs
from .report import markdown, number
from .system import NODES, PORTS, TOP, Failure, Process, Settings, System, load_result, run

KEYS, WAITERS, WAKEUPS, SECONDS = 1000, 2000, 300, 3
HIDDEN_KEYS, TRANSACTION_KEYS = 100_000, 50
LOADS = {"Puts per second, 1 client": ("put", 1), "Puts per second, 64 clients": ("put", 64),
         "Consistent reads per second, 1 client": ("get", 1), "Consistent reads per second, 64 clients": ("get", 64)}


class Api(System):
    """A system that answers Consul's HTTP API."""

    port: int
    server: Process     # the process that listens there
    token = ""

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)

    def send(self, link: http.client.HTTPConnection, key: str, value: bytes | None = None) -> None:
        link.request("GET" if value is None else "PUT", f"/v1/kv/{key}", value, {"X-Consul-Token": self.token})

    def receive(self, link: http.client.HTTPConnection, expected: bytes) -> str:
        """Returns the index of the reply."""
        reply = link.getresponse()
        if (body := reply.read()).strip() != expected:
            raise self.failure(f"{self.name} answered {reply.status} {body!r} instead of {expected!r}")
        return reply.getheader("X-Consul-Index", "")

    def request(self, link: http.client.HTTPConnection, route: str, body: bytes | None = None) -> None:
        link.request("GET" if body is None else "PUT", f"/v1/{route}", body, {"X-Consul-Token": self.token})
        reply = link.getresponse()
        contents = reply.read()
        if reply.status != 200:
            raise self.failure(f"{self.name} answered {route} with {reply.status} {contents[:200]!r}")

    def rate(self, operation: str, clients: int, keys: int, seconds: int) -> float:
        output = run("wrk", "--threads", 1, "--connections", clients, "--duration", seconds, "--timeout", 30,
                     "--header", f"X-Consul-Token: {self.token}", "--script", TOP / "bench/peers/consul.lua",
                     f"http://127.0.0.1:{self.port}", operation, keys, clients)
        return load_result(output)["rate"]


class Gateway(TcpQuorumfs, Api):
    def start(self) -> None:
        super().start()
        self.port = next(PORTS)
        self.server = self.spawn(self.program, "kv", "-C", self.members, "serve", "/services",
                                 "--listen", f"127.0.0.1:{self.port}", "--token-file", self.root / "token")
        self.wait_for("the gateway", lambda: "CONSUL_HTTP_TOKEN_FILE=" in (self.root / "log").read_text())
        self.token = (self.root / "token").read_text().strip()


class Consul(Api):
    """Has the timing that Consul recommends for production. Its clients reach the leader directly, and it checks no
    token, both of which favor it."""

    def start(self) -> None:
        ports = {node: {name: next(PORTS) for name in ("http", "server", "serf_lan")} for node in NODES}
        servers: dict[int, Process] = {}
        for node in NODES:
            configuration = self.root / f"{node}.json"
            configuration.write_text(json.dumps({
                "server": True, "bootstrap_expect": len(NODES), "node_name": f"n{node}", "log_level": "warn",
                "data_dir": str(self.root / f"n{node}"), "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1",
                "ports": ports[node] | {"serf_wan": -1, "dns": -1}, "disable_update_check": True,
                "retry_join": [f"127.0.0.1:{ports[1]['serf_lan']}"], "retry_interval": "1s",
                "performance": {"raft_multiplier": 1}, "limits": {"http_max_conns_per_client": 1 << 20}}))
            servers[node] = self.spawn("consul", "agent", "-config-file", configuration)

        def leaders() -> list[int]:
            peers = run("consul", "operator", "raft", "list-peers", f"-http-addr=127.0.0.1:{ports[1]['http']}")
            voters = re.findall(r"^n(\d) .* (leader|follower) +true", peers, re.M)
            return [int(node) for node, role in voters if role == "leader" and len(voters) == len(NODES)]

        self.wait_for("three voters", leaders)
        leader, = leaders()
        self.port, self.server = ports[leader]["http"], servers[leader]


def create_keys(system: Api, prefix: str, count: int) -> None:
    with contextlib.closing(system.connect()) as link:
        for key in range(count):
            system.send(link, f"{prefix}/{key}", b"first")
            system.receive(link, b"true")


def transaction(verb: str, keys: list[str]) -> bytes:
    return json.dumps([{"KV": {"Verb": verb, "Key": key}} for key in keys]).encode()


def create_tree(system: Api, link: http.client.HTTPConnection, count: int) -> None:
    for group in range(count // TRANSACTION_KEYS):
        system.request(link, "txn", transaction("set", [f"app/data/{group}/{n}" for n in range(TRANSACTION_KEYS)]))


def wait_and_wake(system: Api, waiters: int, wakeups: int) -> tuple[list[float], float]:
    """Each query waits for its own key. Returns the milliseconds from sending a put until the reply to its waiter
    arrives, and the MiB that the server has resident meanwhile."""
    create_keys(system, "waited", waiters)
    with contextlib.ExitStack() as stack:
        writer, *links = (stack.enter_context(contextlib.closing(system.connect())) for _ in range(waiters + 1))
        for key, link in enumerate(links):
            system.send(link, f"waited/{key}?raw")
            system.send(link, f"waited/{key}?raw&index={system.receive(link, b'first')}")
        time.sleep(1)       # No reply shows that a query has begun to wait.
        delays = []
        for key in range(wakeups):
            link, arrival = links[key], select.poll()
            assert link.sock
            arrival.register(link.sock, select.POLLIN)
            if arrival.poll(0):
                raise Failure(f"a query of {system.name} has returned before its key changed")
            start = time.perf_counter()
            system.send(writer, f"waited/{key}", b"second")
            arrival.poll(60_000)
            delays.append((time.perf_counter() - start) * 1000)
            system.receive(writer, b"true")
            system.send(link, f"waited/{key}?raw&index={system.receive(link, b'second')}")
        resident = proc_number(system.server, "status", "VmRSS") / 1024
    return delays, resident


def watched_puts(system: Api, hidden: int, seconds: float) -> float:
    """Returns the puts per second of one client, while another watches the two names above many keys."""
    with contextlib.closing(system.connect()) as writer, contextlib.closing(system.connect()) as watcher:
        create_tree(system, writer, hidden)
        create_keys(system, "app", 1)

        def watch_again() -> None:
            index = system.receive(watcher, b'["app/0","app/data/"]')
            system.send(watcher, f"app/?keys&separator=/&index={index}")

        system.send(watcher, "app/?keys&separator=/")
        watch_again()
        puts, start = 0, time.perf_counter()
        while (elapsed := time.perf_counter() - start) < seconds:
            puts += 1
            system.send(writer, "app/0", str(puts).encode())
            system.receive(writer, b"true")
            if select.select([watcher.sock], [], [], 0)[0]:
                watch_again()
    return puts / elapsed


def measure_round(system: Api, scale: float) -> Iterator[tuple[str, float]]:
    keys, waiters, wakeups = (max(10, int(count * scale)) for count in (KEYS, WAITERS, WAKEUPS))
    delays, resident = wait_and_wake(system, waiters, wakeups)
    create_keys(system, "bench", keys)
    for label, (operation, clients) in LOADS.items():
        yield label, system.rate(operation, clients, keys, max(1, round(SECONDS * scale)))
    yield f"Wake-up with {waiters:,} waiting queries, median, ms", statistics.median(delays)
    yield "The same, 99th percentile, ms", statistics.quantiles(delays, n=100, method="inclusive")[-1]
    yield "Memory of the gateway or Consul's leader meanwhile, MiB", resident
    hidden = max(TRANSACTION_KEYS, int(HIDDEN_KEYS * scale))
    rate = watched_puts(system, hidden, SECONDS * scale)
    yield f"Puts per second, 1 client, with a watch above {hidden:,} keys", rate


def measure(args: argparse.Namespace, root: Path, settings: Settings) -> Iterator[str]:
    samples: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    for _ in range(args.rounds or 3):
        for name in args.systems:
            system: Api = (Consul if name == "consul" else Gateway)(name, root / name, settings)
            with system.running():
                for label, value in measure_round(system, args.scale):
                    samples[label][system.name].append(value)
    first, *others = (run("consul", "version").splitlines()[0] if name == "consul" else name for name in args.systems)
    rows = [["", first, *others, *(f"Ratio to {name}; above 1 favors {first}" for name in others)]]
    for label, values in samples.items():
        ours, *theirs = (statistics.median(values[name]) for name in args.systems)
        ratios = (ours / other if "per second" in label else other / ours for other in theirs)
        rows.append([label, number(ours), *map(number, theirs), *(f"{ratio:.2f}" for ratio in ratios)])
    yield markdown(rows)
