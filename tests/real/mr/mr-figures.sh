#!/usr/bin/env bash
# limit: 200
# tier: gate
# Distinct counts, summaries that join, and jobs that end before their directory is complete.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_figures.py" "$@"
