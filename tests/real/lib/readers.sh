# shellcheck shell=bash
# readers.sh - for cases about shared locks on new/file and upgraded/file, which are in two mounts of the cluster $C.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1)

commits() { q status --json -C "$C" | jq '[.. | .commit? | numbers] | max'; }
# Takes 200 shared locks on each of two mounts, and succeeds if that has cost few log entries.
reading_is_local() {
    local before
    before=$(commits)
    python3 - <<'END' || die "a shared lock has failed"
import fcntl
files = [open("new/file"), open("upgraded/file")]
for operation in [fcntl.LOCK_SH | fcntl.LOCK_NB, fcntl.LOCK_UN] * 200:
    for file in files:
        fcntl.flock(file, operation)
END
    (($(commits) - before < 50))
}
