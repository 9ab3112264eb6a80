#!/usr/bin/env bash
# limit: 600
# Patroni keeps its primary when the leader or a gateway is killed. It fails over when the primary is cut off or crashes,
# and never has two writable servers.
# shellcheck source=tests/real/lib/patroni.sh
. "$TOP/tests/real/lib/patroni.sh"
serve_machines
start_database

say "the leader and the primary's gateway are killed"
kill_leader_and_gateway() {
    kill_leader
    finish gateway1 KILL
    expect 7 "" api 1 status/leader
    serve 1 "$WORK/m1"
}
until_ok 60 q transfer -C "$C" 1
keeps_primary 1 kill_leader_and_gateway
as_host "host$killed" up --dir "$WORK/m$killed"
healthy

say "the primary is cut off together with the leader"
until_ok 60 q transfer -C "$C" 1
partition add 1
until_ok 30 is_cut_off 1
becomes_primary 2
grep -q -E "demot(ing|ed) self because" "$D/log/patroni1" || die "host 1 has not noticed the partition"
partition del 1
follows 1
healthy

say "the primary crashes"
crash_database 2
becomes_primary 1
start_patroni 2
follows 2

say "a planned switchover"
on 1 "${as_postgres[@]}" patronictl -c 1.yml switchover --candidate host2 --force
becomes_primary 2
follows 1
never_two_primaries
