#!/usr/bin/env bash
# limit: 300
# tier: long
# release: 0.2.0
# Release 0.2.0 reads compressed files.
RELEASE=0.2.0 exec bash "$TOP/tests/real/upgrade/compression-old.sh"
