#!/usr/bin/env bash
# The reducer sum combines by itself and stays exact, and its fast path reads rows as the general one does.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_sums.py"
