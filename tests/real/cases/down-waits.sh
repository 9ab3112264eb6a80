#!/usr/bin/env bash
# limit: 120
# `down` stops the nodes only after the mount processes have exited.
. "$TOP/tests/real/lib.sh"
. "$TOP/tests/real/admin.sh"

say "open files delay neither the mount of up nor another one that was detached"
up
second_mount
exec 3>"$M/first" 4>"$WORK/m2/second"
echo one >&3
echo two >&4
umount -l "$WORK/m2"
must_fail unlocked "$WORK/m2.pid"
down
until_ok 2 unlocked "$WORK/m2.pid"
exec 3>&- 4>&-
up --no-mount
expect 0 '^one$' kv get first
expect 0 '^two$' kv get second
expect 0 'mounts: 0' q status -C "$D"      # Both mounts ended their sessions while the nodes ran.

say "a mount process that does not exit is killed only by --force"
bash -c 'trap "" TERM; flock 1; echo $$; exec sleep 100' >"$D/mnt.pid" &
until_ok 10 grep -qx $! "$D/mnt.pid"
expect 1 'nodes keep running' q down --dir "$D" --wait 100ms
must_fail unlocked "$D/mnt.pid"
kv put still running
expect 0 'killing the mount process' q down --dir "$D" --wait 100ms --force
unlocked "$D/n1/lock"

say "arguments that do not apply are refused"
for command in up down status; do expect 2 "unexpected argument 'extra'" q "$command" --dir "$D" extra; done
expect 2 'no-mount' q down --dir "$D" --no-mount
expect 2 'does not apply' q up --dir "$D" --no-mount --writeback
