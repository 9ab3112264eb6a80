#!/usr/bin/env bash
# limit: 900
# tier: long
# release: 0.6.0
# The standby of a pairing is upgraded while the other side runs release 0.6.0.
UPGRADED_FIRST=vault exec bash "$TOP/tests/real/upgrade/upgrade-standby.sh"
