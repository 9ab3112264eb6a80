#!/usr/bin/env bash
# A value that takes more than 5 s to cross the link is no outage, but a cluster that stops meanwhile is one.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/gateway.sh"
make_cluster --by-hand --no-mount node
gateway a --token-file token --listen "$WORK/a.sock"
head -c 3M /dev/urandom >value
ip link set lo mtu 1500
tc qdisc add dev lo root tbf rate 3mbit burst 32kb latency 100ms || skip "this kernel cannot limit a link"

say "a put and a get of 8 s each"
watch_key a "news?raw"
before=$SECONDS
puts a large @value
gets '^ 200$' a GET "kv/large?raw" -o copy
((SECONDS - before > 12)) || die "the link is not slow"
cmp value copy
still_waits

say "the node stops during a put"
api a PUT kv/large --data-binary @value >interrupted &
writer=$!
sleep 3
kill -STOP "$(pid_of 1)"
woken '^No cluster leader.* 500$'
exits_with 0 $writer
expect 0 '^No cluster leader.* 500$' cat interrupted
