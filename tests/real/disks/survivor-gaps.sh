#!/usr/bin/env bash
# tier: gate
# needs: nothing
# Survivors that together have every entry give back every file, although no log is complete.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
mkdir files
# one_term NAME... writes files of which each spans several segments.
one_term() {
    for n in 1 2 3; do node $n --cluster "$C" --new --segment 256K; done
    for name; do
        seq -f "<$name>%08g" 60000 >"files/$name"
        q kv -C "$C" --timeout 60s put "$name" "@files/$name"
    done
    agree
    sleep 1 # An idle log records its last batch as durable.
    for n in 1 2 3; do end $n; done
}
# copy_without SOURCE COPY NAME... leaves out a segment in the middle of each of those files.
copy_without() {
    rm -rf "$2"
    cp -a "$1" "$2"
    for name in "${@:3}"; do rm "$(grep -l "<$name>0003000" "$2"/seg-* | head -1)"; done
}
has_all() {
    rm -rf tree && mkdir tree
    q backup "$@" files.tar
    tar -xf files.tar -C tree --warning=no-unknown-keyword
    diff -r files tree
}
both=(--from-survivor one --from-survivor two)
complete_each_other() {
    expect 1 "drops at least" q backup --from-survivor two /dev/null
    has_all "${both[@]}"
    expect 0 "one: its log continues" q recover "${both[@]}" --address "$(addr 1)" --yes
    mv "$D/n1" original
    mv one "$D/n1"
    node 1 --segment 256K
    has_all -C "$(addr 1)"
    end 1
    rm -r "$D/n1"
    mv original "$D/n1"
}
one_term a b
cp -a "$D/n1" stale
one_term c d e

say "an intact survivor is a term behind a damaged one"
copy_without stale one
copy_without "$D/n2" two a
complete_each_other

say "the gaps alternate"
copy_without "$D/n1" one b
copy_without "$D/n2" two a d
complete_each_other

say "nothing is taken from beyond a gap that both have"
copy_without "$D/n1" one b d
copy_without "$D/n2" two a d
expect 7 "drops at least" q backup "${both[@]}" --skip-damaged files.tar
[ "$(tar -tf files.tar | xargs)" = "./ a b c" ]
