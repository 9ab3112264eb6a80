#!/usr/bin/env bash
# limit: 100
# tier: gate
# Opens data directories that release 0.3.0 wrote (batch 4, image 5, meta 3).
FIXTURE=0.3.0 exec bash "$TOP/tests/real/upgrade/upgrade.sh"
