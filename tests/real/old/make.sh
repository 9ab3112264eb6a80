#!/usr/bin/env bash
# Made tests/fixtures/0.1.0.tar.xz, with a program of that day: QFS=PROGRAM WORK=EMPTY_DIRECTORY TOP=. tests/real/old/make.sh
# Three nodes' data directories, which cases/upgrade.sh starts with this program, and a listing of what is in them. Node 1 has a
# checkpoint of nearly all; the others would replay it.
. "$TOP/tests/real/lib/lib.sh"
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
small="--segment 64K --trail 16K"
node 1 --cluster "$list" --new $small --checkpoint 16K --eager
for i in 2 3; do node $i --cluster "$list" --new $small; done
mkdir -p "$M"
q mount --pidfile "$WORK/m.pid" --log "$WORK/m.log" "$C" "$M"
mkdir "$M/dir"
for i in $(seq 40); do
    echo "line $i of many" >> "$M/lines"
    echo "$i" > "$M/dir/$i"
done
head -c 5000 /dev/zero | tr '\0' x > "$M/big"
for i in $(seq 20); do printf 'y%s' "$i" | dd of="$M/big" bs=7 seek=$((i * 50)) conv=notrunc status=none; done
ln "$M/lines" "$M/other"
ln -s big "$M/link"
chmod 640 "$M/big"
rm "$M/dir/7"
listing "$M" > "$D/listing"
umount "$M"
agree
for i in 1 2 3; do end $i; done
grep -q "checkpoint at" "$D/log/n1" || die "node 1 has no checkpoint"
rm -f "$D"/n?/lock
tar -cJf "$WORK/old.tar.xz" -C "$D" n1 n2 n3 listing
