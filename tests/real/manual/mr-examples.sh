#!/usr/bin/env bash
# needs: fuse
# limit: 900
# writeback: long
# tier: quick
# The worked examples of docs/MAPREDUCE.md, extracted and run as written, in a mount and with --local: they print what it says.
. "$TOP/tests/real/lib/lib.sh"
python3 - "$TOP/docs/MAPREDUCE.md" "$WORK" <<'P'
import re, sys
text = open(sys.argv[1]).read()
examples = re.findall(r"^```sh\n((?:(?!^```).)*)^```\n\n```text\n(.*?)^```$", text, re.M | re.S)
assert len(examples) == 17 and text.index("```sh") < 400, len(examples)
examples = [e for e in examples if not re.search("duckdb|datamash", e[0])]  # mr-recipes runs these.
for n, (script, want) in enumerate(examples, 1):
    assert "quorumfs mr " in script and want.strip()
    open(f"{sys.argv[2]}/{n}.sh", "w").write(script)
    open(f"{sys.argv[2]}/{n}.want", "w").write(want)
P
mkdir "$WORK/bin"; ln -s "$QFS" "$WORK/bin/quorumfs"; export PATH="$WORK/bin:$PATH" MR_H="$TOP/mr"
# run N DIR: what it prints ends with what the page says
run() {
    mkdir "$2"; cd "$2"
    bash -euo pipefail "$WORK/$1.sh" > "$WORK/out" 2> "$WORK/err" || { cat "$WORK/out" "$WORK/err"; die "example $1"; }
    tail -n "$(wc -l < "$WORK/$1.want")" "$WORK/out" | diff "$WORK/$1.want" - || die "example $1 prints something else"
    cd "$WORK"
}
count=$(find "$WORK" -maxdepth 1 -name '*.want' | wc -l)
up
for ((n = 1; n <= count; n++)); do run $n "$M/$n"; echo "example $n ... ok"; done
agree; down
sed -i 's/^ *\(quorumfs mr [a-z]*\) /\1 --local /' "$WORK"/[1-9]*.sh
for ((n = 1; n <= count; n++)); do grep -q 'mr [a-z]* --local' "$WORK/$n.sh"; run $n "$WORK/local$n"; done
