#!/usr/bin/env bash
# limit: 400
# The verify command passes on a local directory, rejects bad arguments and fails on lost writes and broken locks.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# exits CODE TEXT ARGUMENT...: verify must exit with CODE and print TEXT.
exits() {
    local code=0
    q verify "${@:3}" >"$WORK/out" 2>&1 || code=$?
    cat "$WORK/out"
    [ $code = "$1" ] || die "verify ${*:3} exited with $code instead of $1"
    grep -q -- "$2" "$WORK/out" || die "verify ${*:3} did not print '$2'"
}
cd "$WORK"
mkdir local other m2
echo kept >local/file

exits 0 linearizable --time 1s local "$WORK/local"
grep '^modes *passed' out
expect 0 '^modes *not run' unshare --map-root-user "$QFS" verify --only modes local
expect 2 'run it as root' unshare --user "$QFS" verify --only modes local
exits 2 'same shared directory' local other
exits 2 'cannot enter' local absent
exits 2 'cannot create' local/file
exits 2 'give the directories'
exits 2 'needs a list of workloads' --only append,nothing local
exits 2 'needs a time' --time soon local
exits 2 'in total' --processes 200 local local

say "an interrupted run cleans up"
"$QFS" verify --time 100s local &
until_ok 30 compgen -G 'local/quorumfs-verify.*/*'
kill $!
exits_with 1 $!
[ "$(ls -A local) $(cat local/file)" = "file kept" ] || die "verify changed the directory: $(ls -A local)"

say "lost writes and locks that exclude nobody are found"
cc -shared -fPIC -o faulty.so "$TOP/tests/real/sharing/faulty_calls.c"
LD_PRELOAD=$WORK/faulty.so exits 1 'pread returned' --time 60s --only overwrite local "$WORK/local"
LD_PRELOAD=$WORK/faulty.so refute q verify --json --processes 1 --time 6s --only flock,posix-lock,ofd-lock \
    local "$WORK/local" >report 2>"$WORK/err"
python3 - <<'PYTHON'
import json
report = json.load(open("report"))
assert not report["passed"] and len(report["workloads"]) == 3, report
for workload in report["workloads"]:
    first, second = workload["counterexample"]
    if "same state" in workload["reason"]:  # A stale write can make one process repeat its own update.
        assert first["value"] == second["value"], workload
    else:
        assert {first["directory"], second["directory"]} == {1, 2}, workload
PYTHON

say "a mount that hangs is reported"
up --nodes 1
second_mount
kill -STOP "$(cat m2.pid)"
exits 3 'stopped responding' --timeout 1s "$M" "$WORK/m2"
kill -CONT "$(cat m2.pid)"
