#!/usr/bin/env bash
# limit: 100
# The leader dies while it removes a member: the command goes on with the next leader, which finds the change begun and
# completes it, and says that it is done.
. "$TOP/tests/real/lib/lib.sh"
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
for i in 1 2 3; do node $i --cluster "$list" --new --election 3s; done
l=$(leader)
f=$(follower)
gone=$((6 - l - f))
say "$gone is removed; $f, without whom that cannot end, stands still, and the leader dies"
kill -STOP "$(pid_of "$f")"
q member remove "$gone" -C "$C" > "$WORK/out" 2>&1 & job=$!
until_ok 20 grep -q "(joint)" "$D/log/n$gone"
end "$l"
kill -CONT "$(pid_of "$f")"
node "$l" --election 3s
wait $job || die "it says: $(cat "$WORK/out")"
[ "$(grep -v warning: "$WORK/out")" = "node $gone: removed" ] || die "it says: $(cat "$WORK/out")"
q member list -C "$C" | grep -q "^$gone " && die "$gone is still a member"
q member remove "$gone" -C "$C" 2> "$WORK/err" & exits_with 1 $!
grep -q "no node $gone" "$WORK/err" || die "$(cat "$WORK/err")"
