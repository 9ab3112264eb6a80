"""Hosts as network namespaces on a private bridge, each with a link of limited speed in both directions."""
import contextlib
import json
import os
import subprocess
import time

from .system import Failure, Machine, run, stop

SUBNET = "10.77.0"


class Network(Machine):
    def __init__(self, count: int, rate: str, stack: contextlib.ExitStack) -> None:
        """The caller must be in a private network namespace, which becomes the switch."""
        self.hosts = tuple(range(1, count + 1))
        self.pids = {host: self.new_namespace(stack) for host in self.hosts}
        limit = ["root", "tbf", "rate", rate, "burst", "256kb", "latency", "3ms"]
        run("ip", "link", "add", "switch", "up", "type", "bridge")
        for host, pid in self.pids.items():
            run("ip", "link", "add", f"port{host}", "type", "veth", "peer", "eth0", "netns", pid)
            run("ip", "link", "set", f"port{host}", "master", "switch", "up")
            run("tc", "qdisc", "add", "dev", f"port{host}", *limit)
            run(*self.on(host), "ip", "address", "add", f"{self.address(host)}/24", "dev", "eth0")
            run(*self.on(host), "ip", "link", "set", "lo", "up")
            run(*self.on(host), "ip", "link", "set", "eth0", "up")
            run(*self.on(host), "tc", "qdisc", "add", "dev", "eth0", *limit)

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
