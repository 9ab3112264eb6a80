#!/usr/bin/env bash
# limit: 300
# writeback: long
# inotify: long
# With -o strict, reads and writes are atomic on every kernel.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o strict
run_python data
unmount_both
down
