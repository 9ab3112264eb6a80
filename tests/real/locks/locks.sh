#!/usr/bin/env bash
# limit: 400
# writeback: long
# tier: gate
# flock, POSIX and OFD locks on one mount and across two, and the locks command.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
second_mount
QUORUMFS_CLUSTER=$D python3 -B "$TOP/tests/real/locks/semantics.py" "$M" "$WORK/m2" "$WORK"

say "unmounting returns delegations"
flock "$WORK/m2/last" true
until_ok 10 umount "$WORK/m2"
flock -n "$M/last" true
refute grep evicting "$D"/log/*
agree
down
