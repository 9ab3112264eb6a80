#!/usr/bin/env bash
# tier: gate
# limit: 600
# tsan: yes
# writeback: yes
# Direct writes to one file run in parallel and stay linearizable, also across a crash or an upgrade of the mount.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
ROUNDS=$(sized 100 2000) python3 "$TOP/tests/real/restart/direct_writes.py" -v
down
