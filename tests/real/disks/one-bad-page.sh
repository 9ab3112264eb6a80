#!/usr/bin/env bash
# limit: 300
# tier: long
# A disk with one damaged page of the only copy is emptied, and `disk remove --force` gives up only that page.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store1.1
make_cluster node,size=250M,store=400M
head -c 1M /dev/urandom >good
{ cat good && printf DOOMEDDOOMED && cat good; } >bad
dd if=bad of="$M/bad" bs=1M status=none
for i in $(seq 220); do dd if=good of="$M/good$i" bs=1M status=none; done
has_moved() { grep -qs DOOMED "$store"/pay-* && [ "$(du -sm "$store" | cut -f1)" -ge 100 ]; }
until_ok 90 has_moved
halt m1
IFS=: read -r file offset _ < <(grep -abHo DOOMED "$store"/pay-*)
printf x | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
q up --dir m1 >/dev/null
expect 1 "Input/output error" dd if="$M/bad" of=/dev/null bs=1M

filesystem new 400M
q disk add new --dir m1
expect 1 "only data that cannot be read is left" q disk remove "$store" --dir m1
expect 0 "not in use" q disk remove "$store" --force --dir m1
umount "$store"
for i in $(seq 220); do cmp good "$M/good$i"; done
expect 1 "^  bad " q scrub --list-damaged -C "$C"
