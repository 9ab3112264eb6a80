#!/usr/bin/env bash
# Doing what a message of `mr` advises leads to the right result.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_advice.py"
