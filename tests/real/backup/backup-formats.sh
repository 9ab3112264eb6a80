#!/usr/bin/env bash
# tier: gate
# A backup keeps every kind of file and attribute, works with tar, and reports damage.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 --writeback
QUORUMFS_CLUSTER=$D python3 -B "$TOP/tests/real/backup/formats.py"
