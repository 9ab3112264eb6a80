#!/usr/bin/env bash
# The built-in applications and Hadoop streaming conventions give the right results.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_programs.py"
