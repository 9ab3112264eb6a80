#!/usr/bin/env bash
# release: 0.14.0
# The interrupted jobs of the previous release resume, and its workers are refused.
. "$TOP/tests/real/lib/lib.sh"
OLD=${OLD:-$("$TOP/tests/real/old/build.sh" 0.14.0)}
OLD=$OLD TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/previous_jobs.py" "$@"
