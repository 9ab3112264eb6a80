"""The requests of serve-limits.sh."""
import base64
import http.client
import json
import os
import re
import signal
import socket
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from deadlines import scaled

MIB = 1 << 20
HOST, PORT = os.environ["ADDRESS"].split(":")
TOKEN = os.environ["TOKEN"]
PROCESS = Path("/proc", os.environ["GATEWAY_PID"])


def call(method, path, body=None):
    link = http.client.HTTPConnection(HOST, PORT, timeout=scaled(30))
    link.request(method, "/v1/" + path, json.dumps(body) if isinstance(body, (list, dict)) else body,
                 {"X-Consul-Token": TOKEN})
    response = link.getresponse()
    response.data = response.read()
    link.close()
    return response


def send_head(method, path, *headers, token=TOKEN):
    link = socket.create_connection((HOST, PORT), timeout=scaled(30))
    lines = [f"{method} /v1/{path} HTTP/1.1", "Host: gateway", f"X-Consul-Token: {token}", *headers, "", ""]
    link.sendall("\r\n".join(lines).encode())
    return link


def receive(link):
    response = http.client.HTTPResponse(link)
    response.begin()
    response.data = response.read()
    return response


def steps(verb, keys, **fields):
    return [{"KV": {"Verb": verb, "Key": key, **fields}} for key in keys]


def count_clients():
    """Counts the gateway's sockets in the states ESTABLISHED and CLOSE_WAIT."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return sum(row[1] == f"0100007F:{int(PORT):04X}" and row[3] in ("01", "08") for row in rows)


def resident_bytes():
    return int(re.search(r"VmRSS:\s*(\d+)", (PROCESS / "status").read_text())[1]) * 1024


class Limits(unittest.TestCase):
    def setUp(self):
        self.links = []
        self.expect(call("DELETE", "kv/?recurse"), 200, b"true")
        self.wait_for_clients(0)

    def tearDown(self):
        self.close_links()

    def close_links(self):
        while self.links:
            self.links.pop().close()

    def expect(self, response, status, part=b""):
        self.assertEqual(response.status, status, response.data[:300])
        self.assertIn(part, response.data)
        return response

    def wait_for_clients(self, count):
        deadline = time.monotonic() + scaled(20)
        while count_clients() != count:
            self.assertLess(time.monotonic(), deadline, f"the gateway has {count_clients()} connections")
            time.sleep(0.1)

    def set_keys(self, keys, verb="set", **fields):
        for start in range(0, len(keys), 128):
            self.expect(call("PUT", "txn", steps(verb, keys[start:start + 128], **fields)), 200)

    def test_1_waiters(self):
        """It comes first, while the heap is small."""
        index = self.expect(call("GET", "kv/w/?recurse"), 404).getheader("X-Consul-Index")
        self.links = [send_head("GET", f"kv/w/{n}?raw&index={index}") for n in range(2000)]
        self.wait_for_clients(2000)
        for n in range(0, 2000, 100):
            self.expect(call("PUT", f"kv/w/{n}", b"value %d" % n), 200)
            self.expect(receive(self.links[n]), 200, b"value %d" % n)
        self.assertLess(resident_bytes(), 100 * MIB)
        self.close_links()
        self.wait_for_clients(0)

    def test_connections(self):
        index = self.expect(call("GET", "kv/k"), 404).getheader("X-Consul-Index")
        self.wait_for_clients(0)
        self.links = [send_head("GET", f"kv/k?raw&index={index}") for _ in range(4095)]
        writer = send_head("GET", "agent/self")
        self.expect(receive(writer), 200)
        for _ in range(300):
            self.expect(call("GET", "agent/self"), 429, b"too many connections")
        value = os.urandom(MIB // 4)
        writer.sendall(f"PUT /v1/kv/k?token={TOKEN} HTTP/1.1\r\nHost: gateway\r\nContent-Length: {len(value)}\r\n\r\n"
                       .encode() + value)
        self.expect(receive(writer), 200, b"true")
        writer.close()
        for link in self.links:
            self.assertEqual(receive(link).data, value)

    def test_connections_without_the_token_keep_nobody_out(self):
        index = self.expect(call("GET", "kv/k"), 404).getheader("X-Consul-Index")
        waiter = send_head("GET", f"kv/k?raw&index={index}")
        self.links = [waiter]
        for n in range(5000):
            if n % 2:
                self.links.append(socket.create_connection((HOST, PORT), timeout=scaled(30)))
            else:
                self.links.append(send_head("GET", "agent/self", token="wrong"))
                self.expect(receive(self.links[-1]), 403)
        self.expect(call("PUT", "kv/k", b"value"), 200, b"true")
        self.expect(receive(waiter), 200, b"value")
        self.assertEqual(self.links[2].recv(1), b"")

    def test_request_size(self):
        value = os.urandom(4 * MIB - 100)
        self.expect(call("PUT", "kv/k", value), 200, b"true")
        for size in 4 * MIB + 1, 40 * MIB:
            self.expect(call("PUT", "kv/k", bytes(size)), 413, b"too large")
        for token, status in (TOKEN, 413), ("wrong", 403):
            self.links.append(send_head("PUT", "kv/k", f"Content-Length: {1 << 50}", token=token))
            self.expect(receive(self.links[-1]), status)
        self.links.append(send_head("PUT", "kv/k", "Transfer-Encoding: chunked"))
        self.links[-1].sendall((b"100000\r\n" + bytes(MIB) + b"\r\n") * 8)
        self.expect(receive(self.links[-1]), 413, b"too large")
        self.expect(call("PUT", "txn", b'[{"x":' + b"[" * 3 * MIB), 400)
        self.assertEqual(call("GET", "kv/k?raw").data, value)

    def test_an_interrupted_body_changes_nothing(self):
        """The gateway is stopped, so that it sees the data and the end of each connection at once."""
        os.kill(int(PROCESS.name), signal.SIGSTOP)
        for _ in range(100):
            with send_head("PUT", "kv/k", "Content-Length: 100") as link:
                link.sendall(b"half")
        os.kill(int(PROCESS.name), signal.SIGCONT)
        self.expect(call("GET", "agent/self"), 200)
        self.wait_for_clients(0)
        self.expect(call("GET", "kv/k"), 404)

    def test_a_client_that_has_closed_its_direction_gets_its_response(self):
        for method, status in [("GET", 404), ("PUT", 200), ("GET", 200), ("DELETE", 200)] * 50:
            with send_head(method, "kv/k") as link:
                link.shutdown(socket.SHUT_WR)
                self.expect(receive(link), status)

    def test_key_length(self):
        longest = "/".join(["%C3%BC" * 127 + "x"] * 12)
        self.expect(call("PUT", f"kv/{longest}/", b"v"), 200, b"true")
        self.expect(call("PUT", f"kv/{longest}/x", b"v"), 400, b"3072 bytes")
        self.expect(call("PUT", "kv/" + "x" * 3072), 200, b"true")
        self.expect(call("PUT", "kv/" + "x" * 3073), 400, b"3072 bytes")
        self.expect(call("GET", "kv/" + "x" * 17000), 414)

    def test_stalled_bodies(self):
        session = json.loads(call("PUT", "session/create").data)["ID"]
        self.links = [send_head("PUT", "kv/k", f"Content-Length: {4 * MIB}") for _ in range(300)]
        self.expect(receive(self.links[-1]), 429, b"try again")
        self.expect(call("PUT", f"session/renew/{session}"), 200)
        self.expect(call("PUT", f"session/destroy/{session}"), 200)
        self.close_links()
        self.wait_for_clients(0)
        self.expect(call("PUT", "kv/k", bytes(MIB)), 200)

    def test_listings(self):
        for n in range(17):
            self.expect(call("PUT", f"kv/big/{n:02}", bytes([n]) * 3 * MIB), 200)
        listed = json.loads(self.expect(call("GET", "kv/big/0?recurse"), 200).data)
        self.assertEqual([base64.b64decode(e["Value"])[-1] for e in listed], list(range(10)))
        self.expect(call("GET", "kv/big/?recurse"), 413, b"longer prefix")
        self.expect(call("PUT", "txn", steps("get-tree", ["big/"])), 413, b"4 MiB")
        self.expect(call("PUT", "txn", steps("set", ["k"]) + steps("get", ["big/00"])), 413, b"64 KiB")
        self.expect(call("GET", "kv/k"), 404)
        # Clients that read nothing take the whole budget, but no more.
        for _ in range(12):
            self.links.append(send_head("GET", "kv/big/0?recurse"))
            self.links[-1].recv(1, socket.MSG_PEEK)
        self.assertEqual({receive(link).status for link in self.links}, {200, 429})

    def test_transactions(self):
        self.expect(call("PUT", "txn", steps("set", map(str, range(129)))), 413, b"too many operations")
        self.set_keys([f"tree/{n}" for n in range(9000)])
        self.expect(call("PUT", "txn", steps("delete-tree", ["tree/"])), 413, b"?recurse")
        self.assertEqual(len(json.loads(call("GET", "kv/tree/?keys").data)), 9000)
        self.expect(call("DELETE", "kv/tree/?recurse"), 200, b"true")
        self.expect(call("GET", "kv/tree/?keys"), 404)

    def test_sessions(self):
        for ttl in "9s", "25h":
            self.expect(call("PUT", "session/create", {"TTL": ttl}), 400, b"10s to 24h")
        with ThreadPoolExecutor(16) as pool:
            created = pool.map(lambda _: call("PUT", "session/create", {"TTL": "1h"}), range(4096))
            ids = [json.loads(response.data)["ID"] for response in created]
            self.expect(call("PUT", "session/create"), 429, b"4096 sessions")
            self.assertEqual({s["ID"] for s in json.loads(call("GET", "session/list").data)}, set(ids))
            self.set_keys([f"lock/{n}" for n in range(1024)], "lock", Session=ids[0])
            self.expect(call("PUT", f"kv/more?acquire={ids[0]}"), 429, b"1024 locks")
            self.expect(call("PUT", f"kv/more?acquire={ids[1]}"), 200, b"true")
            list(pool.map(lambda session: self.expect(call("PUT", f"session/destroy/{session}"), 200), ids))
        self.expect(call("GET", "session/list"), 200, b"[]")


unittest.main()
