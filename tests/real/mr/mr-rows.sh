#!/usr/bin/env bash
# limit: 300
# A job accounts for every row, also after kills, and a file has one reading.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_rows.py" "$@"
