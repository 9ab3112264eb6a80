#!/usr/bin/env bash
# limit: 200
# Guessed cuts in CSV files and rows dropped for --limit change no result.
. "$TOP/tests/real/lib/lib.sh"
export FAILPOINTS="${QFS%/*}/tests/failpoint/quorumfs-failpoints"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_shortcuts.py" "$@"
