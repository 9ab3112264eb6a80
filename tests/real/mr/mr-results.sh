#!/usr/bin/env bash
# A job gives what the shell pipeline gives, on any worker, or says why it does not.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_results.py"
