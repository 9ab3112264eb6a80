#!/usr/bin/env bash
# limit: 400
# release: 0.10.0
# Parity waits for the upgrade of the last node, and the commands of 0.10.0 judge coded data correctly.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.10.0)
C=$(for n in 1 2 3 4 5; do echo "$n=$(addr $n)"; done | paste -sd,)
for n in 1 2 3 4; do run_node $n --cluster "$C" --new; done
QFS=$OLD run_node 5 --cluster "$C" --new
healthy
q copies -C "$C" 2
expect 1 "node 5 .*runs an earlier release; upgrade" parity on --dry-run
expect 0 "^parity: off$" parity off
end 5
run_node 5
until_ok 60 parity on --after 0s

head -c 1M /dev/urandom | q kv -C "$C" put value -
coded 4 2
healthy
"$OLD" member ok-to-stop -C "$C" 1 --wait 60s
for n in 2 3 4 5; do expect 1 "no reachable copy" "$OLD" member ok-to-stop -C "$C" 1 $n; done
"$OLD" copies -C "$C" 3
coded 3 3
"$OLD" member ok-to-stop -C "$C" 1 2 --wait 60s
