#!/usr/bin/env bash
# limit: 300
# While a member is refilled, `member remove` and `member replace` give up no copy that it needs, and `recover` completes
# its data from the other survivors.
# shellcheck source=tests/real/lib/rebuild.sh
. "$TOP/tests/real/lib/rebuild.sh"
is_member() { q member list -C "$C" | grep -q "^$1 "; }

for id in 1 2 3; do node $id --cluster "$C" "${options[@]}" --new; done
until_ok 60 q transfer -C "$C" 1
q kv -C "$C" put first x
until_ok 30 is 3 format_level 0.15.0

say "a voter that was away lacks data, so no other voter can be removed"
end 3
put_values 110 # The newest 64 MiB arrive before the switch, whatever --checkpoint is.
slow_link
node 3 --cluster "$C" "${options[@]}"
until_ok 60 lacks_less 3 110000000
lacks_less 3 50000000 || die "node 3 left its newest data to the refill"
is 3 standing voter
expect 3 'node 3 is still fetching .*file data' q member remove 2 -C "$C" --timeout 1s
is_member 2

say "it counts towards commits, so it holds the newest entry and node 2 does not"
end 2
q kv -C "$C" put last y
end 3
end 1
fast_link
cp -a "$D/n2" two
cp -a "$D/n3" three

say "recover reports what that copy lacks, and takes it from the other survivor"
expect 1 'M of file data .* is in none of these copies' q recover --from-survivor three --address "$(addr 3)"
expect 1 'node 3 has the most recent log' q recover --from-survivor two --from-survivor three --address "$(addr 3)"
grep -q 'will be copied from the other survivors' <<<"$said"
refute grep -q 'none of these copies' <<<"$said"
q recover --from-survivor two --from-survivor three --address "$(addr 3)" --yes
rm -r "$D"/n[123] two
mv three "$D/n3"
C=$(addr 3)
node 3 "${options[@]}"
healthy
for i in $(seq 110); do q kv -C "$C" get "value$i" | cmp - value; done
[ "$(q kv -C "$C" get last)" = y ]

say "replace waits for the data, shows its progress, and keeps the old member if it is interrupted"
node 4 --join "$(addr 3)" "${options[@]}"
slow_link
expect 3 'cannot promote node 4' q member replace 3 "4=$(addr 4)" -C "$C" --timeout 2s
is_member 3
q member replace 3 "4=$(addr 4)" -C "$C" 2>"$D/log/replace" &
replace=$!
logged replace '^catching up: node 4 lacks [0-9.]+M of file data, about [0-9]+ (s|min) left'
fast_link
exits_with 0 $replace
end 3
C=$(addr 4)
for i in $(seq 110); do q kv -C "$C" get "value$i" | cmp - value; done
end 4
