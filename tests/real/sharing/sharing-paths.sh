#!/usr/bin/env bash
# tier: gate
# limit: 400
# The mount tells this kernel's permission checks from stat(2). Paths through a directory that another mount fills then
# need no round trip, while its attributes, permissions and names stay exact.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
[ -e /proc/self/stack ] || skip "this kernel does not show stacks"
cd "$WORK" || exit
chmod 755 .
up --nodes 1 --no-mount
mkdir a b
for side in a b; do mount_at -o writeback --pidfile $side.pid --log $side.log "$D" $side; done
run_python paths.Walks
