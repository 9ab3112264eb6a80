#!/usr/bin/env bash
# limit: 300
# writeback: long
# fallocate refuses what cannot fit and keeps what it grants free for its file, and df reports what the files use.
. "$TOP/tests/real/lib/lib.sh"
mib() { df -B1M --output="$1" "$M" | tail -1; }
uses() { [ "$(mib used)" -eq "$1" ]; }
no_space() {
    if "$@" 2>"$WORK/error"; then die "this command should have failed: $*"; fi
    grep -q "No space left" "$WORK/error" || die "$*: $(cat "$WORK/error")"
}
export LC_ALL=C
mkdir "$D"
mount -t tmpfs -o size=1200M none "$D"
up
for i in 1 2 3; do pid_of $i >"$WORK/n$i.pid"; done # cleanup unmounts $D before it reads the lock files
uses 0 || die "an empty filesystem uses $(mib used) MiB"
available=$(mib avail)
share=$((available * 3 / 4))
say "$available MiB are available"

no_space fallocate -l 1T "$M/huge"
[ "$(stat -c '%s %b' "$M/huge")" = "0 0" ] || die "a refused fallocate changed the file"

say "closing an unnamed file releases its reservation"
python3 -c 'import os, sys
file = os.open(sys.argv[1], os.O_TMPFILE | os.O_RDWR)
os.posix_fallocate(file, 0, 1 << 20)
os.fsync(file)
space = os.statvfs(sys.argv[1])
assert (space.f_blocks - space.f_bfree) * space.f_frsize == 1 << 20' "$M"
until_ok 30 uses 0

say "fallocate grants all that df offers"
fallocate -l "$(df -B1 --output=avail "$M" | tail -1 | xargs)" "$M/ballast"
rm "$M/ballast"
until_ok 30 uses 0

say "a reservation counts once"
fallocate -l ${share}M "$M/reserved"
fallocate -l ${share}M "$M/reserved"
[ "$(stat -c %b "$M/reserved")" = $((share * 2048)) ] || die "st_blocks does not include the reservation"
uses $share || die "df reports $(mib used) MiB used instead of $share"
no_space fallocate -l ${share}M "$M/second"

say "the reserved range can be written after another file has filled the filesystem"
# The nodes share the disk, so a follower that lags would leave its part to the filler.
fill() {
    while agree; do
        dd if=/dev/zero of="$M/filler" bs=1M count=4 oflag=append conv=notrunc,fsync status=none || return
    done
}
no_space fill
dd if=/dev/zero of="$M/reserved" bs=1M count=$share conv=notrunc,fsync status=none
rm "$M/filler" "$M/reserved"
until_ok 30 uses 0
down
rm "$WORK"/n?.pid
