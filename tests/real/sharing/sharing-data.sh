#!/usr/bin/env bash
# limit: 300
# writeback: yes
# inotify: long
# File data and mappings are coherent when several processes use each of two mounts.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python data.Fresh mappings
if printf "6.6\\n%s\\n" "$(uname -r)" | sort -VC; then
    run_python data.Atomic
else
    grep -q "mount with -o strict" "$D/log/mount-a" || die "the mount did not warn about this kernel"
fi
unmount_both
down
