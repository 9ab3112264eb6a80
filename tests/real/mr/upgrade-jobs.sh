#!/usr/bin/env bash
# tier: gate
# The jobs of releases before 0.14.0 are refused, and what they have finished is kept.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
python3 -B "$TOP/tests/real/mr/old_jobs.py" "$@"
