#!/usr/bin/env bash
# limit: 100
# tier: gate
# Opens data directories that release 0.1.0 wrote (batch 2, image 3). upgrade.sh alone covers the formats before those.
FIXTURE=0.1.0-release exec bash "$TOP/tests/real/upgrade/upgrade.sh"
