#!/usr/bin/env bash
# limit: 240
# A write-back mount has an uplink of 700 kbit/s. Another mount lists the directory without waiting for a large write,
# no exclusive lease is revoked, and every byte arrives.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
unshare --net sleep 240 &
home=$!
until_ok 10 sh -c "[ \"\$(readlink /proc/$home/ns/net)\" != '$(readlink /proc/$$/ns/net)' ]"
at_home() { nsenter --net --target "$home" "$@"; }
ip link add wan type veth peer name wan netns "$home" || skip "this kernel has no veth devices"
ip addr add 192.0.2.1/24 dev wan
ip link set wan up
at_home sh -c 'ip addr add 192.0.2.2/24 dev wan && ip link set wan up'
at_home tc qdisc add dev wan root tbf rate 700kbit burst 16k latency 200ms || skip "this kernel cannot slow a link down"

addr() { echo "192.0.2.1:710$1"; }
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
for n in 1 2 3; do node $n --cluster "$C" --new; done
mkdir near far
q mount --pidfile near.pid --log "$D/log/near" "$C" near
at_home "$QFS" mount -o writeback --pidfile far.pid --log "$D/log/far" "$C" far
sent() { at_home tc -s qdisc show dev wan | awk '/Sent/ { print $2 }'; }
has_sent() { (($(sent) > $1)); }

for block in 1M 4K; do
    say "writes of $block"
    head -c 1M /dev/urandom >report
    mkdir "far/$block"
    before=$(sent)
    dd if=report of="far/$block/report" bs=$block conv=fsync status=none &
    copy=$!
    until_ok 30 has_sent $((before + 100000))
    ls -l "near/$block" >/dev/null
    refute has_sent $((before + 900000))
    wait $copy
    cmp report "near/$block/report"
done
refute grep 'revoking all' "$D"/log/n[123]
