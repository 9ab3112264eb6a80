#!/usr/bin/env bash
# limit: 300
# alone: yes
# Large writes on a follower's host go through its node, and directly to the leader while that node is frozen.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
BYTES=$((3 << 20))
start_hosts
head -c $BYTES /dev/urandom >data
mount_on 1

# stages HOST: appends the data to the host's file and to a local copy, and succeeds if it went through the host's node.
stages() {
    local before
    before=$(counter "$1" write_local_bytes)
    for file in "m$1/file$1" "copy$1"; do
        dd if=data of="$file" bs=1M oflag=append conv=notrunc,fsync status=none || touch write-failed
    done
    (($(counter "$1" write_local_bytes) - before >= BYTES))
}
# stays_away HOST: the data is staged, and the host does not receive it again from the others.
stays_away() {
    local before
    until_ok 60 stages "$1" # The mount first has to find the node on its host.
    agree
    before=$(received "$1")
    stages "$1" || die "the data did not go through node $1"
    agree
    (($(received "$1") - before < BYTES / 10)) || die "host $1 received $(($(received "$1") - before)) bytes"
}

say "in both modes, the data does not return to the writer's host"
mount_on 2
MOUNT_OPTIONS=writeback mount_on 3
for host in 2 3; do stays_away $host; done

say "a frozen node is bypassed"
fallbacks=$(counter 2 write_fallbacks)
kill -STOP "$(pid_of 2)"
if stages 2; then die "a frozen node has staged data"; fi
(($(counter 2 write_fallbacks) > fallbacks)) || die "the mount did not try its own node"
kill -CONT "$(pid_of 2)"
until_ok 60 stages 2

[ ! -e write-failed ] || die "a write failed"
for host in 2 3; do cmp "copy$host" "m1/file$host"; done
agree
