#!/usr/bin/env bash
# limit: 300
# tier: long
# release: 0.7.0
# Release 0.7.0 reads compressed files.
RELEASE=0.7.0 exec bash "$TOP/tests/real/upgrade/compression-old.sh"
