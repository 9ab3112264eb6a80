#!/usr/bin/env bash
# limit: 200
# With write-back, the deletion of a journal and syncfs(2) are commits, and other deletions stay local.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
cd "$WORK"
mkdir a b plain
q mount -o writeback --pidfile a.pid --log a.log "$D" a
cc -shared -fPIC -o kernel.so "$TOP/tests/real/fs/syncfs_kernel.c"
export SYNCFS_ACCEPTED=$WORK/accepted
LD_PRELOAD=$WORK/kernel.so q mount -o nowriteback "$D" plain
refute test -e accepted
LD_PRELOAD=$WORK/kernel.so q mount -o writeback "$D" b
[ -e accepted ] || die "the mount has not asked for SYNCFS"
PYTHONPATH=$TOP/tests/real/restart:$PYTHONPATH python3 -B "$TOP/tests/real/fs/writeback_commits.py"
