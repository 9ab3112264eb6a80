#!/usr/bin/env bash
# `mr each` names its outputs, reports failures and keeps finished files.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_each.py"
