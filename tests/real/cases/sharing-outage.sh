#!/usr/bin/env bash
# limit: 300
# writeback: long
# Signals during an outage, and SIGKILL for the mount process.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/sharing/run.sh"
mount_twice -o norestart
run_python outage killed
