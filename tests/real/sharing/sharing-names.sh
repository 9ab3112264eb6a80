#!/usr/bin/env bash
# limit: 300
# writeback: yes
# Renames and removals cause no ESTALE.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python names
unmount_both
down
