#!/usr/bin/env bash
# needs: nothing
# limit: 900
# show: yes
# tier: gate
# The lab's MapReduce titles with a master and two workers that do not fail.
# shellcheck source=tests/real/lib/lab-mapreduce.sh
. "$TOP/tests/real/lib/lab-mapreduce.sh"

two_workers TestBasic -1
ok TestBasic
two_workers TestParallelBasic -1 20 10 # These are the sizes in the editions that use this title.
ok TestParallelBasic

export GAUGE=$WORK/t/gauge
two_workers TestParallelCheck -1
read -r running most <gauge
((running == 0 && most >= 2)) || die "TestParallelCheck: $most tasks at once at most, $running still running"
ok TestParallelCheck

say "a worker that is given two tasks at once ends the run"
start
inputs 4
master
worker 0 -1 # Its first task waits for another to begin.
overloaded=$!
until_ok 120 grep -q '^1 1' gauge
mkdir other
cp 824-* other/
(cd other && exec "$QFS" mr lab master "unix:$WORK/t/m2.sock" --app "$WORK/app.so" --job test "${FILES[@]}") >m2.log 2>&1 &
second=$!
until_ok 120 test -S m2.sock
python3 - "$WORK/t/m2.sock" "unix:$WORK/t/w0.sock" <<'P'
import socket, struct, sys
def crc32c(data):
    c = 0xffffffff
    for b in data:
        c ^= b
        for _ in range(8): c = c >> 1 ^ (0x82f63b78 if c & 1 else 0)
    return c ^ 0xffffffff
addr = sys.argv[2].encode()
payload = struct.pack("<H", len(addr)) + addr
head = b"QFS1" + struct.pack("<BBHII", 160, 0, 0, len(payload), crc32c(payload))
s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1])
s.sendall(head + struct.pack("<I", crc32c(head)) + payload)
assert s.recv(100)[4] == 161
P
exits_with 1 $second
grep -q 'second task' m2.log || die "the second master does not name the cause"
flock gauge sh -c 'echo 1 2 >gauge' # The first task stops waiting.
exits_with 1 $overloaded
worker 5 -1
wait $master || die "the first master's job failed"
check_output "two tasks"
all_passed 3
