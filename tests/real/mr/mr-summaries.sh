#!/usr/bin/env bash
# The reducers count, min, max and mean are exact, combine by themselves, and yield to a user's program of their name.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_summaries.py"
