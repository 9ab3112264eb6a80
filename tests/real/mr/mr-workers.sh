#!/usr/bin/env bash
# The output does not depend on the worker: the environment, chains, --file and TMPDIR. Also --slots, --wait and messages.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
mkdir tmp
TMPDIR=$WORK/tmp python3 -B "$TOP/tests/real/mr/mr_workers.py"
