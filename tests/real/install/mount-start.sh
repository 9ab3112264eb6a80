#!/usr/bin/env bash
# needs: fuse
# limit: 300
# tier: gate
# A mount starts, survives a crash and upgrades without libfuse's custom I/O. One that cannot start says why, and leaves
# nothing on the mount point.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
cc -shared -fPIC -o faulty.so "$TOP/tests/real/install/faulty_libfuse.c"
ulimit -c 0
up --nodes 1 --no-mount
kv put file text
mkdir point
faulty_mount() { FAULT=$1 LD_PRELOAD=$WORK/faulty.so q mount --pidfile point.pid "${@:2}" "$D" point; }
is_mounted() { grep -qF " $WORK/point " /proc/self/mounts; }

say "failures after the kernel has mounted"
expect 1 "cannot start a session with libfuse 3" faulty_mount silent
refute is_mounted
expect 1 "ended during start-up: Aborted" faulty_mount crash
refute is_mounted
for option in -orw -f; do
    expect 1 "cannot create an event descriptor: Too many open files; raise .ulimit -n" faulty_mount eventfd $option
    refute is_mounted
done

say "every shortage of descriptors is explained"
for ((limit = 5; ; limit++)); do
    if said=$(prlimit --nofile=$limit "$QFS" mount -o nowait "$D" point 2>&1); then break; fi
    echo "$limit: $said"
    [[ $limit -lt 64 && $said == quorumfs:* ]] || die "no explanation with $limit descriptors"
    refute is_mounted
done
[ $limit -gt 10 ] || die "the limit had no effect"
fusermount3 -uz point

say "an open file survives a crash and an upgrade"
faulty_mount none
exec 5<point/file
old=$(cat point.pid)
kill -9 "$old"
until_ok 30 grep -vx "$old" point.pid
q mount --upgrade point
expect 0 '^text$' cat <&5
exec 5<&-
expect 0 '"restarts": 1' q stats --json point
fusermount3 -u point
down
