#!/usr/bin/env bash
# limit: 400
# release: 0.10.0
# Paths through a busy directory stay exact through rollbacks and restores, on a frozen, killed or upgraded mount, on one
# that cannot read stacks, and beside a mount of 0.10.0.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
[ -e /proc/self/stack ] || skip "this kernel does not show stacks"
cd "$WORK" || exit
chmod 755 .
old=$("$TOP/tests/real/old/build.sh" 0.10.0)
mount_twice -o writeback
mkdir old
QFS=$old mount_at -o writeback --log old.log "$D" old
QUORUMFS_CLUSTER=$D run_python paths.Faults
