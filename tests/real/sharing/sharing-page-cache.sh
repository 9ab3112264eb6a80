#!/usr/bin/env bash
# limit: 300
# writeback: yes
# Programs that read through the kernel's pages, as all do before Linux 6.6, can be interrupted and fetch their data once.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
if printf '6.6\n%s\n' "$(uname -r)" | sort -VC; then option=pagecache; else option=rw; fi
mount_twice -o $option
run_python page_cache

if [ $option = rw ]; then
    say "verify names the kernel, and its advice works"
    verify() { q verify --only overwrite "$@" "$MOUNT_A" "$MOUNT_B"; }
    expect 1 "Linux [0-9].* reads $MOUNT_A through its page cache.* -o strict" verify --time 20s
    unmount_both
    for point in "$MOUNT_A" "$MOUNT_B"; do mount_at -o strict "$D" "$point"; done
    verify --time 1s
fi
unmount_both
down
