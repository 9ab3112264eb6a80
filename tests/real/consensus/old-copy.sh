#!/usr/bin/env bash
# limit: 100
# An older copy of a follower's data directory is put back: its leader misses what that node had acknowledged, says so, and
# refills it. Where it happens to two of three, the third says that they lack what is committed, and has it still.
. "$TOP/tests/real/lib/lib.sh"
ELECTION=300ms # This case tests elections, so it has the default timeout.
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
for i in 1 2 3; do node $i --cluster "$list" --new; done
f=$(follower)
q kv put key old -C "$C"
end "$f"
cp -a "$D/n$f" "$WORK/copy"
node "$f"
for i in $(seq 20); do q kv put "key$i" new -C "$C"; done
until_ok 20 sh -c "'$QFS' member list -C '$C' | awk '\$1 == $f { has = \$4 } /the log has/ { exit has != \$4 }'"
end "$f"
say "node $f gets a directory of the past"
rm -rf "$D/n$f"
mv "$WORK/copy" "$D/n$f"
node "$f"
until_ok 20 grep -q "fenced because acknowledged entries are missing" "$D/log/n$f"
until_ok 20 grep -q "caught up to .*, voting again" "$D/log/n$f"
grep -q "member $f lacks entry .*, which it had acknowledged" "$D/log/n$(leader)" || die "the leader says nothing"
until_ok 20 q transfer "$f" -C "$C"        # the leader hears of it a moment later
[ "$(q kv get key20 -C "$C")" = new ] || die "it leads without what was written"

say "nodes 1 and 2 get directories of the past"
for i in 1 2 3; do end $i; done
for i in 1 2; do cp -a "$D/n$i" "$WORK/copy$i"; done
for i in 1 2 3; do node $i; done
for i in $(seq 20); do q kv put "key$i" newer -C "$C"; done
until_ok 20 sh -c "'$QFS' member list -C '$C' | awk '\$1 == 3 { has = \$4 } /the log has/ { exit has != \$4 }'"
for i in 1 2 3; do end $i; done
for i in 1 2; do
    rm -rf "$D/n$i"
    mv "$WORK/copy$i" "$D/n$i"
    node $i
done
q kv put other value -C "$C"
node 3
until_ok 20 grep -q "lacks entries that are committed here" "$D/log/n3"
say "it keeps out of what they write, also when their log has outgrown its own"
for i in $(seq 60); do q kv put "more$i" x -C "$C"; done
# Node 3 counts as reachable for one election timeout after its last message. A transfer in that time fails by timeout.
expect '[13]' "node 3 cannot take over|did not take over in time" q transfer 3 -C "$C"
expect 1 "node 3 cannot take over" q transfer 3 -C "$C"
for i in 1 2 3; do end $i; done
q recover --from-survivor "$D/n3" --address "$(addr 3)" --yes > /dev/null
node 3
expect 4 "no such key" q kv get more60 -C "$(addr 3)"
[ "$(q kv get key20 -C "$(addr 3)")" = newer ] || die "the third has not kept what was committed"
