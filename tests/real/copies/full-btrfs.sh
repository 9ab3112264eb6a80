#!/usr/bin/env bash
# limit: 300
# Another program fills the btrfs disk of all nodes. They keep serving reads and deletions, refuse writes, restart, and
# accept writes again when space returns.
. "$TOP/tests/real/lib/lib.sh"
disk=$WORK/disk
D=$disk/c M=$WORK/m
addr() { echo "unix:$WORK/n$1.sock"; }
C=$(addr 1),$(addr 2),$(addr 3)
kv() { q kv -C "$C" --timeout 60s "$@"; }
grep -qw btrfs /proc/filesystems || modprobe btrfs || skip "this kernel has no btrfs"
mkdir "$disk" "$M" "$WORK/log"
truncate -s 256M "$WORK/image"
mkfs.btrfs -q -m single "$WORK/image"
mount -o loop "$WORK/image" "$disk"
mkdir "$D"
ln -s "$WORK/log" "$D/log"

start() { for i in 1 2 3; do node "$i" --cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --segment 1M "$@"; done; }
stop() { for i in 1 2 3; do end "$i"; done; }
fill() {
    touch "$disk/filler"
    for size in 16M 1M 64K; do
        while fallocate -o "$(stat -c %s "$disk/filler")" -l "$size" "$disk/filler" 2>/dev/null; do :; done
    done
    sync -f "$disk"
    expect 1 "No space left" dd if=/dev/urandom of="$disk/filler" bs=4k oflag=append conv=notrunc
}
unfill() { rm "$disk/filler"; sync -f "$disk"; }
refused() { ! dd if=/dev/zero of="$M/refused" bs=4k count=1 conv=fsync 2>"$WORK/error" && grep -q "No space left" "$WORK/error"; }
reserve_files() { find "$D" -name '.reserve-*' | wc -l; }
# serves PREFIX checks reads, refusals and the deletion of the files PREFIX*.
serves() {
    mount_at --pidfile "$WORK/m.pid" --log "$WORK/log/mount" "$C" "$M"
    cmp "$WORK/value" "$M/value"
    until_ok 30 refused
    rm "$M/$1"*
    umount "$M"
    agree
}
survives() {
    for name in {a,b}{1..10}; do kv put "$name" x; done
    fill
    serves a
    stop
    fill
    start
    serves b
}

head -c 500000 /dev/urandom >"$WORK/value"
start --new
kv put value "@$WORK/value"
complete=$(reserve_files)

say "a file that was written without an allocation, like a checkpoint of 0.7.0, is not reserved as it is"
stop
for i in 1 2 3; do
    rm -f "$D/n$i"/tmp-*
    head -c 4096 /dev/urandom >"$D/n$i/tmp-ckpt"
done
start
is_overwritten_in_place() { lsattr -l "$1" | grep -q No_COW && [ "$(stat -c %s "$1")" -gt 4096 ]; }
for i in 1 2 3; do until_ok 20 is_overwritten_in_place "$D/n$i/tmp-ckpt"; done

say "files are overwritten in place, so the nodes need no reserve"
rm "$D"/n?/.reserve-*
survives
unfill
until_ok 60 kv put after "@$WORK/value"

say "copy-on-write files, as on ZFS or from 0.1.0, use the reserve"
stop
for file in "$D"/n?/*; do
    dd if="$file" of="$D/copy" bs=1M status=none
    mv "$D/copy" "$file"
done
start
[ "$(reserve_files)" = "$complete" ] || die "the reserve is incomplete"
survives
[ "$(reserve_files)" -lt "$complete" ] || die "the reserve was not used"
unfill
refilled() { kv put after "@$WORK/value" && [ "$(reserve_files)" = "$complete" ]; }
until_ok 60 refilled

say "a snapshot holds both the files and the reserve, so changes wait for space"
btrfs -q subvolume snapshot -r "$disk" "$disk/snapshot"
for log in "$WORK"/log/n?; do : >"$log"; done
stalled() {
    fill
    q kv -C "$C" --timeout 1s delete absent || true
    grep -q "waiting until space is freed" "$WORK"/log/n?
}
until_ok 60 stalled
unfill
until_ok 60 kv put last "@$WORK/value"
agree
kv get value | cmp - "$WORK/value"
stop
until_ok 20 umount "$disk"
rm "$WORK/image"
