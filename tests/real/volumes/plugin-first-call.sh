#!/usr/bin/env bash
# The plugin answers a call that arrives while it makes its own first connection over TLS, as with socket activation.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
q init --dir "$D" --address 127.0.0.1:7100 --mount "$M" >/dev/null
cd "$WORK"
QUORUMFS_CLUSTER=$D python3 - "$QFS" "$M/volumes" <<'PY'
import socket, subprocess, sys, time

for step in range(40):
    with subprocess.Popen([sys.argv[1], "volume-plugin", sys.argv[2], "--socket", "socket", "--state", "state"]) as plugin, \
            socket.socket(socket.AF_UNIX) as engine:
        while engine.connect_ex("socket"):
            assert plugin.poll() is None
            time.sleep(0.0005)
        time.sleep(step * 0.0005)
        engine.sendall(b"POST /VolumeDriver.List HTTP/1.0\r\nContent-Length: 0\r\n\r\n")
        reply = engine.makefile("rb").read()
        plugin.terminate()
    assert reply.endswith(b'{"Volumes":[]}'), (step, reply)
PY
