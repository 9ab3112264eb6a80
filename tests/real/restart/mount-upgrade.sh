#!/usr/bin/env bash
# limit: 400
# writeback: yes
# An upgrade of the mount process keeps files, locks and waiters, and a failed one does no harm.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
PYTHONPATH=$TOP/tests/real/restart:$PYTHONPATH /usr/bin/python3 -B -m unittest -v upgrade
down
