#!/usr/bin/env bash
# release: 0.11.0
# The previous release restores a volume without scheduled snapshots with its other options, and keeps it in snapshots.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
old=$("$TOP/tests/real/old/build.sh" 0.11.0)
up --nodes 1 >/dev/null
export QUORUMFS_CLUSTER=$D
q volume create /db --no-scheduled-snapshots --no-user-quotas --retained 1M
q snapshot schedule --daily 1 >/dev/null
until_ok 30 sh -c "ls -d $M/.snapshots/daily-*"
q backup "$WORK/live.tar"
q backup --snapshot "$(ls "$M/.snapshots")" "$WORK/scheduled.tar"
settings() { q volume export | jq -c ".volumes[] | select(.path == \"$1\") | [.snapshots, .user_quotas, .max_retained_bytes]"; }
for archive in live scheduled; do
    "$old" restore --to "/$archive" "$WORK/$archive.tar"
    expect 0 '^\[true,false,1048576\]$' settings "/$archive/db"
done
