#!/usr/bin/env bash
# A job suits its machines, and its advice about workers, hosts, the network and resuming works.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_idle.py"
