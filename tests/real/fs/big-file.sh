#!/usr/bin/env bash
# limit: 900
# writeback: long
# A large file written, read back, truncated, deleted; its space comes back on the nodes' disks by itself.
. "$TOP/tests/real/lib/lib.sh"
up
used() { du -s -k --apparent-size "$D"/n1 "$D"/n2 "$D"/n3 | awk '{s += $1} END {print int(s / 1024)}'; }
before=$(used)
head -c "$(sized 512M 1G)" /dev/urandom > "$WORK/big"
cp "$WORK/big" "$M/big"; sync "$M/big"
echo "$(used) MiB on three disks with the file"
want=$(sha256sum < "$WORK/big"); want_head=$(head -c 100M "$WORK/big" | sha256sum); rm "$WORK/big"
[ "$(sha256sum < "$M/big")" = "$want" ] || die "contents"
umount "$M"; q down --dir "$D"; up
[ "$(sha256sum < "$M/big")" = "$want" ] || die "contents after a restart"
truncate -s 100M "$M/big"; [ "$(stat -c %s "$M/big")" = 104857600 ]
[ "$(sha256sum < "$M/big")" = "$want_head" ] || die "contents after truncation"
freed() { [ "$(used)" -lt $1 ]; }
# In segments of 16 MiB, each node may keep 10 spares, and 8 for the trail and the log since its last checkpoint.
kept=$((3 * 18 * 16 + 1))
say "truncated to 100 MiB: the space comes back"
until_ok 120 freed $((kept + 3 * (100 + 64 + 16)))      # Compaction leaves 64 MiB of dead data.
rm "$M/big"
say "deleted"
until_ok 120 freed $kept
echo "$before MiB before, $(used) MiB at the end"
agree; down
