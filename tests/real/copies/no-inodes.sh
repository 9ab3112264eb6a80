#!/usr/bin/env bash
# limit: 300
# Another program uses up the inodes of one of three disks. Writes continue, no snapshot is deleted, and status names the cause.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand node,size=100M node,size=100M node,size=100M
mount -o remount,nr_inodes=1000 "$D/n2"
head -c 8M /dev/urandom >original
cp original "$M/deleted"
q snapshot schedule -C "$C" --every 30m --keep 9 --when-full delete >/dev/null
in_snapshot() { cat "$M"/.snapshots/*/deleted 2>/dev/null | cmp -n 8M - original; }
until_ok 30 in_snapshot
rm "$M/deleted"

mkdir "$D/n2/spool"
spool() { while mktemp -p "$D/n2/spool" >/dev/null 2>&1; do touch "$D/n2/spool/$RANDOM".{1..50} 2>/dev/null || true; done; }
for i in $(seq 8); do
    spool
    dd if=original of="$M/new$i" bs=1M count=2 conv=fsync status=none
    sleep 0.5
done
in_snapshot
spool
advises disk-full "df -i"
{ q status -C "$C" || true; } | grep "node 2 is low on inodes"
q disk list -C "$C" | grep -A1 "^2 " | grep "too few free inodes"
refute has_remedy cluster-full ""
expect 1 "node 2" q member ok-to-stop -C "$C" 1

rm -r "$D/n2/spool"
resolved disk-full log-full disk-filling
in_snapshot
