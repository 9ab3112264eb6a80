#!/usr/bin/env bash
# Jobs read the logs that servers write, and answer everyday questions about them in one command.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_logs.py" "$@"
