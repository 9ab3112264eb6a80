#!/usr/bin/env bash
# limit: 300
# A member or a disk is not removed while space that fallocate has reserved needs it, and the preview says so.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node,size=400M node,size=400M node,size=400M
available() { df -m --output=avail "$M" | tail -1 | xargs; }
offers() { (($(available) > $1)); }
q copies 2 -C "$C" >/dev/null
filesystem "$WORK/disk1" 300M
q disk add "$WORK/disk1" --dir m1
until_ok 30 offers 380
fallocate -l "$(available)M" "$M/reserved"

refusal="reserved with fallocate would not fit. Nothing was changed"
expect 1 "would no longer fit" q member remove 3 -C "$C" --dry-run
expect 1 '"unbacked_bytes": [1-9]' q member remove 3 -C "$C" --dry-run --json
expect 1 "without node 3 .host3., .* $refusal" q member remove 3 -C "$C"
expect 1 "without node 3 .host3., .* $refusal" q leave --dir m3
expect 1 "without $WORK/disk1, .* $refusal" q disk remove "$WORK/disk1" --dir m1
expect 0 "would no longer fit" q disk remove "$WORK/disk1" --dir m1 --dry-run --force
seats_are "$C" "1:voter 2:voter 3:voter"

say "both work once the reservation is smaller, and it can still be written"
truncate -s 100M "$M/reserved"
q disk remove "$WORK/disk1" --dir m1
q member remove 3 -C "$C"
dd if=/dev/zero of="$M/reserved" bs=1M count=100 conv=notrunc,fsync status=none
