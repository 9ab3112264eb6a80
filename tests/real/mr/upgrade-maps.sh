#!/usr/bin/env bash
# release: 0.8.0
# A job that keeps map tasks of 0.8.0 has the right result, and reports no partial account.
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.8.0)
OLD=$OLD TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/old_maps.py" "$@"
