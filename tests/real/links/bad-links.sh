#!/usr/bin/env bash
# limit: 500
# Mounts keep working while the leader's link is partly cut, slow, or drops large packets. `status`, the status page and the
# metrics name the link.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
. "$TOP/tests/real/lib/page.sh"
ELECTION=1s # This case tests elections.
start_hosts
add_host 4
head -c 2000000 /dev/urandom >data
mount_on 2

write() { within 90 dd if=data "of=$1" bs=1M conv=fsync status=none; }
leads() { [ "$(leader)" = "$1" ]; }
reports() { grep -q "$1" <<<"$(q status --check -C "$C")"; }
rate() { on "$1" tc qdisc replace dev eth0 root tbf rate "$2" burst 64kb latency 20ms; }

say "a machine without a node reaches the leader through a follower, and keeps its own rights"
issue writer read-write
issue reader read-only
sever add 1 4
QUORUMFS_IDENTITY=$WORK/writer.pem mount_on 4 -o wait=60s
write m4/forwarded
grep -q "forwarding its connection" "$D"/log/n[23]
umount m4
QUORUMFS_IDENTITY=$WORK/reader.pem mount_on 4 -o wait=60s
cmp data m4/forwarded
expect 1 "Read-only" touch m4/refused
umount m4

say "the member that reaches both others leads"
sever add 1 3
until_ok 90 leads 2
until_ok 30 reports "the link between node 1 [^ ]* *and node 3 [^ ]* *is down"
write m2/cut
sever del 1 3
healthy

say "a leader with a slow link hands over"
until_ok 60 q transfer -C "$C" 2
rate 2 5mbit
(until [ -e stop ]; do write m2/slow; done) &
load=$!
until_ok 120 reports "the link of node 2 [^ ]* *is much slower"
follows() { ! leads "$1"; }
until_ok 60 follows 2
touch stop
until_ok 60 has_metric 10.77.0.2:7180 'link_impaired.node="2". 1'
until_ok 60 has_metric 10.77.0.2:7180 'link_slow.node="2",peer="1". 1'
until_ok 60 has_metric 10.77.0.1:7180 'link_slow.node="1",peer="3". 0'
page_shows 10.77.0.1:7180 '#health' '^degraded$' '#problems' 'the link of node 2 [^ ]* *is much slower' '#members .faulty' '^2\s'
rate 2 100mbit
wait $load
healthy

say "a leader whose link drops large packets is replaced"
until_ok 60 q transfer -C "$C" 1
for host in 1 2 3; do on $host ip link set eth0 gso_max_segs 1; done
ip link set port1 mtu 1400
write m2/hole
follows 1
ip link set port1 mtu 1500
healthy
for name in forwarded cut slow hole; do q kv get -C "$C" $name | cmp - data; done
