#!/usr/bin/env bash
# Writes WORK/ledger, a fixture for tests/unit/mount/test_mount_ledger.c, which describes the state of the mount.
# usage: QFS=PROGRAM_OF_THE_RELEASE WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-ledger.sh
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
# shellcheck source=tests/real/lib/interrupt.sh
. "$TOP/tests/real/lib/interrupt.sh"
up --nodes 1
mkdir "$M/dir" point
ln -s "$QFS" quorumfs
./quorumfs mount -o writeback --pidfile point.pid --log point.log "$D" point
interrupt_write point dir/damaged 5
echo theirs >"$M/dir/damaged"
kill -CONT "$(<point.pid)"
until_ok 30 grep 'saved /lost+found' point.log

# shellcheck disable=SC2016 # The server expands its own id.
sh -c 'set -C; echo $$ >point/pid; exec sleep 600' &
server=$!
until_ok 10 test -s "$M/pid"
install /bin/sleep point/sleep
point/sleep 600 &
program=$!
until_ok 10 test "/proc/$program/exe" -ef point/sleep
exec 5>point/locked 6>point/unlinked 7<point/dir
printf 12345 >&5
rm point/unlinked
flock 5
flock point/locked true 5>&- 6>&- 7<&- &
until_ok 10 grep -Eq 'fuse|request_wait' "/proc/$!/wchan"
sleep 1

# The mount runs this program twice: first as a test, and then as its successor.
cat >successor <<END
#!/bin/bash
for fd in /proc/\$\$/fd/*; do
    if [[ \$(readlink "\$fd") = /memfd:* ]] && grep -qa ^QFSMOUNT "\$fd"; then cat "\$fd" >"$WORK/ledger"; fi
done
exec "$QFS" "\$@"
END
chmod +x successor
ln -sf successor quorumfs
q mount --upgrade point
exec 5>&- 6>&- 7<&-
kill "$server" "$program"
wait
