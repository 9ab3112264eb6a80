#!/usr/bin/env bash
# limit: 600
# The case matrix-cluster-bytes with compression.
COMPRESSION=on exec bash "$TOP/tests/real/space/matrix-cluster-bytes.sh"
