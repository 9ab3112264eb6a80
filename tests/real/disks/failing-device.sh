#!/usr/bin/env bash
# limit: 300
# A store on ext4 on a block device that first hangs, and then has bad sectors while it has the only copy.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
losetup --find >/dev/null 2>&1 || skip "there is no loop device"
read -ra fuse < <(pkg-config --cflags --libs fuse3)
cc -D_GNU_SOURCE -o faulty_image "$TOP/tests/real/disks/faulty_image.c" "${fuse[@]}"
mkfs.ext4 -q -b 4096 image 128M >/dev/null
touch device
./faulty_image -f device &
until_ok 20 test -s device
mkdir old
mount -o loop device old
evict() { for file in old/pay-*; do dd if="$file" iflag=nocache count=0 status=none; done; }
shows() { q status -C "$C" | grep -E "$1" >/dev/null; }
has_moved() { ! grep -q UNREADABLE "$D"/n1/seg-* "$D"/n1/pay-* 2>/dev/null; }

C=1=$(addr 1)
run_node 1 --cluster "$C" --new --store "$WORK/old"
healthy
mount_cluster "$M"
head -c 50000 /dev/urandom >good
{ cat good && printf UNREADABLEUNREADABLE && cat good; } >marked
for i in $(seq 20); do cp marked "$M/marked$i" && cp good "$M/good$i"; done
dd if=/dev/urandom of="$M/filler" bs=1M count=8 status=none
until_ok 60 has_moved
end 1
filesystem "$WORK/new" 64M
run_node 1 --store "$WORK/old" --store "$WORK/new"
healthy

say "the node keeps answering while the device hangs"
evict
touch hang
q kv -C "$C" get good1 >/dev/null 2>&1 &
until_ok 60 shows "old.*hanging"
q kv -C "$C" put key value
rm hang
healthy

say "bad sectors fail the store, and all other data moves away"
touch bad
evict
expect 1 "damage remains" q scrub -C "$C"
until_ok 30 shows "old.*failed"
until_ok 60 shows "only data that cannot be read is left"
unmount_all '^fuse.quorumfs'
end 1
umount old
run_node 1 --store "$WORK/new"
mount_cluster "$M"
for i in $(seq 20); do
    cmp good "$M/good$i"
    dd if="$M/marked$i" iflag=direct bs=40960 count=1 status=none | cmp -n 40960 - marked
    dd if="$M/marked$i" iflag=direct bs=61440 skip=1 status=none | cmp -i 0:61440 - marked
done
expect 1 "Input/output error" q kv -C "$C" get marked1
