#!/usr/bin/env bash
# MapReduce reads text variants, compressed files, CSV and many small files correctly.
. "$TOP/tests/real/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr_input.py"
