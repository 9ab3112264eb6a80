#!/usr/bin/env bash
# tier: gate
# Sorts, summaries and conditions read a named column alike, and a job reports each doubtful reading.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_cells.py" "$@"
