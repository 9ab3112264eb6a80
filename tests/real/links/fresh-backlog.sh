#!/usr/bin/env bash
# `ok-to-stop` sees a backlog that is only a moment old.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
for n in 1 2 3; do node $n --cluster "$C" --new; done
q kv -C "$C" --timeout 60s put small value
until_ok 30 q transfer -C "$C" 1
q member ok-to-stop -C "$C" 1 --wait 60s

ip link set lo mtu 1500
tc qdisc add dev lo root handle 1: htb || skip "this kernel cannot slow a link down"
tc class add dev lo parent 1: classid 1:3 htb rate 1mbit
# Only the large packets to node 2 are slow.
tc filter add dev lo parent 1: protocol ip u32 match ip dport 7102 0xffff match u16 0x400 0x400 at 2 flowid 1:3
head -c 4000000 /dev/urandom >value
q kv -C "$(addr 1)" --timeout 60s put large @value
expect 1 "not ok to stop" q member ok-to-stop -C "$C" 1

tc qdisc del dev lo root
q member ok-to-stop -C "$C" 1 --wait 60s
end 1
q kv -C "$C" --timeout 60s get large | cmp - value
