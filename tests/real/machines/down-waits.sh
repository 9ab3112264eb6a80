#!/usr/bin/env bash
# limit: 120
# `down` stops the nodes only after the mount processes have exited.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"

say "open files delay neither the mount of up nor another one that was detached"
up
is_listed() { q status -C "$D" | grep -x 'mounts: 1' >/dev/null; }
until_ok 10 is_listed # An idle mount counts once its session is open, without waiting for a keep-alive.
second_mount
exec 3>"$M/first" 4>"$WORK/m2/second"
echo one >&3
echo two >&4
umount -l "$WORK/m2"
refute unlocked "$WORK/m2.pid"
down
until_ok 30 unlocked "$WORK/m2.pid"
exec 3>&- 4>&-
up --no-mount
expect 0 '^one$' kv get first
expect 0 '^two$' kv get second
expect 0 'mounts: 0' q status -C "$D"      # Both mounts ended their sessions while the nodes ran.

# stuck_mount OPTIONS stands in for a mount process that ignores SIGTERM.
stuck_mount() {
    bash -c 'trap "" TERM; flock 1; echo $$; exec python3 -c "import time; time.sleep(100)" -o "$0"' "$1" >"$D/mnt.pid" &
    until_ok 10 grep -qx $! "$D/mnt.pid"
}

say "a default mount that does not exit is killed, as in 0.1.0"
stuck_mount rw,log=/writeback
expect 0 '^stopped 3 nodes' q down --dir "$D" --wait 100ms
unlocked "$D/mnt.pid"
up --no-mount

say "a write-back mount that does not exit is killed only by --force"
stuck_mount soft,writeback
expect 1 'nodes keep running' q down --dir "$D" --wait 100ms
refute unlocked "$D/mnt.pid"
kv put still running
expect 0 'killing the mount process' q down --dir "$D" --wait 100ms --force
unlocked "$D/n1/lock"

# write_unsent FILE kills the nodes between two writes.
write_unsent() {
    python3 - "$1" "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)" <<'PYTHON'
import os, signal, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(fd, b"sent ")
for pid in sys.argv[2:]:
    os.kill(int(pid), signal.SIGKILL)
os.write(fd, b"unsent")
PYTHON
}

say "a write-back mount keeps its unsent changes until the nodes return"
up
expect 1 'without --writeback' q up --dir "$D" --writeback
umount "$M"
q up --dir "$D" --writeback
q up --dir "$D" --writeback
write_unsent "$M/late"
expect 1 'may hold unsaved changes' q down --dir "$D" --wait 100ms
up
expect 0 '^sent unsent$' cat "$M/late"

say "a write-back mount that up did not start commits its changes and stays mounted"
umount "$M"
for cluster in "$D" "$(addr 1),$(addr 2),$(addr 3)"; do
    q mount -o writeback --pidfile "$WORK/m2.pid" "$cluster" "$WORK/m2"
    write_unsent "$(mktemp "$WORK/m2/XXXXXX" | tee name)"
    expect 1 'may hold unsaved changes' q down --dir "$D" --wait 100ms
    expect 0 'has not confirmed' q down --dir "$D" --wait 100ms --force
    up --no-mount
    down
    expect 0 '"uncommitted_bytes": 0,' q stats "$WORK/m2" --json
    up --no-mount
    expect 0 '^sent unsent$' kv get "$(basename "$(cat name)")"
    umount "$WORK/m2"
    until_ok 10 unlocked "$WORK/m2.pid"
done

say "a loss that no fsync has reported is reported once"
q up --dir "$D" --writeback
touch "$M/lost"
write_unsent "$M/lost"
kill -STOP "$(cat "$D/mnt.pid")"
up --no-mount
kv put lost replaced
expect 1 'lost changes' down
unlocked "$D/n1/lock"
down

say "arguments that do not apply are refused"
for command in up down status; do expect 2 "unexpected argument 'extra'" q "$command" --dir "$D" extra; done
expect 2 'no-mount' q down --dir "$D" --no-mount
expect 2 'does not apply' q up --dir "$D" --no-mount --writeback
