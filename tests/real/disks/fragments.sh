#!/usr/bin/env bash
# limit: 300
# Fragmented files have the right size in du, are rewritten unnoticed, and survive truncation followed by a crash.
. "$TOP/tests/real/lib/lib.sh"
up
mkdir "$WORK/m2"
q mount -o writeback --pidfile "$WORK/m2.pid" --log "$WORK/m2.log" "$D" "$WORK/m2"
head -c 1024000 /dev/urandom > log
# Write-back merges a write that continues the previous one, so the file is written backwards.
python3 -c 'import os, sys
data, fd = open("log", "rb").read(), os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT, 0o644)
for at in reversed(range(0, len(data), 100)): os.pwrite(fd, data[at:at + 100], at)
os.fsync(fd)' "$WORK/m2/log"
umount "$WORK/m2"
[ "$(du -k "$M/log" | cut -f1)" = 1000 ] || die "du reports $(du -k "$M/log")"
attributes() { stat -c '%i %s %b %a %x %y %z' "$M/log"; }
before=$(attributes)

say "discarded extents stay invisible after new writes and a crash"
cp log cut
cp "$M/log" "$M/cut"
for file in cut "$M/cut"; do
    truncate -s 300050 "$file"
    dd if=log of="$file" bs=100 seek=9000 count=20 conv=notrunc,fsync status=none
done
kill_node "$(leader)"
cmp cut "$M/cut"

say "the new leader rewrites both files"
settled() { [ "$(field "$(leader)" defrag_bytes)" -ge 1324050 ] || { sleep 1; false; }; }
until_ok 120 settled
down
up
cmp log "$M/log"
cmp cut "$M/cut"
[ "$(attributes)" = "$before" ] || die "the attributes changed from $before to $(attributes)"
[ "$(field "$(leader)" map_bytes)" -lt 50000 ] || die "the old extents are still in the map"
agree
down
