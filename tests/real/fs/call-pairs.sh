#!/usr/bin/env bash
# tier: gate
# writeback: gate
# limit: 300
# No pair of calls that change names or attributes makes a mount wait for a timer. A wait that another mount causes is counted.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
pairs() { python3 "$TOP/tests/real/fs/call_pairs.py" "$@"; }
mkdir "$D"
mount -t tmpfs none "$D"
up --nodes 1 --no-mount
mkdir -p "$M"
q mount -o writeback "$D" "$M"
pairs prepare "$M"
sync "$M"
umount "$M"

mount_at "$D" "$M"
pairs run "$M" "$(sized 2 30)"
expect 0 '^timers +0 calls' q stats "$M"

say "the kernel keeps a working directory that another mount has moved, so its lookup waits"
second_mount
mkdir -p "$M/from/used" "$M/to"
(cd "$M/from/used" && mv "$WORK/m2/from/used" "$WORK/m2/to" && stat "$M/to/used")
expect 0 '^timers +[1-9][0-9]* calls' q stats "$M"
umount "$M" "$WORK/m2"
down
