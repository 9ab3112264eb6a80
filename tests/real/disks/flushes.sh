#!/usr/bin/env bash
# On ext4 with a journal, a small commit flushes the disk once, also in a segment that a large copy has only allocated.
. "$TOP/tests/real/lib/lib.sh"
mkdir -p "$WORK/memory" "$WORK/disk"
mount -t tmpfs -o size=1G none "$WORK/memory"
truncate -s 2G "$WORK/memory/image"
mkfs.ext4 -q -J size=16 "$WORK/memory/image"

flushes() { awk '{ print $16 }' "/sys/dev/block/$(mountpoint -d "$D/n1")/stat"; }

for nodes in 1 3; do
    D=$WORK/cluster$nodes M=$WORK/cluster$nodes/mnt
    up --nodes $nodes
    down
    mount -o loop,noinit_itable "$WORK/memory/image" "$WORK/disk"
    mv "$D/n1" "$WORK/disk/$nodes"
    mkdir "$D/n1"
    mount --bind "$WORK/disk/$nodes" "$D/n1"
    up
    until_ok 30 q transfer -C "$D" 1
    dd if=/dev/urandom of="$M/large" bs=1M count=34 iflag=fullblock conv=fsync status=none
    before=$(flushes)
    dd if=/dev/zero of="$M/small" bs=100 count=500 oflag=sync status=none
    count=$(($(flushes) - before))
    echo "$nodes nodes: $count flushes for 500 commits"
    ((count > 0 && count <= 700)) || die "expected about one flush per commit"
    down
    umount "$D/n1" "$WORK/disk"
done
