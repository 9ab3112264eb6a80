#!/usr/bin/env bash
# limit: 300
# Other programs keep every disk full. Accepted changes fill the log many times over, and all nodes restart in between.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node,size=20M node,size=20M node,size=20M
head -c 1M /dev/urandom >original
cp original "$M/kept"
cp original "$M/deleted"
truncate -s 10000 "$M/truncated"

is_refused() { take_free_space 1 2 3 && ! echo value | q kv -C "$C" put new; }
# Each truncation takes a page of the log, and a segment has 64 pages.
churn() {
    for _ in 1 2 3 4 5 6; do
        take_free_space 1 2 3
        # shellcheck disable=SC2016 # The inner shell expands it.
        timeout 30 sh -c 'for _ in $(seq 100); do truncate -c -s -1 "$0" || exit; done' "$M/truncated"
        expect 1 "disks are nearly full" timeout 10 "$QFS" kv -C "$C" put refused value
    done
}
until_ok 30 is_refused
churn

say "a new leader serves too"
for n in 1 2 3; do end $n; done
take_free_space 1 2 3
for n in 1 2 3; do run_node $n; done
churn
cmp original "$M/kept"
timeout 20 rm "$M/deleted"

rm "$D"/n[123]/other
until_ok 10 cp original "$M/after"
test ! -e "$M/deleted"
test "$(stat -c %s "$M/truncated")" = 8800
