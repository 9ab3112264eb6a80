#!/usr/bin/env bash
# limit: 900
# tier: gate
# The capacity benchmark and, in the long tier, the other small suites run at a small scale. No speed is required.
. "$TOP/tests/real/lib/lib.sh"
# The suites use bench/populate, bench/inflate and bench/fsops.
bench() {
    "$TOP/bench/run" "$1" "$WORK/out" --scale "$2" "${@:3}" --build-dir "$(dirname "$QFS")" --data-dir "$WORK" > table
    cat table
}
bench capacity 0.002
bytes=$(awk -F '|' '/^\| Map/ { print $5 + 0 }' table)
((bytes > 100 && bytes <= 300)) || die "a file of 100 bytes takes $bytes bytes in the map"
if [ "$TIER" = long ]; then
    bench terabytes 0.002 --rows start,compaction,writes,cp
    [ "$(awk -F '|' '/written per byte/ && $5 + 0 >= 1 && $5 + 0 <= 1.25' table | wc -l)" = 1 ] || die "write amplification"
    bench fragments 0.02
    [ "$(awk -F '|' '/settled/ && $6 + 0 >= 1 && $6 + 0 <= 2' table | wc -l)" = 2 ] || die "read amplification"
    bench writers 0.03 --rows old-rsync --systems default
    awk -F '|' '/^. old-rsync/ && $3 + 0 <= 0.8 { found = 1 } END { exit !found }' table || die "memory per TB"
    bench parity 0.02 --rounds 1
    awk -F '|' '/further byte/ && $3 + 0 > 1.6 && $3 + 0 < 2.3 { found = 1 } END { exit !found }' table || die "space with parity"
    bench jobs 0.01 --rounds 1
    grep -Eq '^\| each .*x \| - \|$' table || die "the jobs table lacks GNU parallel"
    grep -Eq '^\| update .*x \|$' table || die "the jobs table lacks the update"
    bench endurance 0.02
    grep -q "^| Last quarter" table
    bench soak 0.003
    grep -q "^| Minute" table
    bench usage 0.01 --rounds 1 --systems default
    grep -q "Longest write during it" table
    bench backup 0.01 --rounds 1
    [ "$(grep -Ec '^\| .* \| [0-9.,]+ \|$' table)" -ge 2 ] || die "the backup table has no figures"
fi
