#!/usr/bin/env bash
# tier: gate
# --replace deletes no foreign data, and --resume reuses only valid results.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_safety.py"
