#!/usr/bin/env bash
# limit: 100
# tier: gate
# Opens data directories that release 0.2.0 wrote (batch 3, image 4, meta 2).
FIXTURE=0.2.0 exec bash "$TOP/tests/real/upgrade/upgrade.sh"
