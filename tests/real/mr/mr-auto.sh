#!/usr/bin/env bash
# --split-size auto and --reducers auto fit the tasks to the workers, and a job says why its workers were idle.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_auto.py"
