#!/usr/bin/env bash
# tier: gate
# --app summary, --where, --missing and --limit equal SQLite, are exact, and stay within --memory.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_summary_app.py" "$@"
