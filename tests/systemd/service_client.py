#!/usr/bin/env python3
"""service_client.py write postgresql|redis ADDRESS LOG    writes until it is killed, and logs each acknowledgment
service_client.py check LOG                               fails if a server has replied after its successor

A line of the log is NUMBER|SERVER|SENT|RECEIVED. SERVER differs for each start of a server."""
import socket
import struct
import sys
import time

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


def write(kind, address, path):
    protocol, port = {"postgresql": (postgresql, 5432), "redis": (redis, 6379)}[kind]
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


{"write": write, "check": check}[sys.argv[1]](*sys.argv[2:])
