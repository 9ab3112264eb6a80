#!/usr/bin/env bash
# limit: 600
# The case standby-switch with compression.
COMPRESSION=on exec bash "$TOP/tests/real/standby/standby-switch.sh"
