#!/usr/bin/env bash
# tier: gate
# A restored chain of increments equals its source, for random trees whose paths are reused. A backup warns about a
# destination that is probably a mistake.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 --writeback
QUORUMFS_CLUSTER=$D SEEDS=${SEEDS:-$(sized 4 40)} python3 -B "$TOP/tests/real/backup/chains.py"
