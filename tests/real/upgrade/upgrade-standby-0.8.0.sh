#!/usr/bin/env bash
# limit: 400
# tier: gate
# A pairing that release 0.8.0 wrote finishes its transfer, and continues without a new token or a comparison.
RELEASE=0.8.0 exec bash "$TOP/tests/real/upgrade/upgrade-standby.sh"
