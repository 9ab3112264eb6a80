#!/usr/bin/env bash
# limit: 400
# Three nodes and their client share a link of 50 Mbit/s: values that take longer than an election timeout are written and
# read, and the leader stays.
. "$TOP/tests/real/lib/lib.sh"
ELECTION=300ms # This case tests elections, so it has the default timeout.
if [ "${1:-}" != inside ]; then
    exec unshare -n "$0" inside
fi
ip link set lo up
addr() { echo "127.0.0.1:710$1"; }
C=$(for i in 1 2 3; do printf '%s%d=%s' "$([ $i = 1 ] || echo ,)" $i "$(addr $i)"; done)
term() { q status -C "$C" --json | python3 -c 'import json, sys; print(max(m["term"] for m in json.load(sys.stdin)["members"]))'; }
for i in 1 2 3; do node $i --cluster "$C" --new; done
leader > /dev/null
q kv put small x -C "$C"
tc qdisc add dev lo root tbf rate 50mbit burst 128k latency 400ms || skip "this kernel cannot slow a link down"
ip link set lo mtu 1500
before=$(term)
head -c 4000000 /dev/urandom > "$WORK/v"
for i in 1 3 5; do
    q kv put "large$i" "@$WORK/v" -C "$C" --timeout 300s & other=$!
    q kv put "large$((i + 1))" "@$WORK/v" -C "$C" --timeout 300s || die "a put failed"
    wait $other || die "a put failed"
done
say "read"
q kv get large6 -C "$C" --timeout 300s | cmp - "$WORK/v" || die "it reads something else"
after=$(term)
say "terms $before to $after"
# Each value took a term or more when heartbeats behind large entries were waited for in vain. A machine that stands still may cost one.
[ $((after - before)) -le 2 ] || die "the leader does not stay"
for i in 1 2 3; do end $i; done
