#!/usr/bin/env bash
# limit: 400
# writeback: long
# Names and pages that the kernel has cached are never stale.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python loans.Visibility loans.Pages
q verify --time 2s --only quiet "$MOUNT_A" "$MOUNT_B"
expect 2 'pagecache cannot be combined' q mount -o pagecache,strict "$D" "$WORK/a"
unmount_both
down
