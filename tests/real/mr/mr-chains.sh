#!/usr/bin/env bash
# tier: gate
# A chain gives the result of one job, with the separator, header and types of its columns.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_chains.py" "$@"
