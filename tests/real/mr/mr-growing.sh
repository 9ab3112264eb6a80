#!/usr/bin/env bash
# tier: gate
# writeback: yes
# --growing reads the complete records of a live log, also while another mount appends, and notices a rotation.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_growing.py"

say "another mount appends"
up
second_mount
printf 'first\nsecond\nthi' >"$WORK/m2/log"
expect 0 '3 in unfinished records, 6 appended later' q mr run --input "$M/log" --output "$M/out" --growing \
    --split-size auto --workers 2 --workdir "$WORK" --reducers 0 --map "cat; echo rd >>'$WORK/m2/log'"
[ "$(cat "$M"/out/part-*)" = $'first\nsecond' ] || die "the job read $(cat "$M"/out/part-*)"

say "a job is resumed through the other mount"
expect 1 'to resume' q mr run --input "$M/log" --output "$M/later" --growing --local --workdir "$WORK" --reducers 0 \
    --map "test -e '$WORK/repaired' && wc -l"
echo more | tee "$WORK/repaired" >>"$M/log"
q mr run --resume "$WORK/m2/later" --workers 1 --workdir "$WORK"
[ "$(cat "$M"/later/part-*)" = 4 ] || die "the resumed job counted $(cat "$M"/later/part-*) lines"

say "a writer never pauses, and each of its writes ends inside a line"
seq 20000 >"$M/busy"
(for ((n = 20001; ; n++)); do
    printf '%s' "${rest:-}${n:0:2}"
    rest=${n:2}$'\n'
done >>"$WORK/m2/busy") &
writer=$!
teardown() { if kill "$writer"; then wait "$writer" || true; fi; }
until_ok 10 grep -q 20002 "$M/busy"
expect 0 ' [1-9][0-9]* appended later' q mr run --input "$M/busy" --output "$M/copy" --growing --split-size auto \
    --workers 2 --attempts 1 --workdir "$WORK" --reducers 0 --map cat
cat "$M"/copy/part-* | awk '$0 != NR { exit 1 } END { if (NR < 20002) exit 1 }' || die "the copy has wrong lines"
