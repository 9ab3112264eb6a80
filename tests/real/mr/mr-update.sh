#!/usr/bin/env bash
# tier: gate
# `mr each --update` runs only what changed, and equals a fresh run after any changes and kills.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_update.py"
