#!/usr/bin/env bash
# A lock survives the loss of a gateway, of the leader and of the quorum. A holder that is cut off learns of it before
# another session gets the lock.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
. "$TOP/tests/real/lib/gateway.sh"
ELECTION=1s
start_hosts
# The clients use unix sockets, so a partition separates only the gateway from the cluster.
gateway_on() {
    start_gateway "g$1" nsenter "--net=/run/netns/host$1" "$QFS" kv serve /services -C "$C" --listen "/run/g$1.sock" \
        --token-file token --node-name "host$1"
}
for host in 1 2 3; do gateway_on $host; done
holder=$(new_session g1 '{"TTL": "10s", "LockDelay": "0s"}')
rival=$(new_session g2 '{"TTL": "1h"}')
puts g1 "lock?acquire=$holder" one
renews() { gets ' 200$' "$1" PUT "session/renew/$holder"; }
is_taken() { answers '^false 200$' g2 PUT "kv/lock?acquire=$rival" -d two; }

say "the loss of a gateway"
kill_gateway g1
renews g3
is_taken
gateway_on 1
renews g1

say "the loss of the leader"
watch_key g2 "news?raw"
lost=$(leader)
end "$lost"
renews g1
still_waits
puts g3 news elected
woken '^elected 200$'
[ "$(leader)" != "$lost" ] || die "the leader has not changed"
is_taken

say "an outage of more than twice the TTL"
renews g1
watch_key g2 "news?raw"
second=$(leader)
end "$second"
woken '^No cluster leader.* 500$'
gets '^No cluster leader.* 500$' g1 PUT "session/renew/$holder"
sleep 18
start "$lost"
start "$second"
until_ok 30 answers ' 200$' g2 GET kv/news
sleep 2
is_taken
until_ok 30 answers ' 200$' g1 PUT "session/renew/$holder"
expect 0 "the cluster answers again" cat g2.log

say "the holder is cut off together with the leader"
until_ok 60 q transfer -C "$C" 1
watch_key g1 "lock?raw"
before=$SECONDS
renews g1
sever add 1 2
sever add 1 3
woken '^No cluster leader.* 500$'
until_ok 10 is_taken
until_ok 60 answers '^true 200$' g2 PUT "kv/lock?acquire=$rival" -d two
((SECONDS - before >= 20)) || die "the session has ended after $((SECONDS - before)) s"
gets '^No cluster leader.* 500$' g1 GET kv/lock
sever del 1 2
sever del 1 3
until_ok 30 answers ' 404$' g1 PUT "session/renew/$holder"
until_ok 30 answers "\"Session\":\"$rival\"" g1 GET kv/lock
watch_key g1 "news?raw"
puts g2 news healed
woken '^healed 200$'
