#!/usr/bin/env bash
# limit: 200
# A handled SIGHUP or SIGTERM fails no call, and a mount that cannot see its callers warns once.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/sharing.sh
. "$TOP/tests/real/lib/sharing.sh"
mount_twice -o writeback
run_python interrupts
unmount_both
