#!/usr/bin/env bash
# `mr each` names its outputs, reports failures and keeps finished files.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_each.py"
