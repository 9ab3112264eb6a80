#!/usr/bin/env bash
# A member that has lost its data directory rejoins with its store, although that has no space for a second copy.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store2.1
holds() { [ "$(du -sm "$store" | cut -f1)" -ge "$1" ]; }
make_cluster --by-hand node node,size=10M,store=60M node
head -c 45M /dev/urandom >original
dd if=original of="$M/file" bs=1M conv=fsync status=none
until_ok 60 holds 40
healthy

say "the data directory is emptied"
end 2
rm -r "$D/n2"/*
run_node 2 --cluster "$C" --store "$store"
until_ok 60 grep -q "installed snapshot" "$D/log/n2"
healthy

say "its disks have the whole file"
umount "$M"
for n in 1 2 3; do end $n; done
q recover --from-survivor "$D/n2" --address "$(addr 2)" --yes
C=$(addr 2)
run_node 2 --store "$store"
mount_cluster "$M"
cmp original "$M/file"
umount "$M"
