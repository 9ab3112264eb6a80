#!/usr/bin/env bash
# tier: gate
# tsan: yes
# A single reducer adds up groups in several threads, also while it ranks them or counts distinct values.
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
awk 'BEGIN { for (i = 0; i < 120000; i++) printf "key%d\t%d\t%d\n", i % 40000, i, i % 2 }' >in
for job in "--compute sum:2,max:2" "--compute distinct:3" "--compute sum:2 --sort-key 2,2nr --limit 5"; do
    read -ra options <<<"--input in --by 1 $job --reducers 1 --split-size 500K --replace"
    "$QFS" mr run "${options[@]}" --output one --local
    "$QFS" mr run "${options[@]}" --output several --workers 4
    cmp one/part-00000 several/part-00000
done
