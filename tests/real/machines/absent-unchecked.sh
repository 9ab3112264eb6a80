#!/usr/bin/env bash
# A thread that has received the root's last known permissions may be on its way to a name in the root. Until it must have
# arrived, the kernel may cache no such name, because the mount would then miss the lookup that it has to check.
# shellcheck source=tests/real/lib/absent.sh
. "$TOP/tests/real/lib/absent.sh"
C=$D
lent_names() { q stats --json point | grep -Eo '"lent_names": [0-9]+'; }
# is_lent NAME
is_lent() {
    local before
    before=$(lent_names)
    for _ in $(seq 20); do test -d "point/$1" || die "$1 is missing"; done
    [ "$(lent_names)" != "$before" ]
}

up --nodes 1
mkdir -p point "$M/directory/below"
umount "$M"
kill_node 1
q mount -o nowait,quickstat --pidfile "$WORK/point.pid" "$D" point

# While its child opens the pipe, the thread sleeps uninterruptibly, as it would for the root's lock.
mkfifo pipe
"$VIEW_PYTHON" -c 'import os
os.stat("point")
os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, "pipe", os.O_RDONLY, 0)])' &
teardown() { : <>"$WORK/pipe"; }
until_ok 10 pgrep --parent $!
up --nodes 1 --no-mount
until_ok 20 is_lent directory/below
for _ in $(seq 6); do
    sleep 1
    refute is_lent directory
done

: >pipe
until_ok 20 is_lent directory
