#!/usr/bin/env bash
# limit: 120
# tier: gate
# On the last disk, a bad page of compressed data costs only its file.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
C=$D COMPRESSION=''
up --compression
mkdir expected exported
for name in a b c; do
    # lz4 stores the start of a block literally.
    { echo "Marker-$name" && log_lines 900000; } >"expected/$name"
    dd if="expected/$name" of="$M/$name" bs=1M conv=fsync status=none
done
agree
stores_below "$C" 900000 || die "the files are not compressed"
down

grep -raboF Marker-b "$D/n1" >places
while IFS=: read -r file offset _; do
    dd if=/dev/zero of="$file" bs=4096 seek=$((offset / 4096 + 5)) count=1 conv=notrunc status=none
done <places
expect 7 "lost data: b$" q backup --from-survivor "$D/n1" --skip-damaged one.tar
tar -xf one.tar -C exported
for name in a c; do cmp "expected/$name" "exported/$name"; done
refute test -e exported/b

say "a second survivor supplies the page"
q backup --from-survivor "$D/n1" --from-survivor "$D/n2" both.tar
tar -xOf both.tar b | cmp - expected/b
