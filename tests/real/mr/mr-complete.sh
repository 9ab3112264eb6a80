#!/usr/bin/env bash
# writeback: long
# A job leaves nothing out in silence, a chain passes on exactly its records, and --replace keeps volumes and access.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck disable=SC2119
up
M=$M TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_complete.py"
down
