#!/usr/bin/env bash
# tier: gate
# Jobs read JSON Lines as Python does, and name each bad line and unknown path.
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_jsonl.py" "$@"
