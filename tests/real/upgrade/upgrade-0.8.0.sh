#!/usr/bin/env bash
# limit: 300
# tier: gate
# The thin entries, bands and stores that release 0.8.0 wrote are taken over, with the same number of copies.
RELEASE=0.8.0 exec bash "$TOP/tests/real/upgrade/upgrade-0.4.0.sh"
