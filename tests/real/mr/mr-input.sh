#!/usr/bin/env bash
# MapReduce reads text variants, compressed files, CSV and many small files correctly.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_input.py"
