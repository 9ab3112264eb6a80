#!/usr/bin/env bash
# needs: fuse
# limit: 900
# writeback: long
# tier: gate
# Word count and inverted index over 16 documents, through the mount, with workers killed on the way and the leader, too.
. "$TOP/tests/real/lib/lib.sh"
text=$WORK/text; "$TOP/tests/real/lib/corpus.py" "$text"
up
mkdir "$M/in"; cp "$text"/*.txt "$M/in/"
inputs=("$M"/in/*.txt)
correct() { sort "$M/$1"/part-* | cmp - "$text/$2" || die "the output $1 is wrong"; }
kill_worker() { until_ok 20 pgrep -P $job; kill -9 "$(pgrep -n -P $job)"; }
say "word count with the C application"
q mr run --app wc --input "$M/in/*.txt" --output "$M/wc" --workers 2 --reducers 3 > "$WORK/mr.log" 2>&1 || { cat "$WORK/mr.log"; die wc; }
correct wc wc
[ -e "$M/wc/_SUCCESS" ] || die "_SUCCESS"
say "any executable, slow enough for this: workers are killed and frozen on the way, and the leader is killed"
cat > "$WORK/map" <<'P'
#!/bin/sh
touch "$WORK/mapping"
sleep 0.2       # The faults find tasks in progress.
while [ -e "$WORK/hold" ] && [ "$MR_TASK" = 0 ]; do sleep 0.05; done
tr -cs A-Za-z '\n' | sed '/^$/d; s/$/\t1/'
P
cat > "$WORK/reduce" <<'P'
#!/usr/bin/awk -f
BEGIN { FS = "\t" } $1 != k { if (NR > 1) print k "\t" n; k = $1; n = 0 } { n += $2 } END { if (NR) print k "\t" n }
P
chmod +x "$WORK/map" "$WORK/reduce"
touch "$WORK/hold"      # the job cannot finish before the faults
"$QFS" mr run --map "$WORK/map" --reduce "$WORK/reduce" --combine "$WORK/reduce" --input "$M/in/*.txt" --output "$M/slow" --workers 4 --reducers 3 --split-size 512k > "$WORK/mr.log" 2>&1 & job=$!
for i in 1 2 3; do
    until_ok 20 test -e "$WORK/mapping"; rm "$WORK/mapping"
    kill -0 $job || die "the job ended before its workers could be killed"
    kill_worker
    [ $i != 2 ] || kill_node "$(leader)"
done
rm "$WORK/hold"
wait $job || { cat "$WORK/mr.log"; die "the job failed"; }
correct slow wc
[ "$(ls "$M" | tr '\n' ' ')" = "in slow wc " ] || die "the job left something behind: $(ls "$M")"
up
say "the same while a follower is killed, and while the leader is frozen for 10 s"
touch "$WORK/hold"      # the job cannot finish before the faults
"$QFS" mr run --map "$WORK/map" --reduce "$WORK/reduce" --combine "$WORK/reduce" --input "$M/in/*.txt" --output "$M/slow2" --workers 4 --reducers 3 --split-size 512k > "$WORK/mr.log" 2>&1 & job=$!
until_ok 20 pgrep -P $job; kill_node "$(follower)"; up > /dev/null; agree
p=$(pid_of "$(leader)"); kill -STOP "$p"; (sleep 10; kill -CONT "$p") & thaw=$!
kill -0 $job || die "the job ended before the leader was frozen"
rm "$WORK/hold"
wait $job || { cat "$WORK/mr.log"; die "the job failed"; }
wait $thaw
diff -r -x '_*' "$M/slow" "$M/slow2" || die "the output differs after freezing and killing nodes"
up
say "inverted index, a worker killed"
# A built-in application cannot be held, so the failpoint kills the worker, and records that it did.
QFS_MR_STOP="worker:3:$WORK/killed" "$(dirname "$QFS")/tests/failpoint/quorumfs-failpoints" mr run --app ii --input "$M/in/*.txt" --output "$M/ii" \
    --workers 3 --reducers 3 --split-size 512k > "$WORK/mr.log" 2>&1 || { cat "$WORK/mr.log"; die "ii failed"; }
[ -e "$WORK/killed" ] || die "no worker was killed"
correct ii ii
say "any executable: the same as tr | sort | uniq"
q mr run --map "$WORK/map" --reduce "$WORK/reduce" --input "${inputs[3]}" "${inputs[6]}" --output "$M/st" --workers 2 --reducers 2 > "$WORK/mr.log" 2>&1 || { cat "$WORK/mr.log"; die streaming; }
cat "$M"/st/part-* | LC_ALL=C sort > "$WORK/got"
cat "${inputs[3]}" "${inputs[6]}" | tr -cs A-Za-z '\n' | sed '/^$/d' | LC_ALL=C sort | uniq -c | awk '{print $2 "\t" $1}' | LC_ALL=C sort > "$WORK/want"
cmp "$WORK/got" "$WORK/want" || die "streaming word count differs"
say "--local gives the same bytes"
q mr run --local --app wc --input "$M/in/*.txt" --output "$WORK/wc-local" --reducers 3 > /dev/null
diff -r -x _counters -x '_counters*' "$M/wc" "$WORK/wc-local" || die "local and cluster output differ"
say "bad jobs say what is wrong"
c=0; q mr run --app wc --input "$M/in/*.txt" --output "$M/wc" > "$WORK/out" 2>&1 || c=$?; [ $c != 0 ] && grep -q "$M/wc" "$WORK/out" || die "existing output: exit $c"
c=0; q mr run --map /no/such/mapper --reduce "$WORK/reduce" --input "${inputs[3]}" --output "$M/o1" > "$WORK/out" 2>&1 || c=$?
[ $c = 1 ] && grep -q /no/such/mapper "$WORK/out" || { cat "$WORK/out"; die "missing mapper: exit $c"; }
printf '#!/bin/sh\necho "I cannot go on" >&2; exit 1\n' > "$WORK/bad"; chmod +x "$WORK/bad"
c=0; q mr run --map "$WORK/bad" --reduce "$WORK/reduce" --input "${inputs[3]}" --output "$M/o2" > "$WORK/out" 2>&1 || c=$?
[ $c = 1 ] && grep -q "I cannot go on" "$WORK/out" || { cat "$WORK/out"; die "failing mapper: exit $c"; }
printf '#!/bin/sh\nkill -SEGV $$\n' > "$WORK/bad"
c=0; q mr run --map "$WORK/bad" --reduce "$WORK/reduce" --input "${inputs[3]}" --output "$M/o3" > "$WORK/out" 2>&1 || c=$?
[ $c = 1 ] && grep -qi "signal\|SEGV" "$WORK/out" || { cat "$WORK/out"; die "killed mapper: exit $c"; }
c=0; q mr run --app wc --input "$M/none/*" --output "$M/o4" > "$WORK/out" 2>&1 || c=$?; [ $c != 0 ] && grep -q none "$WORK/out" || die "no input: exit $c"
for o in o1 o2 o3 o4; do [ ! -e "$M/$o" ] || die "a failed job left output $o"; done
agree; down
