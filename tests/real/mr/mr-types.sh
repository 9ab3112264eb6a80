#!/usr/bin/env bash
# tier: gate
# A column has one type, lines are bytes, a damaged line is a bad row, and ordinary tables are not refused.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_types.py" "$@"
