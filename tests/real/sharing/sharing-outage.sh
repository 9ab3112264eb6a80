#!/usr/bin/env bash
# limit: 300
# writeback: long
# Signals during an outage, and SIGKILL for the mount process.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o norestart
run_python outage killed

say "the same kill with a restart"
mount_at --pidfile "$MOUNT_A.pid" --log "$D/log/mount-a" "$D" "$MOUNT_A"
RESTARTS=1 run_python killed
