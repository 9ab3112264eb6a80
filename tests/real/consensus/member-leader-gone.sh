#!/usr/bin/env bash
# limit: 100
# The leader's machine vanishes without a word while it waits for a learner to promote: the command goes on with the next leader.
. "$TOP/tests/real/lib/lib.sh"
ELECTION=300ms # This case tests elections, so it has the default timeout.
if [ "${1:-}" != inside ]; then
    exec unshare -n "$0" inside
fi
ip link set lo up
addr() { echo "10.9.0.$1:7100"; }
for i in 1 2 3 4; do ip addr add "10.9.0.$i/32" dev lo; done
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
for i in 1 2 3; do node $i --cluster "$list" --new --http "10.9.0.$i:7180"; done
l=$(leader)
node 4 --join "$C"
q member add 4="$(addr 4)" --learner -C "$C"
kill -STOP "$(pid_of 4)"
is_silent() { curl -s --noproxy '*' "http://10.9.0.$l:7180/metrics" | grep -q '^quorumfs_peer_up.*peer="4"} 0'; }
until_ok 30 is_silent
q member promote 4 -C "$C" --timeout 60s > "$WORK/out" 2>&1 & job=$!
until_ok 30 grep -q "requested: member promote 4" "$D/log/n$l"
say "node $l, which leads, is gone"
kill -STOP "$(pid_of "$l")"
ip addr del "10.9.0.$l/32" dev lo
[ "$(leader)" != "$l" ] || die "it still leads"
kill -CONT "$(pid_of 4)"
wait $job || die "it says: $(cat "$WORK/out")"
grep -q "has caught up and votes" "$WORK/out" || die "it says: $(cat "$WORK/out")"
