#!/usr/bin/env bash
# limit: 240
# A client that cannot succeed without the operator says why, in its log and in `stats`.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
isolate --net
cd "$WORK"
stats_show() { q stats "$1" | grep -Eq "$2"; }
stats_quiet() { q stats --json "$1" | grep -q '"waiting_reason": null'; }

say "a node on *:PORT serves both address families"
q cert init --ca ca
for identity in node:node admin:admin client:read-write fresh:read-write; do
    q cert issue --ca ca --name "${identity%:*}" --role "${identity#*:}" --out "${identity%:*}.pem"
done
export QUORUMFS_IDENTITY=$WORK/admin.pem
C=127.0.0.1:7100
start() {
    "$QFS" node --id 1 --data "$1" --listen '*:7100' --cluster "1=$C" --new --identity node.pem 2>>node.log &
    node_pid=$!
    until_ok 30 q status -C "$C"
}
stop() { kill "$node_pid" && wait "$node_pid"; }
start first
if ip -6 address show lo | grep -q ::1; then q status -C '[::1]:7100'; fi
mkdir m
q mount -o identity=client.pem,log=m.log,cache=0,strict --pidfile "$WORK/m.pid" "$C" m
echo text >m/file
stats_quiet m
expect 0 '/m  \(default, strict\)' q status -C "$C"

say "a revoked identity"
q cert revoke -C "$C" client.pem
cat m/file >out &
reader=$!
until_ok 60 stats_show m '^WAITING .*identity file.*revoked'
until_ok 10 grep -q 'waiting: .*revoked' m.log
cp fresh.pem client.pem
kill -HUP "$(cat m.pid)"
wait "$reader"
expect 0 '^text$' cat out
stats_quiet m
until_ok 10 grep -q 'answers again' m.log

say "no leader, for a mount and for a command without a time limit"
stop
timeout "$(deadline 200)" cat m/file &
"$QFS" kv -C "$C" get --timeout 0 file 2>kv.log &
until_ok 60 stats_show m "^WAITING .*no leader is reachable.*$C: Connection refused"
until_ok 30 grep -q 'no leader is reachable' kv.log
until_ok 30 grep -q 'waiting: no leader' m.log

say "another cluster at the same address"
start second
until_ok 60 stats_show m '^WAITING .*another cluster'
until_ok 10 grep -q 'waiting: .*another cluster' m.log
expect 0 '^1$' grep -c 'waiting: no leader' m.log
