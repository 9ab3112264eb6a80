#!/usr/bin/env bash
# limit: 300
# The case shell-tools with compression.
COMPRESSION=on exec bash "$TOP/tests/real/fs/shell-tools.sh"
