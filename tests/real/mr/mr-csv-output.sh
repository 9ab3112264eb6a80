#!/usr/bin/env bash
# CSV output has the cells of the result, for Python's csv module and for a spreadsheet, also after a crash.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
export M
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_csv_output.py"
