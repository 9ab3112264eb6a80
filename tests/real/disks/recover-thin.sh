#!/usr/bin/env bash
# limit: 240
# The only survivor has applied overwrites whose data it never received. Each file must have its old or its new contents.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
needs tc
isolate --net
cd "$WORK"
addr() { echo "127.0.0.1:710$1"; }
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
survivor() { q "$@" -C "$(addr 3)"; }
put_all() { for i in {1..24}; do q kv put "$i" "@$1" --timeout 60s -C "$(addr 1)"; done; }
lacks_data() { survivor status --json | grep -Eq '"missing_bytes": [0-9]{7}'; }
head -c 900K /dev/urandom >old
head -c 900K /dev/urandom >new

for n in 1 2 3; do node $n --cluster "$list" --new; done
put_all old
until_ok 60 survivor status --check
survivor scrub --rate 1G
end 3
put_all new
ip link set lo mtu 1500
tc qdisc add dev lo root tbf rate 4mbit burst 70k latency 20ms
node 3 --checkpoint 2M --trail 0
until_ok 60 lacks_data
sleep 2
for n in 1 2 3; do end $n; done
tc qdisc del dev lo root

expect 7 'last complete state' q backup --from-survivor "$D/n3" --skip-damaged complete.tar
tar -xOf complete.tar 24 | cmp - old
expect 7 'lost data: 24' q backup --from-survivor "$D/n3" --skip-damaged --newest /dev/null

recover() { q recover --from-survivor "$D/n3" --address "$(addr 3)" "$@"; }
expect 1 'Reading it will fail in' recover --newest
expect 1 'last complete state' recover
expect 0 'last complete state' recover --yes
for round in first second; do
    say "$round start"
    node 3 --checkpoint 2M
    for i in {1..24}; do
        survivor kv get "$i" --timeout 60s >got
        cmp -s got old || cmp got new
        survivor kv put "later/$i" @new
    done
    cmp got old
    survivor scrub --rate 1G
    end 3
done
