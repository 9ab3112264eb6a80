#!/usr/bin/env bash
# MapReduce reads each file once and each record exactly, knows columns by name, and skips bad records in linear time.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
second_mount
export M M2=$WORK/m2 D
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_records.py"
