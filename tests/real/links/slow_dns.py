"""slow_dns.py SECONDS - a DNS server on 127.0.0.1 that resolves every name to 127.0.0.1 after a delay."""
import socket
import struct
import sys
import threading

HEADER_BYTES = 12
TYPE_A_CLASS_IN = b"\0\1\0\1"


def answer(query, client):
    question = query[HEADER_BYTES:query.index(0, HEADER_BYTES) + 1 + len(TYPE_A_CLASS_IN)]
    records = []
    if question.endswith(TYPE_A_CLASS_IN):
        records.append(question + struct.pack(">IH", 0, 4) + socket.inet_aton("127.0.0.1"))
    header = query[:2] + struct.pack(">5H", 0x8180, 1, len(records), 0, 0)
    server.sendto(header + question + b"".join(records), client)
    print("answered", flush=True)


server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
print("ready", flush=True)
while True:
    threading.Timer(float(sys.argv[1]), answer, server.recvfrom(512)).start()
