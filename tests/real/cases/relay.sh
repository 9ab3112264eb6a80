#!/usr/bin/env bash
# limit: 240
# Three hosts with TLS and links of 100 Mbit/s: large values cross each link once, and writes continue while the relaying
# follower is frozen or dead.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
VALUE_BYTES=1000000 VALUES=8
addr() { echo "10.77.0.$1:7100"; }
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
on() { nsenter "--net=/run/netns/host$1" "${@:2}"; }
start() {
    nsenter "--net=/run/netns/host$1" "$QFS" node --id "$1" --data "$D/n$1" --listen "$(addr "$1")" --cluster "$C" \
        --identity "$WORK/node.pem" --election 1s --new 2>>"$D/log/n$1" &
}
sent() { ip -json -statistics link show "port$1" | python3 -c 'import json, sys; print(json.load(sys.stdin)[0]["stats64"]["rx"]["bytes"])'; }
put() { on 2 "$QFS" kv put "$1" @value -C "$C" --timeout 60s; }

# Host 2 writes, so the chain is 1, 3, 2. No host may send the data twice, and host 3 must have forwarded it.
crosses_each_link_once() {
    local before=() host percent
    for host in 1 2 3; do before[host]=$(sent $host); done
    for i in $(seq $VALUES); do put "$1$i"; done
    for host in 1 2 3; do
        percent=$((($(sent $host) - before[host]) * 100 / (VALUES * VALUE_BYTES)))
        say "host $host sent $percent% of the data"
        ((percent >= 60 && percent <= 150)) || return 1
    done
}
# An overloaded machine can stall a follower for long enough to take it out of the chain.
relays() { crosses_each_link_once "$1" || crosses_each_link_once "$1" || crosses_each_link_once "$1" || die "no relaying"; }
exclusions() { grep -c "slow to reach member 3" "$D/log/n1" || true; }

ip link add switch up type bridge || skip "this kernel has no bridges"
ip address add 10.77.0.254/24 dev switch
for host in 1 2 3; do
    ip netns add "host$host"
    ip link add "port$host" type veth peer eth0 netns "host$host"
    ip link set "port$host" master switch up
    on $host sh -ec "ip address add 10.77.0.$host/24 dev eth0; ip link set eth0 up; ip link set lo up"
    on $host tc qdisc add dev eth0 root tbf rate 100mbit burst 64kb latency 20ms || skip "this kernel cannot limit a link"
done
q cert init --ca "$WORK/ca" >/dev/null
issue node node
issue admin admin
export QUORUMFS_IDENTITY=$WORK/admin.pem
head -c $VALUE_BYTES /dev/urandom >value
for host in 1 2 3; do start $host; done
until_ok 60 q transfer -C "$C" 1
agree
relays first

say "freeze the relay"
excluded=$(exclusions)
for _ in 1 2 3; do
    kill -STOP "$(pid_of 3)"
    put frozen
    kill -CONT "$(pid_of 3)"
    agree
    [ "$(exclusions)" = "$excluded" ] || break
done
[ "$(exclusions)" -gt "$excluded" ] || die "the frozen follower was not in the chain"

say "kill the relay"
put killed &
end 3
wait $!
start 3
agree
relays again

say "each follower has the data"
for host in 2 3; do
    until_ok 30 q transfer -C "$C" $host
    for key in first1 "first$VALUES" frozen killed "again$VALUES"; do q kv get "$key" -C "$C" | cmp - value; done
    [ "$(field $host repairs)" = 0 ] || die "node $host had to fetch data"
done
for host in 1 2 3; do end $host; done
