#!/usr/bin/env bash
# Tables are read as people save them, and a doubtful one is refused.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_tables.py"
