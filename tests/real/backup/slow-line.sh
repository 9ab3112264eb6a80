#!/usr/bin/env bash
# limit: 900
# Backups, restores and large values cross a slow line, although a single request takes longer than --timeout. With
# --long, the replies in flight also outlast a session. A line that is cut still times out.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
TIMEOUT=$(sized 5 30)
start_hosts
head -c "$(sized 1200K 4M)" /dev/urandom >data
for copy in $(seq "$(sized 1 3)"); do q kv -C "$C" put "source/$copy" @data; done
q backup -q -C "$C" --path source local.tar

# remotely HOST ARGUMENT... runs quorumfs on a host with a slow line.
remotely() {
    local began=$SECONDS limit=(root tbf rate "$(sized 1mbit 600kbit)" burst 16k latency 100ms)
    ip link set "port$1" gso_max_segs 2
    tc qdisc replace dev "port$1" "${limit[@]}"
    on "$1" tc qdisc replace dev eth0 "${limit[@]}"
    on "$1" "$QFS" "${@:2}" -C "$C" --timeout "${TIMEOUT}s"
    ((SECONDS - began > TIMEOUT)) || die "the line of host $1 was not slow"
}
for host in 4 5 6 7; do add_host $host; done
for follower in 2 3; do sever add 4 $follower; done # The data and the session then share one connection.
transfers=()
remotely 4 backup -q --path source remote.tar & transfers+=($!)
remotely 5 restore -q --to restored local.tar & transfers+=($!)
remotely 6 kv put uploaded @data & transfers+=($!)
remotely 7 kv get source/1 >downloaded & transfers+=($!)
for pid in "${transfers[@]}"; do exits_with 0 "$pid"; done
tar -xOf remote.tar 1 | cmp - data
for key in restored/1 uploaded; do q kv -C "$C" get $key | cmp - data; done
cmp downloaded data

say "a transfer that stops times out"
before=$(received 7)
remotely 7 backup -q --path source cut.tar &
has_begun() { (($(received 7) - before > 100000)); }
until_ok 60 has_begun
ip link set port7 nomaster
exits_with 3 $!
refute test -e cut.tar
