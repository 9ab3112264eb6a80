#!/usr/bin/env bash
# limit: 300
# tier: gate
# The compressed files, snapshots and data disks that release 0.9.0 wrote are taken over, and its backup is restored.
RELEASE=0.9.0 exec bash "$TOP/tests/real/upgrade/upgrade-0.4.0.sh"
