#!/usr/bin/env bash
# limit: 300
# alone: yes
# show: yes
# The leadership follows a lone writer unless it is pinned, another mount never waits for a leader meanwhile, and writers
# that take turns do not move it again.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
start_hosts
mount_on 1
mount_on 2
MOUNT_OPTIONS=strict mount_on 3 --trace

# write HOST SECONDS: appends to the host's file one byte at a time, and to a local copy of it.
write() {
    python3 - "$@" <<'PY'
import sys, time
end = time.monotonic() + float(sys.argv[2])
with open(f"m{sys.argv[1]}/file{sys.argv[1]}", "ab", 0) as file, open(f"copy{sys.argv[1]}", "ab") as copy:
    while time.monotonic() < end:
        file.write(b"x")
        copy.write(b"x")
PY
}
# Asks the leader from host 3 until the file `stop` exists, and prints the start and the end of each call.
probe() {
    python3 - <<'PY'
import os, time
while not os.path.exists("stop"):
    start = time.time()
    os.stat("m3/file2")
    print(start, time.time())
    time.sleep(0.002)
PY
}
has_moved() { write 2 3 && [ "$(leader)" = 2 ]; }
uses_tcp() { on "$1" ss -tnp state established | grep -q "pid=$(cat "m$1.pid"),"; }

say "a transfer pins the leadership"
term=$(field 1 term)
[ "$(field 1 pinned)" = 1 ] || die "node 1 is not pinned"
write 2 5
[ "$(field 1 term)" = "$term" ] || die "the pinned leadership has moved"
uses_tcp 2 || die "the writer reaches a remote leader without TCP"

say "without the pin, it follows the writer"
probe >calls &
prober=$!
until_ok 30 test -s calls
seen=$(wc -l <"$D/log/m3")
expect 2 "does not go with" q transfer --unpin 2 -C "$C"
q transfer --unpin -C "$C"
until_ok 120 has_moved
touch stop
wait $prober
[ "$(field 2 term)" = $((term + 1)) ] || die "the move took more than one election"
if uses_tcp 2; then die "the writer still uses TCP"; fi
tail -n "+$((seen + 1))" "$D/log/m3" >since
grep -q "connected to node 2" since || die "the other mount has not followed"
if grep "reports that node [^2]" since; then die "the other mount had to wait for a leader"; fi
moved=$(date +%s.%N -d "$(awk '/makes nearly all changes/ { print $1 }' "$D/log/n1")")
awk -v t="$moved" '$2 > t && $1 < t + 0.05 && $2 - $1 > most { most = $2 - $1 }
    END { printf "the longest call of the other mount during the move took %.1f ms\n", 1000 * most }' calls

say "writers that take turns leave it there"
for host in 1 3 2; do write $host 5; done
[ "$(field 2 term)" = $((term + 1)) ] || die "the leadership has moved again"

say "a transfer to another member pins that one"
q transfer 3 -C "$C"
[ "$(field 3 pinned)" = 1 ] || die "node 3 is not pinned"
for host in 1 2 3; do cmp "copy$host" "m1/file$host"; done
agree
