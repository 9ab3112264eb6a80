#!/usr/bin/env bash
# limit: 400
# A write-back mount that has not crashed keeps what programs wrote: it applies its changes late or saves them in
# lost+found. A pause of the nodes revokes nothing, times never run backwards, and a forced exit names the files.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
up
for scenario in revoked $(sized "" expired) nodes_paused times shutdown; do
    say "$scenario"
    python3 -B "$TOP/tests/real/writeback/faults.py" "$scenario"
done
