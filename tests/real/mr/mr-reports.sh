#!/usr/bin/env bash
# A job reports crashed stages and cut CSV fields, skips bad cells, and ships directories.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_reports.py"
