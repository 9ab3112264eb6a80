#!/usr/bin/env bash
# limit: 400
# Status says "writes fail" only while they do. After a restart of all machines, deleting files ends a shortage of memory or of
# disk space within seconds, although the sessions of the former mounts have not expired.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
tuning=(--election "$ELECTION" --segment 4M --checkpoint 8M --trail 0)
memory=$((160 << 20))

start() {
    local n options=()
    for n in 1 2 3; do
        options=()
        [ $n != 3 ] || options=(--witness)
        prlimit --data=$memory: --stack=$((1 << 20)): "$QFS" node --id $n --data "$D/n$n" --listen "$(addr $n)" \
            --cluster "$C" "${tuning[@]}" "${options[@]}" "$@" 2>>"$D/log/n$n" &
    done
    until_ok 90 q kv -C "$C" list
    mount_cluster "$M"
}
says() { { q status -C "$C" || true; } | grep -q "$1"; }
can_write() { dd if=/dev/zero of="$M/probe" bs=1M count=1 conv=fsync status=none 2>/dev/null; }
# The mount and its guard end without closing their session, as in a power failure.
reboot() {
    local pid guard
    pid=$(cat "$WORK/${M##*/}.pid")
    guard=$(ps -o ppid= -p "$pid")
    [ "$(readlink "/proc/${guard// /}/exe")" = "$(readlink "/proc/$pid/exe")" ] || guard=
    for n in 1 2 3; do end $n; done
    # shellcheck disable=SC2086
    kill -KILL $guard "$pid"
    umount -l "$M"
    rm -f "$WORK/${M##*/}.pid"
    start
    until_ok 20 has_former_session
}
# A node that has just started may not have applied the new mount's session yet.
has_former_session() { [ "$(field 1 mounts)" -ge 2 ]; }
# The sessions would expire after a minute, so this deadline does not grow with the load.
resumes_after_deletion() {
    until_ok 30 says "writes fail"
    refute can_write
    rm -r "$M/fill"
    local end=$((SECONDS + 25))
    until can_write && ! says "writes fail"; do
        ((SECONDS < end)) || die "writes have not resumed: $(q status -C "$C")"
        sleep 0.5
    done
    rm "$M/probe"
}

mkdir -p "$D/log"
for n in 1 2 3; do disk $n 250M; done
start --new
healthy

say "the memory is full"
mkdir "$M/fill"
python3 -c 'import errno, os, sys, tempfile
try:
    while True:
        file = tempfile.mkstemp(dir=sys.argv[1])[0]
        for i in range(16):
            os.setxattr(file, f"user.{i}", bytes(60000))
        os.close(file)
except OSError as error:
    assert error.errno == errno.ENOSPC, error' "$M/fill"
# A restart shrinks the map slightly.
memory=$((156 << 20))
reboot
resumes_after_deletion

say "df reaches zero before writes fail, and status waits for that"
mkdir "$M/fill"
add() { dd if=/dev/zero of="$(mktemp -p "$M/fill")" bs=1M count="$1" conv=fsync status=none; }
available() { df -B1M --output=avail "$M" | tail -1; }
until (($(available) == 0)); do add $(($(available) > 40 ? 20 : 1)); done
refute says "writes fail"
add 1
while add 1 2>/dev/null; do sleep 0.1; done
reboot
while add 1 2>/dev/null; do sleep 0.1; done
resumes_after_deletion
