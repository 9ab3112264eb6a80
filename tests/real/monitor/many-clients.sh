#!/usr/bin/env bash
# status and top say so when a node has more clients than it lists.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
CLIENTS=6000
ulimit -n $((CLIENTS * 2)) || skip "this case needs $((CLIENTS * 2)) file descriptors"
make_cluster --by-hand --no-mount node

# Each connection introduces itself as another client, with the longest names.
python3 - "$(addr 1)" $CLIENTS <<'P' &
import pathlib, signal, socket, struct, sys
HELLO, INTRODUCE, PROTOCOL = 64, 118, 16
TABLE = list(range(256))
for _ in range(8):
    TABLE = [c >> 1 ^ (0x82F63B78 if c & 1 else 0) for c in TABLE]

def crc32c(data):
    c = 0xFFFFFFFF
    for byte in data:
        c = TABLE[(c ^ byte) & 255] ^ c >> 8
    return struct.pack("<I", c ^ 0xFFFFFFFF)

def frame(kind, payload):
    head = b"QFS1" + struct.pack("<BBHI", kind, 0, 0, len(payload)) + crc32c(payload)
    return head + crc32c(head) + payload

connections = []
for i in range(int(sys.argv[2])):
    texts = b"".join(struct.pack("<H", n) + b"%0*d" % (n, i) for n in (31, 64, 255))
    connections.append(socket.create_connection(tuple(sys.argv[1].split(":"))))
    connections[-1].sendall(frame(HELLO, struct.pack("<IQQ", PROTOCOL, 0, 0)) + frame(INTRODUCE, b"\0" + texts))
    connections[-1].recv(1)
pathlib.Path("connected").touch()
signal.pause()
P
clients=$!
until_ok 60 test -e connected

advises clients-omitted "Stop the clients"
q top -C "$C" --json | jq -e ".omitted_clients > 0 and .omitted_clients + (.clients | length) >= $CLIENTS"
q top -C "$C" --once | tail -1 | grep "too many clients to list"
kill $clients
resolved clients-omitted
