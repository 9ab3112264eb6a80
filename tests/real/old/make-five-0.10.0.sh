#!/usr/bin/env bash
# Writes tests/fixtures/five-0.10.0.tar.xz: the data directories and data disks of five members that keep three copies,
# a backup, and the listings of the tree and its snapshots.
# usage: QFS=PROGRAM_OF_0.10.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-five-0.10.0.sh
# The bands have small files, a clone, compressed data, and ranges that were partly overwritten or punched. A manual and a
# scheduled snapshot retain deleted files. The nodes are killed while node 5 lacks the newest file.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
# text NAME BYTES prints text that packs well in the archive, and in which a misplaced piece changes the checksum.
text() { yes "$1 $(seq -s ' ' 997)" | head -c "$2"; }
has_scheduled_snapshot() { q snapshot list -C "$C" | grep -q '^every'; }

C=$(for n in {1..5}; do echo "$n=$(addr "$n")"; done | paste -sd,)
for n in {1..5}; do
    disk "$n" 24M
    filesystem "/run/store$n" 32M
    run_node "$n" --cluster "$C" --new --store "/run/store$n"
done
healthy
q copies 3 -C "$C"
mount_cluster "$M"

q volume create -C "$C" --size 10M volume
text volume 300000 >"$M/volume/file"
mkdir "$M/small"
for i in {1..60}; do text "small $i" $((i * i * 7)) >"$M/small/$i"; done
for i in {1..10}; do text "file $i" 700000 >"$M/file$i"; done
cp "$M/file1" "$M/clone"
q snapshot create -C "$C" manual
rm "$M/file10"
text scheduled 700000 >"$M/scheduled"
q snapshot schedule -C "$C" --every 2s --keep 1
until_ok 60 has_scheduled_snapshot
q snapshot schedule -C "$C" --off
rm "$M/scheduled"
text changed 700000 >"$M/changed"
text overwritten 5000 | dd of="$M/changed" bs=1000 seek=101 conv=notrunc status=none
fallocate --punch-hole --offset 300000 --length 100000 "$M/changed"
q compression -C "$C" on
umount "$M"
mount_cluster "$M"
text packed 2000000 | dd of="$M/packed" bs=1M iflag=fullblock conv=fsync status=none
expect 0 '\([0-9]{1,2}%\)' q compression -C "$C"
q compression -C "$C" off
umount "$M"
mount_cluster "$M"
for i in {11..14}; do text "file $i" 700000 >"$M/file$i"; done
placed 3
await "all(0 < m['held_bytes'] < bytes_by_copies[3] for m in members)"
for n in {1..5}; do until_ok 120 grep -rq 'file [0-9]* 1 2 3' "/run/store$n"; done
agree

end 5
text newest 700000 >"$M/newest"
listing "$M" >"$D/listing"
listing "$M/.snapshots" >"$D/snapshots"
q backup -C "$C" "$D/backup.tar"
for n in {1..4}; do end "$n"; done
rm -f "$D"/n?/lock
XZ_OPT='--lzma2=preset=6,dict=128M' tar -cSJf "$TOP/tests/fixtures/five-0.10.0.tar.xz" --numeric-owner -C "$D" n{1..5} listing snapshots backup.tar \
    -C /run store{1..5}
