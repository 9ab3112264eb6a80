#!/usr/bin/env bash
# limit: 300
# release: 0.10.0
# Release 0.10.0 starts on a data directory that has an SSD cache, and replaces the data. After the next upgrade, no copy from
# before is used. The other member stays on 0.10.0, which keeps the format level.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.10.0)
losetup --find >/dev/null 2>&1 || skip "there is no loop device"
filesystem images 1G
mkfs.ext4 -q images/slow 256M >/dev/null
mkdir slow files
mount -o loop images/slow slow
disk 1 512M
C=1=$(addr 1),2=$(addr 2) hot=$D/n1/hot
is_in_use() { q disk list -C "$C" | grep -Eq "^1 +store +ok"; }
start() {
    QFS=$1 run_node 1 --cluster "$C" --new --store "$WORK/slow/store"
    until_ok 60 is_in_use
    healthy
    q transfer 1 -C "$C"
}
has_moved() { ! grep -qs "$1" "$D"/n1/seg-* "$D"/n1/pay-*; }
# write_files MARK also pushes the files out of the log.
write_files() {
    for i in $(seq 20); do
        { echo "$1" && head -c 16000 /dev/urandom; } >"files/$i"
        q kv -C "$C" --timeout 60s put "files/$i" "@files/$i"
    done
    for i in $(seq 8); do head -c 512K /dev/zero | q kv -C "$C" --timeout 60s put filler -; done
    until_ok 60 has_moved "$1"
}
has_copies() { grep -rqs "$1" "$hot"; }
has_no_copies() { ! has_copies "$1"; }

QFS=$OLD run_node 2 --cluster "$C" --new
start "$QFS"
write_files FIRST-VERSION
until_ok 10 has_copies FIRST-VERSION
intact files
(($(field 1 ssd_cache_hits) > 0))

say "0.10.0 ignores the cache"
end 1
start "$OLD"
intact files
write_files SECOND-VERSION
has_copies FIRST-VERSION
intact files

say "the next upgrade deletes it, and small reads fill it again"
end 1
start "$QFS"
until_ok 10 has_no_copies FIRST-VERSION
intact files
until_ok 10 has_copies SECOND-VERSION
intact files
q scrub -C "$C"
end 1
end 2
