#!/usr/bin/env bash
# limit: 300
# tsan: yes
# Stores on small filesystems: one node with an unmounted, a read-only, an added and a retired disk, and three nodes of
# which one has a disk that dies and is replaced.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
options=(--segment 512K --checkpoint 1M --trail 64K --no-defrag)

# The disks are mounted on $WORK/NAME from $WORK/media/NAME, so that unmounting keeps their contents.
plug() { mount --bind "$WORK/media/$1" "$WORK/${2:-$1}"; }
new_disk() {
    mkdir -p "$WORK/media/$1" "$WORK/$1"
    mount -t tmpfs -o "size=$2" none "$WORK/media/$1"
    plug "$1"
}
# disk NODE NAME KEY prints a value of a store's status.
disk() {
    q status -C "$C" --json | python3 -c 'import json, sys
node = [m for m in json.load(sys.stdin)["members"] if m["id"] == int(sys.argv[1])][0]
print([d for d in node["disks"] if d["path"] == sys.argv[2]][0][sys.argv[3]])' "$1" "$WORK/$2" "$3"
}
is() { [ "$(disk "$1" "$2" state)" = "$3" ]; }
uses() { [ "$(disk "$1" "$2" used_bytes)" -ge "$3" ]; }
start() {
    local n=$1 name stores=()
    shift
    for name in "$@"; do stores+=(--store "$WORK/$name"); done
    node "$n" "${options[@]}" "${stores[@]}"
}
is_empty() { [ -z "$(ls -A "$1")" ] || die "$1 was written to: $(ls -A "$1")"; }
put_values() { for i in $(seq "$1" "$2"); do q kv -C "$C" --timeout 60s put "v$i" "@$WORK/value"; done; }
has_values() { for i in $(seq "$1"); do q kv -C "$C" --timeout 60s get "v$i" | cmp -s - "$WORK/value" || return 1; done; }
head -c 2000000 /dev/urandom >"$WORK/value"

say "wrong options"
node_with() { q node --id 1 --data "$D/n1" --listen "$(addr 1)" --validate "$@"; }
expect 2 "given twice" node_with --store "$WORK/a" --store "$WORK//./a/"
expect 2 "it is the data directory" node_with --store "$D/n1/"
expect 2 "path is empty" node_with --store ""
expect 2 "more than 255 bytes" node_with --store "/$(printf 'x%.0s' $(seq 255))"

say "an existing node gets stores once their disks are mounted, and takes more than its data disk holds"
mkdir -p "$D/n1"
mount -t tmpfs -o size=16M none "$D/n1"
new_disk a 24M
new_disk b 24M
C=$(addr 1)
node 1 "${options[@]}" --cluster "1=$C" --new
put_values 1 2
end 1
umount "$WORK/a" "$WORK/b"
touch "$WORK/a/new"
printf 'none %s tmpfs nofail 0 0\n' "$WORK/a" "$WORK/b" >"$WORK/fstab"
LIBMOUNT_FSTAB=$WORK/fstab start 1 a b b/inner
for name in a b b/inner; do until_ok 30 is 1 $name missing; done
expect 0 "is not mounted; mount its disk.*touch $WORK/a/use-this-filesystem" q status -C "$C"
rm "$WORK/a/new"
for name in a b; do
    is_empty "$WORK/$name"
    plug $name
done
for name in a b b/inner; do until_ok 30 is 1 $name ok; done
touch "$WORK/b/inner/retire"
until_ok 30 is 1 b/inner retired
put_values 3 12
until_ok 30 uses 1 a 9000000
until_ok 30 uses 1 b 9000000
[ "$(field 1 disk_total)" = $((64 << 20)) ] || die "the disks have $(field 1 disk_total) bytes in all"

say "a disk is not mounted at the start, and comes later"
end 1
umount "$WORK/b"
start 1 a b
until_ok 30 is 1 b missing
put_values 13 14
refute has_values 14
is_empty "$WORK/b"
plug b
until_ok 30 is 1 b ok
has_values 14 || die "the disk did not give its data back"

say "the disks change places, and one is added"
end 1
umount "$WORK/a" "$WORK/b"
plug a b
plug b a
new_disk added 48M
start 1 added b a
until_ok 30 is 1 added ok

say "one retires"
touch "$WORK/a/retire"
until_ok 60 is 1 a retired
until_ok 10 umount "$WORK/a"

say "the other has become read-only"
end 1
mount -o remount,bind,ro "$WORK/b"
start 1 added b
until_ok 30 is 1 b failed
until_ok 60 umount "$WORK/b"
end 1
start 1 added
has_values 14 || die "data was lost with the disks that were emptied"
is_empty "$WORK/a"
end 1

say "a disk of one of three nodes dies"
C=$(addr 2),$(addr 3),$(addr 4)
options+=(--cluster "2=$(addr 2),3=$(addr 3),4=$(addr 4)" --new)
new_disk d 32M
mkdir "$WORK/e"
truncate -s 40M "$WORK/image"
mkfs.ext4 -q -m 0 -O ^has_journal "$WORK/image"
mount -o loop "$WORK/image" "$WORK/e" || skip "cannot mount an ext4 image on a loop device"
start 2 d e
start 3
start 4
put_values 1 8
until_ok 30 uses 2 e 4000000
pid=$(pid_of 2)
if [ "${TIER:-}" = long ]; then
    fsfreeze --freeze "$WORK/e"
    put_values 9 10
    until_ok 60 is 2 e hanging
    fsfreeze --unfreeze "$WORK/e"
    until_ok 30 is 2 e ok
fi
# EXT4_IOC_SHUTDOWN makes all further operations fail with EIO.
python3 -c 'import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))' "$WORK/e"
until_ok 30 is 2 e failed
until_ok 60 uses 2 d 13000000
complete() { [ "$(field 2 file_data)" = complete ]; }
until_ok 60 complete
until_ok 30 grep -q "fetched [0-9]* bytes of file data" "$D/log/n2"

say "it is replaced"
until_ok 30 umount "$WORK/e"
new_disk e 48M
until_ok 30 is 2 e missing
is_empty "$WORK/e"
touch "$WORK/e/new"
until_ok 30 is 2 e ok
put_values 9 11
until_ok 30 uses 2 e 1000000
has_values 11 || die "data was lost with the dead disk"
[ "$(pid_of 2)" = "$pid" ] && kill "$pid"
exits_with 0 "$pid"
