#!/usr/bin/env bash
# limit: 400
# A voter's disk is full while writes continue, and then a second voter fails. Everything but new data keeps working.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand node,size=40M node,size=40M node,size=40M
head -c 4M /dev/urandom >original
reports() { q status -C "$C" >"$WORK/status" 2>&1 || true; grep -q "$1" "$WORK/status"; }

begin_shortage() {
    full=$(follower)
    until_ok 30 fills_up "$full"
    sleep 2 # The shortage outlasts a heartbeat, because one write in flight would exceed these small spares.
}
write_files() {
    cp original "$M/$1"
    fill_disk_of "$full"
    dd if=original of="$M/small" bs=16K count=100 oflag=sync status=none
    fill_disk_of "$full"
}
# serves FILE MOUNTPOINT
serves() {
    # shellcheck disable=SC2016 # The inner shell expands it.
    within 30 sh -c 'for _ in $(seq 300); do truncate -c -s -1 "$0" || exit; done' "$M/small"
    fill_disk_of "$full"
    mount_cluster "$2"
    within 20 cmp original "$2/$1"
    within 20 flock "$2/$1" true
    expect 1 "No space left" within 10 cp original "$M/refused"
}
# survives NODE FILE
survives() {
    end "$1"
    serves "$2" "$WORK/$2-before"
    end "$full"
    run_node "$full"
    serves "$2" "$WORK/$2-after"
    until_ok 30 fills_up "$full"
    refute reports commits-stalled
    advises cluster-full "Free space in the filesystems"
    refute has_remedy '[a-z-]+' "Delete files"
    within 20 rm "$M/small"
    rm "$D/n$full/other"
    until_ok 10 cp original "$M/after"
    run_node "$1"
    healthy
    cmp original "$M/$2"
}

say "the other follower fails"
begin_shortage
write_files first
stopped=$((6 - full - $(leader)))
expect 1 "not ok to stop" q member ok-to-stop "$stopped" -C "$C"
survives "$stopped" first

say "the leader fails, and the full voter has missed the writes"
begin_shortage
end "$full"
write_files second
run_node "$full"
survives "$(leader)" second

say "the map outgrows the full voter's files, so status advises only what helps"
begin_shortage
outgrows() {
    touch "$M/$(printf %0200d "$RANDOM")"{1..500}
    fill_disk_of "$full"
    reports "node $full has a full disk and cannot store new entries"
}
until_ok 90 outgrows
end $((6 - full - $(leader)))
until_ok 30 reports commits-stalled
for _ in $(seq 15); do
    sleep 1
    reports commits-stalled
    refute grep " s to catch up" "$WORK/status"
    refute grep "Delete files" "$WORK/status"
done
rm "$D/n$full/other"
until_ok 30 cp original "$M/after"
cmp original "$M/first"
