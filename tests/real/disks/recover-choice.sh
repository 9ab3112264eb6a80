#!/usr/bin/env bash
# limit: 100
# Two copies go equally far, one of a node that was being refilled: `recover` takes the other, wherever it stands in the command.
. "$TOP/tests/real/lib/lib.sh"
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
for i in 1 2 3; do node $i --cluster "$list" --new --election 4s --checkpoint 1M --trail 1k; done
l=$(leader); f=$(follower)
head -c 3000000 /dev/urandom > "$WORK/some"
for i in 1 2 3 4 5 6 7 8; do q kv put some - -C "$C" < "$WORK/some"; done       # more than a segment
until_ok 20 sh -c "ls $D/n$l/ckpt-*"
q kv put key value -C "$C"
say "$f is emptied, and refilled by $l alone: it has everything, but no vote yet"
end "$f"
rm -rf "$D/n$f"
kill -STOP "$(pid_of $((6 - l - f)))"
node "$f" --cluster "$list" --election 4s --checkpoint 1M --trail 1k
until_ok 20 sh -c "'$QFS' member list -C '$(addr "$l")' | awk '\$1 == $f { has = \$4 } /the log has/ { exit !has || has != \$4 }'"
say "as long as that is so nothing can be written, and status says it"
c=0; q status -C "$(addr "$l")" > "$WORK/out" || c=$?
[ $c = 3 ] && grep -q "1 of 3 voters answer, 2 are needed; .*not counted, .*: node $f" "$WORK/out" || die "exit $c, $(cat "$WORK/out")"
for i in 1 2 3; do end $i; done
q recover --from-survivor "$D/n$f" --from-survivor "$D/n$l" --address "$(addr "$l")" > "$WORK/out" 2>&1 & exits_with 1 $!
cat "$WORK/out"
[ "$(grep -c "entries up to .* fenced" "$WORK/out")" = 1 ] || die "none was being refilled"
grep -q "node $l has the most recent log" "$WORK/out" || die "the wrong copy"

say "a copy whose checkpoint has rotted is left out: no node could start on it"
for k in "$D/n$l"/{ckpt,tmp}-*; do [ ! -e "$k" ] || shred -n 0 -z -x "$k"; done
rm "$(printf '%s\n' "$D/n$l"/seg-* | head -1)"         # or its whole log would replace the checkpoint
q recover --from-survivor "$D/n$f" --from-survivor "$D/n$l" --address "$(addr "$l")" > "$WORK/out" 2>&1 & exits_with 1 $!
cat "$WORK/out"
grep -q "unusable, no node can start from it" "$WORK/out" && grep -q "node $f has the most recent log" "$WORK/out" || die "it chose a copy that cannot start"
