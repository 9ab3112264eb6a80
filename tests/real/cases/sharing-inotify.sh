#!/usr/bin/env bash
# limit: 400
# With -o inotify on both mounts, verify and the tests of shared names pass while every change is replayed.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/sharing/run.sh
. "$TOP/tests/real/sharing/run.sh"
mount_twice -o inotify
run_python names
q verify --time "$(sized 6s 60s)" "$MOUNT_A" "$MOUNT_B"
for mount in "$MOUNT_A" "$MOUNT_B"; do
    q stats --json "$mount" | grep -q '"inotify_events": [1-9]' || die "$mount has replayed nothing"
done
unmount_both
down
