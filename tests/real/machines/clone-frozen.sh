#!/usr/bin/env bash
# A clone at another address has taken the place of its stopped original, and then freezes with its connections open. The
# original counts again, as it would if the clone were off.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
others="1=$(addr 1),2=$(addr 2)"
C=$others
for n in 1 2 3; do node $n --cluster "$others,3=$(addr 3)" --new; done
q kv put -C "$C" before original
agree
end 3
cp -a "$D/n3" "$D/n9"
"$QFS" node --id 3 --data "$D/n9" --listen "$(addr 9)" --cluster "$others,3=$(addr 9)" --election $ELECTION 2>"$D/log/n9" &
until_ok 30 q transfer 1 -C "$C"
q kv put -C "$C" meanwhile stored-by-the-clone
until_ok 30 grep -rq stored-by-the-clone "$D/n9"

kill -STOP "$(pid_of 9)"
node 3 --cluster "$others,3=$(addr 3)"
until_ok 20 grep -rq stored-by-the-clone "$D/n3"
until_ok 30 q member ok-to-stop 1 -C "$C"
end 1
q kv put -C "$C" after original
expect 0 '^stored-by-the-clone$' q kv get -C "$C" meanwhile
end 9
