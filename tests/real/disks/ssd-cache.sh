#!/usr/bin/env bash
# limit: 300
# Small files, keys and the small reads of other members are served from --data while the data disk is the slower one. Bad copies
# are harmless, and good ones repair the data disk.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
losetup --find >/dev/null 2>&1 || skip "there is no loop device"
# An image in memory can flush almost as fast as the tmpfs of --data, so this one is on the machine's disk.
mkfs.ext4 -q image 256M >/dev/null
mkdir slow
mount -o loop image slow
disk 1 512M
C=1=$(addr 1) hot=$D/n1/hot store=$WORK/slow/store
is_in_use() { q disk list -C "1=$(addr 1)" | grep -Eq "^1 +store +ok"; }
start() {
    run_node 1 --cluster "$C" --new --store "$store" --http 127.0.0.1:7200 "$@"
    until_ok 30 is_in_use
}
restart() {
    umount "$M"
    end 1
    start "$@"
    mount_cluster "$M"
}
metric() { curl -s --noproxy '*' http://127.0.0.1:7200/metrics | awk -v name="quorumfs_ssd_cache_$1{" 'index($1, name) == 1 { print $2 }'; }
copied_kib() { du -sk "$hot" | cut -f1; }
copied_below() { (($(copied_kib) < $1)); }
has_moved() { ! grep -qs "$1" "$D"/n1/seg-* "$D"/n1/pay-*; }
age() {
    dd if=/dev/zero of="$M/filler" bs=1M count=4 conv=fsync status=none
    until_ok 60 has_moved "$1"
}
marked() { printf 'MARK%s' "$1"{,} && head -c "$2" /dev/urandom; }
spoil_in_place() {
    grep -aboH "$1" "${@:2}" | while IFS=: read -r file at _; do
        printf x | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
    done
}
small_files_are_right() { diff -r small "$M/small"; }

start
mount_cluster "$M"
mkdir small
for i in $(seq 40); do marked small 16000 >"small/$i"; done
cp -r small "$M/small"
marked key 16000 >value
q kv -C "$C" put key - <value
marked stream 8M >film
dd if=film of="$M/film" bs=32K conv=fsync status=none
age MARK

say "small files and keys have copies, and a film has none"
restart
small_files_are_right
q kv -C "$C" get key | cmp - value
(($(metric hits_total) > 0 && $(metric misses_total) == 0))
cmp film "$M/film"
copied_below 2000
expect 0 "SSD cache: [0-9.]+[KM], counted as free; hit rate [0-9]+%" q disk list -C "$C"
q disk list -C "$C" --json | jq -e '[.. | .ssd_cache? | objects] | length == 1 and .[0].size_bytes > 640000 and .[0].hits > 0'

say "a scrub finds damage beneath the copies, and repairs it from them"
spoil_in_place MARKsmall slow/store/pay-*
q scrub -C "$C"
(($(field 1 scrub_last_repaired) >= 40 && $(field 1 scrub_last_unrepaired) == 0))
expect 2 "a size such as 20G, or off" q node --ssd-cache some
restart --ssd-cache off
until_ok 10 copied_below 16
small_files_are_right
copied_below 16

say "small reads make copies again, and damaged or deleted ones are misses"
restart
small_files_are_right
until_ok 10 grep -rqs MARKsmall "$hot"
misses_damaged_copy() {
    local before
    before=$(metric misses_total)
    spoil_in_place MARKsmall "$hot"/hot-*
    q kv -C "$C" get small/7 | cmp - small/7 || die "a damaged copy was used"
    (($(metric misses_total) > before))
}
until_ok 30 misses_damaged_copy
rm -r "$hot"
touch "$hot"
restart
small_files_are_right
logged n1 "cannot list the SSD cache"
rm "$hot"

say "nothing is copied from a data disk that is as fast"
umount "$M"
end 1
filesystem fast 256M
cp -a slow/store fast/
store=$WORK/fast/store
start
mount_cluster "$M"
small_files_are_right
[ ! -e "$hot" ]
umount "$M"
end 1

say "the small reads of another member make copies, and its large ones do not"
rm -r "${D:?}"/n1/* slow/store
C=1=$(addr 1),2=$(addr 2) store=$WORK/slow/store
disk 2 256M
"$QFS" node --id 2 --data "$D/n2" --listen "$(addr 2)" --cluster "$C" --new --election "$ELECTION" "${tuning[@]}" 2>>"$D/log/n2" &
start --ssd-cache off
healthy
q copies 1 -C "$C"
mount_cluster "$M"
for i in $(seq 8); do cp -r small "$M/small$i" && head -c 1M film >"$M/large$i"; done
age MARK
placed 1
umount "$M"
end 1
start
healthy
q transfer 2 -C "$C"
for i in $(seq 8); do q kv -C "$C" get "large$i" | cmp - <(head -c 1M film); done
[ ! -e "$hot" ]
get_small() { for key in small{1..8}/{5,25}; do q kv -C "$C" get "$key" | cmp - "small/${key#*/}"; done; }
get_small
until_ok 10 grep -rqs MARKsmall "$hot"
get_small
(($(metric hits_total) > 0))
end 1
end 2
