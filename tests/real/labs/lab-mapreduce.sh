#!/usr/bin/env bash
# needs: nothing
# limit: 900
# show: yes
# tier: gate
# The lab's sequential MapReduce titles, its file formats, and its applications wc and ii.
# shellcheck source=tests/real/lib/lab-mapreduce.sh
. "$TOP/tests/real/lib/lab-mapreduce.sh"

sequential() {      # TITLE M R
    start; inputs "$2"
    lab sequential --app "$WORK/app.so" --job test --reducers "$3" "${FILES[@]}" > stats
    check_output "$1"
    [ "$(cat stats)" = "tasks $(($2 + $3))" ] || die "$1: $(cat stats)"
    [ "$(ls mrtmp.test-*-* | grep -vc res)" = $(($2 * $3)) ] || die "$1: intermediate files"
    clean "$1" "$3"; ok "$1"
}

sequential TestSequentialSingle 1 1
sequential TestSequentialMany 5 3
say "the files are the lab's"
start; inputs 2; printf 'a "b" \\ \303\244\nc' > 824-mrinput-0.txt
lab sequential --app "$WORK/app.so" --job test --reducers 2 "${FILES[@]}" > /dev/null
python3 - <<'P'
import json
def fnv(s):
    h = 2166136261
    for c in s.encode(): h = (h ^ c) * 16777619 & 0xffffffff
    return h & 0x7fffffff
assert fnv("") == 18652613 and fnv("a") == 1678518572
want = [{}, {}]
for m, f in enumerate(["824-mrinput-0.txt", "824-mrinput-1.txt"]):
    got = []
    for r in range(2):
        for line in open(f"mrtmp.test-{m}-{r}"):
            kv = json.loads(line)
            assert set(kv) == {"Key", "Value"} and fnv(kv["Key"]) % 2 == r, kv
            got.append(kv["Key"])
    assert sorted(got) == sorted(open(f).read().split()), f
for r in range(2):
    keys = [json.loads(l)["Key"] for l in open(f"mrtmp.test-res-{r}")]
    assert keys == sorted(keys, key=str.encode) and all(fnv(k) % 2 == r for k in keys)
P
c=0; rm mrtmp.test-1-1; lab clean --job test --reducers 2 "${FILES[@]}" > out 2>&1 || c=$?
[ $c = 1 ] && grep -q 'mrtmp.test-1-1' out || die "clean-up does not miss a file"

say "a failing program is told"
start; printf 'x' > in; printf '#include "mr.h"\nstatic int map(struct mr_ctx *c, const struct mr_record *r) { c->fail(c, "no %%s", r->document); return 0; }\nstatic int red(struct mr_ctx *c, struct mr_bytes k, struct mr_values *v) { return 0; }\nconst struct mr_app mr_application = {.abi = MR_ABI, .unit = MR_FILE, .map = map, .reduce = red};\n' > bad.c
cc -shared -fPIC -I "$TOP/mr" -o bad.so bad.c
c=0; lab sequential --app ./bad.so --job test in > out 2>&1 || c=$?; [ $c = 1 ] && grep -q 'no in' out || { cat out; die "a failing map function: exit $c"; }

text=$WORK/text; "$TOP/tests/real/lib/corpus.py" "$text"
correct() { sed 's/\t/: /' "$text/$1" | cmp - "mrtmp.$1seq" || die "the output of $1 is wrong"; }
start
for app in wc ii; do
    lab sequential --app $app "$text"/pg-*.txt > /dev/null
    correct $app
    ok $app
done
if [ -n "${BOOKS:-}" ]; then
    say "the counts that the lab publishes for its 16 books"
    [ "$(sort -n -k2 mrtmp.wcseq | tail -10 | tr '\n' ' ')" = "he: 34077 was: 37044 that: 37495 I: 44502 in: 46092 a: 60558 to: 74357 of: 79727 and: 93990 the: 154024 " ] || die "wc: $(sort -n -k2 mrtmp.wcseq | tail -10)"
fi
say "the same with a master and three workers of 100 connections"
start
"$QFS" mr lab master "unix:$WORK/t/m.sock" "$text"/pg-*.txt > stats & master=$!
until_ok 120 test -S m.sock
for i in 1 2 3; do worker $i 100; done
wait $master || { cat workers.log; die "wc with workers"; }
correct wc
wait
all_passed 4
