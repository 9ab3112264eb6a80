#!/usr/bin/env bash
# The case backup-chains with compression.
# tier: gate
COMPRESSION=on exec bash "$TOP/tests/real/backup/backup-chains.sh"
