#!/usr/bin/env bash
# limit: 300
# bench/capacity and, in the long tier, bench/fragments run at a small scale. No speed is required.
. "$TOP/tests/real/lib/lib.sh"
bench() { "$TOP/bench/$1" --scale "$2" --build-dir "$(dirname "$QFS")" --data-dir "$WORK" > table; cat table; }
bench capacity 0.002
bytes=$(awk -F '|' '/^\| Map/ { print $5 + 0 }' table)
((bytes > 100 && bytes <= 300)) || die "a file of 100 bytes takes $bytes bytes in the map"
if [ "$TIER" = long ]; then
    bench fragments 0.02
    [ "$(awk -F '|' '/settled/ && $6 + 0 >= 1 && $6 + 0 <= 2' table | wc -l)" = 2 ] || die "read amplification"
fi
