#!/usr/bin/env bash
# Two of five machines are destroyed and removed. The films then fit neither in copies nor with two parity columns, and
# the leader gives them their redundancy back by itself.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=60M node,size=60M node,size=60M node,size=60M node,size=60M
q copies -C "$C" 3
q volume create -C "$C" /films --parity
parity on --after 0s
for i in {1..32}; do head -c 2M /dev/urandom >"$M/films/$i"; done
sum=$(cat "$M"/films/* | sha256sum)
films_are_coded 64
holds "parity['parity_columns'] == 2"

end 4
end 5
expect 0 "" q member remove -C "$C" 5
warnings=$said
expect 0 "" q member remove -C "$C" 4
warnings+=$said
[[ $warnings != *"parity on"* && $warnings != *"node 0"* ]] || die "$warnings"
await "parity['parity_columns'] == 1 and short_bytes == 0 and survives == 1"
end 3
[ "$(cat "$M"/films/* | sha256sum)" = "$sum" ]
