#!/usr/bin/env bash
# limit: 300
# The case snapshots with compression.
COMPRESSION=on exec bash "$TOP/tests/real/backup/snapshots.sh"
