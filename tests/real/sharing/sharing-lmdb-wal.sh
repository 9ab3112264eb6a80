#!/usr/bin/env bash
# limit: 300
# writeback: yes
# inotify: long
# LMDB and SQLite in WAL mode run with several processes on one mount.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o rw
run_python lmdb_store sqlite_wal
unmount_both
down
