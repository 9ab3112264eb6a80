#!/usr/bin/env bash
# tier: gate
# Totals, titles, formats of times and zones each have one rule, and the first advice gives the right result.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_rules.py" "$@"
