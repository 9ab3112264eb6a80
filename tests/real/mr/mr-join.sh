#!/usr/bin/env bash
# limit: 300
# The built-in join equals SQLite's with either method, stays within --memory, survives kills, and works in a chain.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_join.py" "$@"
