#!/usr/bin/env bash
# limit: 300
# tier: gate
# The bands and data disks of five members that release 0.10.0 wrote are taken over, and still survive two losses. Its
# backup is restored, and the directories of three members give back every file.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
mkdir fixture
tar -xJf "$TOP/tests/fixtures/five-0.10.0.tar.xz" -C fixture
for n in {1..5}; do
    disk "$n" 24M
    filesystem "/run/store$n" 32M
    cp -a "fixture/n$n" "$D"
    cp -a "fixture/store$n" /run
done
C=$(for n in {1..5}; do addr "$n"; done | paste -sd,)
start() { for n in "$@"; do run_node "$n" --store "/run/store$n"; done; }
sums() { grep -a '^[0-9a-f]\{64\}'; }

say "three stopped members give back every file"
survivors=()
for n in 1 2 3; do survivors+=(--from-survivor "$D/n$n" --store "/run/store$n"); done
q backup "${survivors[@]}" files.tar
mkdir tree
tar -xf files.tar -C tree --warning=no-unknown-keyword
listing tree | sums | diff <(sums <fixture/listing) -

start {1..5}
healthy
placed 3
holds "copies == 3 and all(0 < m['held_bytes'] < bytes_by_copies[3] for m in members)"

for pair in "1 2" "3 5"; do
    read -ra lost <<<"$pair"
    say "everything is readable without the nodes $pair"
    for n in "${lost[@]}"; do end "$n"; done
    point=$WORK/without${lost[0]}
    mount_cluster "$point"
    listing "$point" | diff fixture/listing -
    listing "$point/.snapshots" | diff fixture/snapshots -
    umount "$point"
    start "${lost[@]}"
    healthy
done
agree

say "the backup gives the same files"
q restore -C "$C" --to restored fixture/backup.tar
mount_cluster "$M"
listing "$M/restored" | diff fixture/listing -
