#!/usr/bin/env bash
# tier: gate
# Jobs read stdin and print their result without leaving files, and --resume confirms only the last run.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_pipes.py" "$@"
