#!/usr/bin/env bash
# limit: 600
# release: 0.3.0
# An interrupted rebuild continues while the other nodes run 0.3.0.
RELEASE=0.3.0 exec bash "$TOP/tests/real/disks/rebuild.sh"
