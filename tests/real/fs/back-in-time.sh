#!/usr/bin/env bash
# limit: 240
# A mount whose cluster has gone back in time fails its descriptors, and never reaches another file through them.
. "$TOP/tests/real/lib/lib.sh"
require_fuse
cd "$WORK"
C=$(addr 1)
start() { node 1 --cluster "1=$C" --new; }
mount_it() { mount_at --pidfile "$WORK/m.pid" --log "$WORK/m.log" "$C" m; }
# Another process holds the descriptor, because each fork of this shell would flush it.
hold_open() {
    rm -f lines results
    mkfifo lines results
    python3 -uc 'import os, sys
fd = os.open("m/app.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
for line in sys.stdin:
    try:
        os.write(fd, line.encode())
        os.fsync(fd)
        print("written")
    except OSError as error:
        print(error.strerror)' <lines >results &
    exec 7>lines 8<results
}
append() { echo "$1" >&7 && read -r result <&8 && [ "$result" = written ]; }
# The mount does not know this address.
grow_unseen() {
    "$QFS" node --id 1 --data "$D/n1" --listen "$(addr 2)" --cluster "1=$(addr 2)" 2>>"$D/log/n1" &
    for i in {1..20}; do q kv -C "$(addr 2)" put --timeout 60s "$process/$i" precious; done
    end 1
}
mkdir m
start
mount_it

for process in continues crashes; do
    say "a restart of the cluster does not disturb the mount"
    mkdir "m/$process"
    sync m
    end 1
    cp -a "$D/n1" saved
    start
    hold_open
    append first
    inode=$(stat -c %i m/app.log)

    say "the cluster goes back and grows past its old position, and the mount process $process"
    end 1
    : >m.log
    if [ $process = crashes ]; then kill -KILL "$(cat m.pid)"; fi
    rm -r "$D/n1"
    mv saved "$D/n1"
    grow_unseen
    start
    refute append second
    expect 2 'not connected|connection abort' ls m
    until_ok 30 grep -q 'gone back in time.*mount it again' m.log

    say "a new mount works, and the old descriptor still fails"
    mount_it
    refute append third
    writeback || [ "$(stat -c %i "m/$process/1")" = "$inode" ] || die "the inode number was not reused"
    for i in {1..20}; do [ "$(cat "m/$process/$i")" = precious ] || die "file $i was changed"; done
done
