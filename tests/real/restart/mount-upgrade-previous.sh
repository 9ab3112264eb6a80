#!/usr/bin/env bash
# limit: 600
# release: 0.14.0
# writeback: yes
# A mount of 0.14.0 is upgraded, and later crashes, under a libfuse that has lost its custom I/O in the meantime.
# The mount of an older release is refused.
# shellcheck disable=SC2016 # The server expands its own id.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
QFS=$OLD up --nodes 1
mkdir point
ln -s "$OLD" quorumfs
cc -shared -o preloaded.so -xc /dev/null
LD_PRELOAD=$WORK/preloaded.so QFS=$WORK/quorumfs mount_at --pidfile point.pid "$D" point
bash -c 'set -C; echo $$ >point/old.pid
    (exec 3>point/table; sync point; touch working; until [ -e finished ]; do sleep 0.1; done) & wait' &
old_server=$!
until_ok 10 test -e working
exec 5>point/file
flock 5
echo before >&5

rm preloaded.so
cc -shared -fPIC -o preloaded.so "$TOP/tests/real/install/faulty_libfuse.c"
ln -sf "$QFS" quorumfs
q mount --upgrade point
pid=$(cat point.pid)
[ "/proc/$pid/exe" -ef "$QFS" ] || die "the old program is still running"
grep -q 'preloaded.so$' "/proc/$pid/maps"
echo upgraded >&5
sync point/file
refute flock --nonblock "$M/file" true

kill -9 "$pid"
until_ok 30 grep -vx "$pid" point.pid
echo restarted >&5
exec 5>&-
expect 0 '^before upgraded restarted$' xargs -a "$M/file"

say "a worker that the previous release has recorded inherits the lock of its server"
kill -9 $old_server
exits_with 137 $old_server
expect 1 busy rm "$M/old.pid"
touch finished
until_ok 10 rm "$M/old.pid"

say "an older mount keeps working, and its refusal names the next step"
ledger=$(find "/proc/$(<point.pid)/fd" -lname '/memfd:quorumfs-ledger*' -print -quit)
python3 -c 'import os, struct, sys; os.pwrite(os.open(sys.argv[1], os.O_WRONLY), struct.pack("I", 8), 8)' "$ledger"
expect 1 'before 0.14.0 serves it; unmount it and mount it again' q mount --upgrade point
expect 0 '^before$' cat point/file
umount point
mount_at "$D" point
q mount --upgrade point

say "a pid file is locked after the node's upgrade, also against the mounts and commands of 0.14.0"
serve() {
    sh -c 'set -C; echo $$ >"$0"; exec sleep 600' "point/$1" &
    servers+=($!)
    until_ok 10 test -s "$M/$1"
}
kill_node 1
up --no-mount
until_ok 30 sh -c "'$QFS' status --json -C '$D' | grep '\"format_level\": \"0.15'"
touch point/file
serve pid
expect 1 busy rm "$M/pid"
expect 1 busy "$OLD" kv -C "$D" delete pid
expect 0 ' pid$' "$OLD" locks -C "$D"
kill "${servers[@]}"
until_ok 10 rm "$M/pid"
