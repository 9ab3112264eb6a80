#!/usr/bin/env bash
# limit: 300
# A command of `quorumfs lock` keeps its lock while its writes fill an uplink of 700 kbit/s, also with a confined
# identity. It still ends before its successor starts when that link is cut.
# shellcheck source=tests/real/lib/hosts.sh disable=SC2016
. "$TOP/tests/real/lib/hosts.sh"
start_hosts
q volume create -C "$C" volume
issue confined read-write --volume /volume
for host in 4 5 6; do
    add_host $host
    on $host tc qdisc replace dev eth0 root tbf rate 700kbit burst 16k latency 200ms
done
mount_on 2
QUORUMFS_IDENTITY=$WORK/confined.pem mount_on 4
MOUNT_OPTIONS=writeback mount_on 5
mount_on 6
head -c "$(sized 2M 8M)" /dev/urandom >data

q lock m4/lock -- dd if=data of=m4/copy bs=1M conv=fsync &
confined=$!
q lock m5/lock -- dd if=data of=m5/copy bs=1M conv=fsync &
write_back=$!
q lock m6/cut -- sh -c 'trap "" TERM; echo $$ >group; cp data m6/unfinished & while :; do sleep 0.1; done' &
cut=$!

has_sent() { (($(sent 6) > $1)); }
until_ok 60 has_sent 900000
kill -0 "$(cat group)" || die "the command was stopped although its link works"
ip link set port6 down
flock m2/cut sh -c '! kill -0 "$(cat group)"' || die "the command ran beside its successor"
ip link set port6 up
exits_with 3 $cut

exits_with 0 $confined
exits_with 0 $write_back
cmp data m2/volume/copy
cmp data m2/copy
