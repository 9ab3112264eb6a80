"""Hosts as network namespaces on a private bridge, each with a link of limited speed in both directions."""
import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from .system import Failure, Machine, run, stop

SUBNET = "10.77.0"
UNITS = {"bit": 1, "kbit": 10**3, "mbit": 10**6, "gbit": 10**9}


class Network(Machine):
    def __init__(self, count: int, rate: str, stack: contextlib.ExitStack, delay_ms: float = 0) -> None:
        """The caller must be in a private network namespace, which becomes the switch."""
        self.hosts = tuple(range(1, count + 1))
        self.pids = {host: self.new_namespace(stack) for host in self.hosts}
        unit = rate.lstrip("0123456789")
        self.bytes_per_second = int(rate.removesuffix(unit)) * UNITS[unit] // 8
        run("ip", "link", "add", "switch", "up", "type", "bridge")
        stack.callback(run, "ip", "link", "delete", "switch")
        for host, pid in self.pids.items():
            run("ip", "link", "add", f"port{host}", "type", "veth", "peer", "eth0", "netns", pid)
            run("ip", "link", "set", f"port{host}", "master", "switch", "up")
            stack.callback(run, "ip", "link", "delete", f"port{host}")
            run(*self.on(host), "ip", "address", "add", f"{self.address(host)}/24", "dev", "eth0")
            run(*self.on(host), "ip", "link", "set", "lo", "up")
            run(*self.on(host), "ip", "link", "set", "eth0", "up")
            self.limit(host, 1)
        if delay_ms:
            self.delay(delay_ms, stack)

    def make_distant_client(self, host: int, bytes_per_second: int, delay_ms: float,
                            stack: contextlib.ExitStack) -> None:
        """Gives the host a slow link. No server will run on it."""
        self.limit(host, bytes_per_second / self.bytes_per_second, 2 * delay_ms)
        self.delay(delay_ms, stack, host)
        self.hosts = tuple(other for other in self.hosts if other != host)

    def delay(self, milliseconds: float, stack: contextlib.ExitStack, only: int = 0) -> None:
        """Makes the switch a router that passes the packets of all hosts, or of only one, through wire.py."""
        router = f"{SUBNET}.254"
        run("ip", "tuntap", "add", "wire", "mode", "tun")
        run("ip", "link", "set", "wire", "up", "txqueuelen", 10000)
        wire = subprocess.Popen([sys.executable, Path(__file__).with_name("wire.py"), "wire", str(milliseconds)])
        stack.callback(stop, wire)
        for name, value in {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/wire/rp_filter": "0"}.items():
            Path("/proc/sys/net/ipv4", name).write_text(value)
        run("ip", "address", "add", f"{router}/24", "dev", "switch")
        run("ip", "rule", "add", "iif", "switch", "table", 1)
        run("ip", "route", "add", "default", "dev", "wire", "table", 1)
        for host in self.hosts:
            distant = f"{SUBNET}.0/25" if only in (0, host) else self.address(only)
            run(*self.on(host), "ip", "route", "add", distant, "via", router)

    def limit(self, host: int, share: float, queue_ms: float = 3) -> None:
        limit = ["root", "tbf", "rate", f"{self.bytes_per_second * share:.0f}bps", "burst",
                 f"{max(256 * share, 32):.0f}kb", "latency", f"{queue_ms}ms"]
        run("tc", "qdisc", "replace", "dev", f"port{host}", *limit)
        run(*self.on(host), "tc", "qdisc", "replace", "dev", "eth0", *limit)

    def lift_limit(self, host: int) -> None:
        run("tc", "qdisc", "delete", "dev", f"port{host}", "root")
        run(*self.on(host), "tc", "qdisc", "delete", "dev", "eth0", "root")

    def drop(self, sender: int, receiver: int, match: str = "") -> None:
        """Silently drops the packets that match an nftables expression."""
        run(*self.on(receiver), "nft", "add table ip faults;",
            "add chain ip faults input { type filter hook input priority 0; };",
            f"add rule ip faults input ip saddr {self.address(sender)} {match} drop")

    def drop_around(self, host: int, match: str = "") -> None:
        if not match:
            run("ip", "link", "set", f"port{host}", "nomaster")
            return
        for other in set(self.hosts) - {host}:
            self.drop(host, other, match)
            self.drop(other, host, match)

    def send_single_packets(self) -> None:
        """Otherwise a filter sees up to 64 KiB as one packet."""
        for host in self.hosts:
            run(*self.on(host), "ip", "link", "set", "eth0", "gso_max_segs", 1)

    @staticmethod
    def new_namespace(stack: contextlib.ExitStack) -> int:
        holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        stack.callback(stop, holder)
        while holder.poll() is None:
            if os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"):
                return holder.pid
            time.sleep(0.01)
        raise Failure("cannot create a network namespace")

    def address(self, host: int) -> str:
        return f"{SUBNET}.{host}"

    def on(self, host: int) -> list[object]:
        return ["nsenter", f"--net=/proc/{self.pids[host]}/ns/net"]

    def sent_bytes(self) -> int:
        """Counts what all hosts have sent, including packet headers."""
        links = json.loads(run("ip", "-json", "-statistics", "link"))
        return sum(link["stats64"]["rx"]["bytes"] for link in links if link["ifname"].startswith("port"))

    def received_bytes(self, host: int) -> int:
        link, = json.loads(run("ip", "-json", "-statistics", "link", "show", f"port{host}"))
        return int(link["stats64"]["tx"]["bytes"])
