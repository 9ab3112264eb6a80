#!/usr/bin/env bash
# limit: 180
# /metrics, /health, the alert rules and `status --check` follow the state of the cluster.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
needs promtool curl
isolate --net
get() { curl -s --noproxy '*' -m 20 "http://127.0.0.1:718$1$2" "${@:3}"; }
shows() { get "$1" "$2" -i | grep -Eq "$3"; }
total() { for i in 1 2 3; do get "$i" /metrics; done | awk -v m="quorumfs_$1{" 'index($1, m) == 1 { s += $2 } END { print s }'; }
verdict() { q status -C "$C" --check; }

C=$(addr 1),$(addr 2),$(addr 3)
start() { node "$1" --cluster "$C" --new --http "127.0.0.1:718$1"; }
start 1
expect 0 'not joined' get 1 /health
start 2
start 3
until_ok 30 verdict
expect 0 '^ok$' verdict

say "counters follow the traffic, and no file name is served"
value=$(printf '%050000d' 0)
for i in 1 2 3 4 5; do q kv -C "$C" put "secret$i" "$value"; done
reads=$(total reads_total) bytes=$(total read_bytes_total)
q kv -C "$C" get secret1 >/dev/null
expect 0 "^$((reads + 1))\$" total reads_total
expect 0 "^$((bytes + 50000))\$" total read_bytes_total
expect 0 '^25[0-9]{4}$' total write_bytes_total
[ "$(total writes_total)" -ge 5 ] || die "writes were not counted"
[ "$(total commit_duration_seconds_count)" -ge 5 ] || die "commits were not counted"
expect 0 '^1$' total is_leader
for i in 1 2 3; do
    until_ok 10 shows "$i" /metrics "^quorumfs_files.node=\"$i\". 5\$"
    get "$i" /metrics | promtool check metrics
    expect 0 '^ok$' get "$i" /health -f
    for path in /metrics /status.json; do refute shows "$i" "$path" secret; done
done

say "the alert rules work, and they and the manual name the real metrics"
promtool test rules "$TOP/tests/real/monitor/alerts_test.yml"
get 1 /metrics | awk '$2 == "TYPE" { print $3 }' >"$WORK/names"
grep -o 'quorumfs_[a-z0-9_]*' "$TOP/packaging/alerts.yml" | sed 's/_bucket$//' >"$WORK/used"
refute grep -vxFf "$WORK/names" "$WORK/used"
while read -r name; do
    grep -qF "\`${name#quorumfs_}\`" "$TOP/docs/MONITORING.md" || die "$name is not documented"
done <"$WORK/names"

say "the server is read-only, and it recovers from its connection limit"
expect 0 '^HTTP/1.1 405' get 1 /metrics -i -d x
expect 0 '^HTTP/1.1 404' get 1 /secret1 -i
expect 0 '^HTTP/1.1 200' get 1 /status.json -I
python3 -c 'import socket, subprocess, sys
idle = [socket.create_connection(("127.0.0.1", 7181), 10, (f"127.0.0.{2 + i % 10}", 0)) for i in range(200)]
subprocess.check_call(sys.argv[1:])' "$QFS" kv -C "$(addr 1)" put while busy
expect 0 '^ok$' get 1 /health

say "a frozen follower degrades the cluster"
lead=$(leader) frozen=$(follower)
other=$((6 - lead - frozen))
kill -STOP "$(pid_of "$frozen")"
q kv -C "$(addr "$lead")" put one more
expect 1 "^degraded: node $frozen does not answer" verdict
expect 0 '"health": "degraded"' q status -C "$C" --json
expect 0 '"health":"degraded"' get "$other" /status.json
until_ok 20 shows "$other" /metrics "^quorumfs_problem.node=.$frozen.,code=.node-down.,severity=.degraded.,subject=.node $frozen.. 1"
get "$other" /metrics | promtool check metrics
expect 0 "peer_up.*peer=\"$frozen\". 0" get "$lead" /metrics
expect 0 "peer_lag_entries.*peer=\"$frozen\". [1-9]" get "$lead" /metrics

say "without a quorum /health fails, and a node stops cleanly while a request waits for a peer"
end "$lead"
until_ok 20 shows "$other" /health '^HTTP/1.1 503'
expect 3 '^unavailable' verdict
expect 1 'cannot serve HTTP.*in use' q up --dir "$WORK/local" --http "127.0.0.1:718$other"
expect 28 '' get "$other" /status.json -m 0.3
pid=$(pid_of "$other")
kill "$pid"
wait "$pid"
end "$frozen"

say "up --http is off by default, covers all nodes, and ends with down"
D=$WORK/local
for bad in 7180 :7180 127.0.0.1:0 127.0.0.1:70000; do expect 2 HOST:PORT up --http "$bad"; done
up --no-mount
expect 0 '^$' ss -Hltn
up --no-mount --http '*:7180'
expect 0 ' (\*|0.0.0.0):7180 ' ss -Hltn
if ip -6 address show lo | grep -q ::1; then expect 0 '^ok$' curl -s --noproxy '*' 'http://[::1]:7180/health'; fi
get 0 /metrics | promtool check metrics
kill_node 1
until_ok 20 shows 0 /metrics '^quorumfs_up.node="1". 0'
until_ok 20 get 0 /health -f
kill_node 2
until_ok 20 shows 0 /health '^HTTP/1.1 503'
down
expect 0 '^$' ss -Hltn
