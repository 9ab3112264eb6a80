#!/usr/bin/env bash
# limit: 600
# writeback: long
# inotify: long
# ACLs, set-id bits, capabilities, inode flags, whiteouts, O_TMPFILE and file times behave on two mounts as on ext4.
. "$TOP/tests/real/lib/lib.sh"
mkdir "$WORK/ext4"
truncate -s 64M "$WORK/image"
mkfs.ext4 -q -I 256 "$WORK/image"
mount -o loop,nodev "$WORK/image" "$WORK/ext4" || skip "cannot mount an ext4 image on a loop device"
up
second_mount
python3 "$TOP/tests/real/fs/attributes.py" "$WORK/ext4" "$M" "$WORK/m2" "$(sized 25 300)"
replayed "$M" "$WORK/m2"
agree
