#!/usr/bin/env python3
"""service_client.py write KIND ADDRESS LOG    writes until it is killed, and logs each acknowledgment
service_client.py check LOG                 fails if a server has replied after its successor
service_client.py watch WORK ADDRESS=UNIT,... ...
                                            prints a line whenever two hosts have the address or run one of those units

KIND is postgresql, redis or site.
A line of the log is NUMBER|SERVER|SENT|RECEIVED. SERVER differs for each start of a server."""
import glob
import itertools
import signal
import socket
import struct
import sys
import time
from pathlib import Path

INSERT = (b"insert into t select coalesce(max(n), 0) + 1, extract(epoch from pg_postmaster_start_time()) from t "
          b"returning n || '|' || server\0")


def postgresql(link):
    def reply():
        row = None
        while True:
            kind, length = struct.unpack("!cI", link.read(5))
            body = link.read(length - 4)
            if kind == b"E":
                raise ValueError(body)
            if kind == b"D":
                row = body[6:].decode()
            if kind == b"Z":
                return row

    greeting = struct.pack("!I", 3 << 16) + b"user\0postgres\0\0"
    link.write(struct.pack("!I", len(greeting) + 4) + greeting)
    link.flush()
    reply()
    while True:
        link.write(b"Q" + struct.pack("!I", len(INSERT) + 4) + INSERT)
        link.flush()
        yield reply()


def redis(link):
    link.write(b"INFO server\r\n")
    link.flush()
    server = link.read(int(link.readline()[1:]) + 2).decode().partition("run_id:")[2].split()[0]
    while True:
        link.write(b"INCR n\r\n")
        link.flush()
        yield f"{int(link.readline()[1:])}|{server}"


def site(link):
    time.sleep(0.5)
    link.write(b"GET /?add HTTP/1.0\r\n\r\n")
    link.flush()
    head, _, row = link.read().decode().partition("\r\n\r\n")
    if " 200 " not in head or not row.endswith("\n"):
        raise ValueError(head)
    yield row.strip()


def write(kind, address, path):
    protocol, port = {"postgresql": (postgresql, 5432), "redis": (redis, 6379), "site": (site, 80)}[kind]
    with open(path, "a", buffering=1) as log:
        while True:
            try:
                with socket.create_connection((address, port), timeout=1) as connection:
                    connection.settimeout(3)
                    sent = time.time()
                    for row in protocol(connection.makefile("rwb")):
                        log.write(f"{row}|{sent:.3f}|{time.time():.3f}\n")
                        time.sleep(0.2)
                        sent = time.time()
            except (OSError, ValueError, struct.error):
                time.sleep(0.2)


def check(path):
    first, last = {}, {}
    with open(path) as log:
        for _, server, sent, received in (line.split("|") for line in log):
            first[server] = min(first.get(server, float("inf")), float(received))
            last[server] = max(last.get(server, 0), float(sent))
    servers = sorted(first, key=first.get)
    for former, successor in zip(servers, servers[1:]):
        if last[former] > first[successor]:
            sys.exit(f"{former} has replied after its successor {successor}")
    print(f"{len(servers)} servers have replied, one after another")


PF_EXITING = 4  # The process has taken its signal, and runs only in the kernel.


def live_server(pid):
    """Describes it. The stop command of a unit is no server, and a process that has got SIGKILL does nothing more."""
    status = dict(line.partition(":\t")[::2] for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    is_killed = (int(status["SigPnd"], 16) | int(status["ShdPnd"], 16)) >> (signal.SIGKILL - 1) & 1
    if is_killed or not status["Name"].startswith(("postgres", "nginx", "php-fpm", "mariadbd", "smbd")):
        return None
    flags = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[6])
    return None if flags & PF_EXITING else f"{status['Name']} in the state {status['State']} with the flags {flags:#x}"


def serves(nspawn, address, units):
    """Returns the evidence that the host serves, or None. A frozen unit does not run."""
    try:
        pid = Path(nspawn).read_text().strip()
        init = Path("/proc", Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
        if f"-- {address}\n" in (init / "net/fib_trie").read_text():
            return "the address"
        groups = (g for unit in units for g in (init / "root/sys/fs/cgroup/system.slice").glob(f"{unit}.service"))
        thawed = (g for g in groups if (g / "cgroup.freeze").read_text() == "0\n")
        servers = (live_server(pid) for g in thawed for pid in (g / "cgroup.procs").read_text().split())
        return next(filter(None, servers), None)
    except (OSError, IndexError):
        return None


def watch(work, *services):
    """It looks at the first host again, because the service may have moved between two looks."""
    seen = set()
    while True:
        for address, _, names in (service.partition("=") for service in services):
            units = names.split(",")
            hosts = {host: what for host in glob.glob(f"{work}/nspawn?") if (what := serves(host, address, units))}
            for first, second in itertools.combinations(hosts, 2):
                if what := serves(first, address, units):
                    print(f"TWICE {address} at {time.strftime('%T')} on host{first[-1]} ({what}) and host{second[-1]} "
                          f"({hosts[second]})", flush=True)
            for host in hosts:
                if (address, host) not in seen and serves(host, "none", units):
                    seen.add((address, host))
                    print(f"seen {address} on host{host[-1]}", flush=True)
        time.sleep(0.25)


{"write": write, "check": check, "watch": watch}[sys.argv[1]](*sys.argv[2:])
