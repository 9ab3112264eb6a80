#!/usr/bin/env bash
# limit: 300
# alone: yes
# A busy machine does not draw the leadership. During a transfer, no mount waits for a leader, and no change is lost.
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
uses_tcp() { on "$1" ss -tnp state established | grep -q "pid=$(cat "m$1.pid"),"; }

say "the leader stays although another machine makes all changes"
term=$(field 1 term)
write 2 6
[ "$(field 1 term)" = "$term" ] || die "the leadership has moved"
uses_tcp 2 || die "the writer reaches a remote leader without TCP"
expect 2 "unpin" q transfer --unpin -C "$C"

say "a transfer under two writers"
seen=$(wc -l <"$D/log/m3")
write 2 4 &
writers=($!)
write 3 4 &
writers+=($!)
until_ok 30 test -s copy3
expect 0 "leads" q transfer 2 -C "$C"
for writer in "${writers[@]}"; do wait "$writer"; done
write 3 0.2
write 1 0.2
[ "$(field 2 term)" = $((term + 1)) ] || die "the transfer took more than one election"
if uses_tcp 2; then die "the writer still uses TCP"; fi
tail -n "+$((seen + 1))" "$D/log/m3" >since
grep -q "connected to node 2" since || die "the other mount has not followed"
if grep "reports that node [^2]" since; then die "the other mount had to wait for a leader"; fi
for host in 1 2 3; do cmp "copy$host" "m1/file$host"; done
agree
