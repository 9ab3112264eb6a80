#!/usr/bin/env bash
# A clone at another address has become the leader while its original was stopped. The original gets its place back, and
# nothing that the clone has committed is lost.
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
until_ok 30 q transfer 3 -C "$C,3=$(addr 9)"
q kv put -C "$C" meanwhile committed-by-the-clone
grep "leader of term" "$D/log/n9"

say "the original returns, and catches up"
node 3 --cluster "$others,3=$(addr 3)"
until_ok 30 grep -rq committed-by-the-clone "$D/n3"

say "it completes a majority while the clone is stopped"
until_ok 30 q member ok-to-stop 1 -C "$C"
kill -STOP "$(pid_of 9)"
end 1
q kv put -C "$C" after original
expect 0 '^committed-by-the-clone$' q kv get -C "$C" meanwhile
end 9
