#!/usr/bin/env bash
# limit: 300
# writeback: long
# alone: yes
# ls -l makes at most 1.3 FUSE requests for each file, and du 0.6. rm -r borrows names only in the default mode.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python loans.Requests
unmount_both
down
