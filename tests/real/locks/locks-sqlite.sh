#!/usr/bin/env bash
# limit: 400
# writeback: yes
# SQLite databases stay consistent when several mounts use them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
second_mount
victim=$(leader)
python3 -B "$TOP/tests/real/locks/bank.py" "$M" "$WORK/m2" "$(pid_of "$victim")"
[ "$(field "$victim" answered)" = False ] || die "the leader was not killed"
