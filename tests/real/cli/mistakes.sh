#!/usr/bin/env bash
# limit: 300
# Nodes started with wrong addresses, numbers or directories: the logs, `status` and `member` say plainly what is wrong.
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
a=$(addr 1) b=$(addr 2) c=$(addr 3)
list="1=$a,2=$b,3=$c"
says() { grep -q -- "$1" "$WORK/out" || die "it does not say '$1': $(cat "$WORK/out")"; }

say "a new cluster of which one member is missing"
for i in 1 2; do node $i --cluster "$list" --new; done
q status -C "$a" > "$WORK/out" & exits_with 3 $!
says "2 of 3 voters answer and have no data yet; a new cluster forms only when all of them run; missing: node 3"
q member list -C "$a" 2> "$WORK/out" & exits_with 3 $!
says "a new cluster forms only when all of them run; missing: node 3"

say "two addresses changed places in the list of one node: it says so, unless the others have told it better at once"
end 1
node 1 --cluster "1=$a,2=$c,3=$b" --new
node 3 --cluster "$list" --new
until_ok 20 sh -c "grep -q 'is node [23], not node [23]' '$D/log/n1' || '$QFS' status -C '$a'"
end 1
node 1 --cluster "$list" --new
until_ok 30 q kv put first value -C "$a"
q status -C "3=$b,2=$c,1=$a" > "$WORK/out"
for i in 1 2 3; do [ "$(grep -c "^$i .*$(addr $i)\$" "$WORK/out")" = 1 ] || die "node $i is not there once: $(cat "$WORK/out")"; done

say "an old address of a member beside its new one, and bare addresses, whose place in the list is no number"
q status -C "2=unix:$D/old.sock,7=$b,3=$c" > "$WORK/out"
[ "$(grep -c "^2 " "$WORK/out")" = 1 ] && [ "$(grep -c "^[0-9?]" "$WORK/out")" = 3 ] || die "$(cat "$WORK/out")"
end 2
q status -C "$b,$c" > "$WORK/out" || true        # perhaps it led
grep -q "^2 .*no answer .*$b" "$WORK/out" && [ "$(grep -c "^[0-9?]" "$WORK/out")" = 3 ] || die "$(cat "$WORK/out")"
node 2

say "two nodes have one number: said once, and without flooding the log"
lines() { cat "$D/log/n1" "$D/log/n2" "$D/log/n3" | wc -l; }
mkdir "$D/n9"
"$QFS" node --id 3 --data "$D/n9" --listen "unix:$D/n9.sock" --cluster "1=$a,2=$b,3=unix:$D/n9.sock" 2> "$D/log/n9" &
until_ok 60 grep -q "two nodes use the id 3" "$D/log/n1"
until_ok 30 sh -c "'$QFS' status --check -C '$a' | grep -q 'node 3 is cloned'"
C=$a advises node-cloned "Stop the copy"
before=$(lines) from=$(date +%s)
sleep 5         # to count what is said meanwhile
said=$(($(lines) - before)) seconds=$(($(date +%s) - from + 1))
[ $said -lt $((15 * seconds)) ] || die "$said lines in $seconds s"
[ "$(grep -c "two nodes use the id" "$D/log/n1")" = 1 ] || die "it is said again and again"
end 9
until_ok 30 q kv put second value -C "$a"
until_ok 30 q status --check -C "$a"

say "a member that was emptied formed another cluster"
q transfer 2 -C "$a"
end 1
rm -r "$D/n1"
node 1 --cluster "1=$a" --new
until_ok 30 sh -c "'$QFS' status -C '$b' | grep -q 'node 1 at $a belongs to ANOTHER CLUSTER'"
q member list -C "$b" > "$WORK/out"
says "node 1 at $a belongs to ANOTHER CLUSTER"
grep -q "^1 .*no answer" "$WORK/out" || die "the stranger counts: $(cat "$WORK/out")"
until_ok 20 grep -q "member 1 at $a belongs to cluster" "$D/log/n2"
end 3
# Node 2 leads no more, and the other cluster's leader is not taken for this one's.
lacks_quorum() { ! q status -C "$b" > "$WORK/out" && grep -- "$1" "$WORK/out"; }
until_ok 20 lacks_quorum "1 of 3 voters answer, 2 are needed; missing: node 1 .*node 3"

say "emptied, and alone in its list, it forms none, but waits; and does not count as long as it is fenced"
end 1
rm -r "$D/n1"
node 1 --cluster "1=$a"
until_ok 20 sh -c "'$QFS' status -C '$a' | grep -q '^1 .* fenced '"
until_ok 20 sh -c "! '$QFS' status -C '$b' > '$WORK/out'"
says "1 of 3 voters answer, 2 are needed; missing: node 3 .*; not counted, because the disk was lost or damaged: node 1"

say "recover leaves out a copy that has nothing"
end 1; end 2
rm -r "$D/n1"
node 1 --join "$b"
until_ok 30 grep -q QMET "$D/n1/meta"      # A node listens before it has written its id.
end 1
q recover --from-survivor "$D/n1" --from-survivor "$D/n2" --address "$b" > "$WORK/out" 2>&1 & exits_with 1 $!
says "n1: node 1, was never part of a cluster"
says "node 2 has the most recent log"

say "a mount that was interrupted while it waited does not come later, over what is in the directory by then"
mkdir "$WORK/late"
c=0; timeout --foreground -s INT 2 "$QFS" mount -o wait=60s "unix:$D/n5.sock" "$WORK/late" || c=$?
[ $c != 0 ] || die "it has mounted what is not there"
pgrep -f "mount -o wait=60s unix:$D/n5.sock" > /dev/null || die "the process in the background is gone already: this tests nothing"
node 5 --cluster "5=$(addr 5)" --new
until_ok 30 sh -c "! pgrep -f 'mount -o wait=60[s] unix:$D/n5.sock'"
mountpoint -q "$WORK/late" && die "it was mounted"
end 5
