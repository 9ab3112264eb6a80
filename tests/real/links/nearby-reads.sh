#!/usr/bin/env bash
# limit: 400
# Mounts and backups read from the nearest node, and reads stay linearizable while followers are frozen and cut off.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
BYTES=6000000
start_hosts
add_host 4
head -c $BYTES /dev/urandom >data
head -c 100000 data >sample
mount_on 1
mkdir m1/files m1/verify
cp data m1/files/data
sync m1/files/data
agree

# reads HOST SOURCE [OPTION...]: a new mount gets the whole file from that source. Sets `crossed` and `leader_sent`.
reads() {
    local host=$1 source=$2
    mount_on "$host" "${@:3}"
    until_ok 30 uses "$host" "$source"
    crossed=$(received "$host") leader_sent=$(sent 1) before=$(counter "$host" "read_${source}_bytes")
    cmp data "m$host/files/data"
    crossed=$(($(received "$host") - crossed)) leader_sent=$(($(sent 1) - leader_sent))
    say "host $host ${*:3}: received $crossed bytes, and the leader sent $leader_sent"
    (($(counter "$host" "read_${source}_bytes") - before >= BYTES)) || die "$(q stats --once "m$host")"
    umount "m$host"
}
# uses HOST SOURCE: reads a new file, and succeeds if that source has supplied it.
uses() {
    local name=new-$RANDOM$RANDOM before
    q kv put "$name" @sample -C "$C"
    before=$(counter "$1" "read_$2_bytes")
    q kv put "$name.next" x -C "$C" # Followers learn of a commit with the next entry.
    cmp sample "m$1/$name" || touch wrong-data
    (($(counter "$1" "read_$2_bytes") > before))
}

say "a mount reads from the node on its host, with and without leases"
for options in rw writeback cache=0; do
    MOUNT_OPTIONS=$options reads 2 local
    ((crossed < BYTES / 20)) || die "the data crossed the network"
done
reads 2 leader -o readfrom=leader
((crossed > BYTES)) || die "readfrom=leader had no effect"
expect 2 "nearest" q mount -o readfrom=anywhere "$C" m2

say "a host without a node uses a follower"
reads 4 follower
((leader_sent < BYTES / 10)) || die "the leader sent the data"

say "so does a backup"
for host in 2 4; do
    leader_sent=$(sent 1)
    on $host "$QFS" backup -C "$C" "backup$host.tar"
    tar -xOf "backup$host.tar" --wildcards '*files/data' | cmp - data
    (($(sent 1) - leader_sent < BYTES / 2)) || die "the leader sent the backup to host $host"
done

say "verify on three hosts while followers are frozen and cut off"
mount_on 2
mount_on 3
expect 0 "^read from +this machine" q stats --once m2
(until [ -e stop ]; do q verify --atomic-reads --processes 1 --time 3s --only overwrite,append,rename m{1,2,3}/verify; done) &
verify=$!
# The reads of verify are small, so the leader answers most of them. These are large enough to go to the nearest node.
(
    round=0
    until [ -e stop ]; do
        printf '%0100000d' $((++round)) >expected
        dd if=expected of=m1/register bs=100000 conv=notrunc status=none
        for host in 2 3; do cmp expected m$host/register; done
        sleep 0.05
    done
) &
register=$!

falls_back() { (($(counter "$1" read_fallbacks) > $2)) && ! uses "$1" local; }
for host in 2 3; do
    until_ok 60 uses $host local
    fallbacks=$(counter $host read_fallbacks)
    kill -STOP "$(pid_of $host)"
    until_ok 60 falls_back $host "$fallbacks"
    kill -CONT "$(pid_of $host)"
    until_ok 60 uses $host local

    fallbacks=$(counter $host read_fallbacks)
    cut_node add $host
    until_ok 60 falls_back $host "$fallbacks"
    cut_node del $host
    until_ok 60 uses $host local
done
touch stop
[ ! -e wrong-data ] || die "a new file had wrong contents"
wait $verify || die "verify failed"
wait $register || die "a large read returned old data"
agree
