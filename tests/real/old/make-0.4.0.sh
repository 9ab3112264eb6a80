#!/usr/bin/env bash
# Writes tests/fixtures/0.4.0.tar.xz: the data directories and stores of two machines and a witness, and their listings.
# usage: QFS=PROGRAM_OF_0.4.0 WORK=EMPTY_DIRECTORY TOP=$PWD tests/real/old/make-0.4.0.sh
# `init` and `join` create the machine rows. The nodes then run with small segments, so that a little data fills bands and
# reaches the stores. They are killed while node 2 lacks the newest file, whose second copy is on the witness.
# With a later RELEASE and its program, it writes RELEASE.tar.xz, in which the log of the witness also has thin entries.
# From 0.9.0 on, it adds compressed files that a snapshot and a clone share, and a backup of the final tree.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
RELEASE=${RELEASE:-0.4.0}
addresses=$C
make_cluster node node witness
q snapshot schedule -C m1 --off
for n in 1 2 3; do
    halt m$n
    mv "m$n/n$n" "$D"
done
C=$addresses M=$D/mnt
for n in 1 2; do
    mkdir /run/store$n
    touch /run/store$n/use-this-filesystem
    run_node $n --store /run/store$n
done
run_node 3 --witness
healthy
mount_cluster "$M"
head -c 50M /dev/zero | tr "\0" x >"$M/filler" # uses up the large segments that `init` has prepared
rm "$M/filler"
q volume create -C "$C" --size 10M volume
for i in {1..8}; do yes "file $i" | head -c 700000 >"$M/file$i"; done
seq 3000 >"$M/volume/changed"
q snapshot create -C "$C" first
rm "$M/file8"
seq 100 200 | dd of="$M/volume/changed" conv=notrunc status=none
placed 2
for n in 1 2; do until_ok 120 sh -c "grep -rq 'file 1' /run/store$n"; done
until_ok 120 sh -c "! grep -rq --include='seg-*' --include='pay-*' 'file 2' '$D/n3'"
if [ "$RELEASE" != 0.4.0 ]; then
    yes "sent thin" | dd of="$M/thin" bs=100K count=1 iflag=fullblock conv=fsync status=none
    agree
fi
extras=()
if [[ $RELEASE != 0.[4-8].0 ]]; then
    q compression -C "$C" on
    umount "$M"
    mount_cluster "$M"
    yes "$(seq 300)" | dd of="$M/packed" bs=1M count=2 iflag=fullblock conv=fsync status=none
    expect 0 '\([0-9]{1,2}%\)' q compression -C "$C"
    cp "$M/packed" "$M/clone"
    q snapshot create -C "$C" compressed
    seq 2000 | dd of="$M/packed" bs=5000 seek=21 conv=notrunc status=none
    truncate -s 1234567 "$M/clone"
    agree
    extras=(backup.tar)
fi
end 2
yes newest | head -c 700000 >"$M/newest"
listing "$M" >"$D/listing"
listing "$M/.snapshots" >"$D/snapshots"
for archive in "${extras[@]}"; do q backup -C "$C" "$D/$archive"; done
for n in 1 3; do end $n; done
refute grep -rq "sent thin" "$D/n3"
rm -f "$D"/n?/lock
tar -cSJf "$TOP/tests/fixtures/$RELEASE.tar.xz" -C "$D" n1 n2 n3 listing snapshots "${extras[@]}" -C /run store1 store2
