#!/usr/bin/env bash
# Writes tests/fixtures/0.3.0.tar.xz: the data directories of three nodes, and a listing of their files and snapshots.
# usage: QFS=PROGRAM_OF_0.3.0 WORK=EMPTY_DIRECTORY TOP=. tests/real/old/make-0.3.0.sh
# Node 1 has a checkpoint of nearly everything, and the others replay their logs. The cluster has a volume, two snapshots
# and a deleted one. The nodes are killed while a write-back mount holds leases, a lock and an unlinked open file.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1),$(addr 2),$(addr 3)
options=(--cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --new --segment 64K --trail 16K)
node 1 "${options[@]}" --checkpoint 16K --eager
for i in 2 3; do node $i "${options[@]}"; done
mkdir -p "$M"
q mount -o writeback --pidfile "$WORK/m.pid" --log "$WORK/m.log" "$C" "$M"
q volume create -C "$C" --size 10M volume
mkdir "$M/dir"
setfacl -d -m u:4321:rx "$M/dir"
for i in $(seq 40); do
    echo "line $i of many" >>"$M/lines"
    echo "$i" >"$M/dir/$i"
    sync "$M/lines"
done
seq 3000 | tee "$M/big" "$M/volume/changed" "$M/volume/deleted" >"$M/copy"
setfattr -n user.colour -v blue "$M/big"
ln "$M/lines" "$M/other"
ln -s big "$M/link"
exec 8>"$M/unlinked" 9>"$M/lock"
seq 500 >&8
rm "$M/unlinked"
q snapshot create -C "$C" first
fallocate -p -o 4096 -l 4096 "$M/copy"
fallocate -l 100000 "$M/reserved"
seq 100 200 | dd of="$M/volume/changed" conv=notrunc status=none
q snapshot create -C "$C" dropped
rm "$M/volume/deleted"
mv "$M/dir/7" "$M/seven"
q snapshot create -C "$C" second
q snapshot delete -C "$C" dropped
seq 50 >>"$M/big"
flock 9
listing "$M" >"$D/listing"
listing "$M/.snapshots" >"$D/snapshots"
(cd "$M" && getfattr -R -d -m - .) >"$D/attributes"
sync "$M/lines" "$M"
agree
for i in 1 2 3; do end $i; done
grep -q "checkpoint at" "$D/log/n1" || die "node 1 has no checkpoint"
rm -f "$D"/n?/lock
tar -cJf "$TOP/tests/fixtures/0.3.0.tar.xz" -C "$D" n1 n2 n3 listing snapshots attributes
