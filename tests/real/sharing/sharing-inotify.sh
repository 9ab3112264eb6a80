#!/usr/bin/env bash
# limit: 400
# With -o inotify on both mounts, verify and the tests of shared names pass while every change is replayed.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
# Before Linux 6.6, verify needs -o strict, because a read can see a running write in the page cache.
if printf '6.6\n%s\n' "$(uname -r)" | sort -VC; then mount_twice -o inotify; else mount_twice -o inotify,strict; fi
MOUNT_OPTIONS=inotify run_python names
q verify --time "$(sized 6s 60s)" "$MOUNT_A" "$MOUNT_B"
for mount in "$MOUNT_A" "$MOUNT_B"; do
    q stats --json "$mount" | grep -q '"inotify_events": [1-9]' || die "$mount has replayed nothing"
done
unmount_both
down
