#!/usr/bin/env bash
# The case backup-chains with compression.
COMPRESSION=on exec bash "$TOP/tests/real/backup/backup-chains.sh"
