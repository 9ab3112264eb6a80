#!/usr/bin/env bash
# limit: 400
# writeback: long
# The kernel never judges a call by old permissions.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python permissions
expect 0 '^modes *passed' q verify --time 3s --only modes "$MOUNT_A" "$MOUNT_B"

say "a mount that may not open file handles reaches its inodes by their names"
umount "$MOUNT_B"
setpriv --bounding-set -dac_read_search "$QFS" mount "$D" "$MOUNT_B"
run_python permissions.Permissions
unmount_both
down
