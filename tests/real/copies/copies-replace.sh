#!/usr/bin/env bash
# limit: 400
# Two machines and a witness, made by `init`. One machine is replaced, the other is destroyed as soon as `join` returns,
# and a job then counts the words of the files. With BOOKS, it counts those of that directory.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster node,size=1G node,size=1G witness,size=400M
C=$WORK/m3 M=$WORK/m3/mnt
mkdir "$M/books"
if [ -n "${BOOKS:-}" ]; then
    cp "$BOOKS"/*.txt "$M/books"
    expected=154024
else
    seq -f "the %.0f of the book" 50000 >"$M/books/book.txt"
    expected=100000
fi
head -c 200M /dev/urandom >large # The witness's log no longer has the books after this.
cp large "$M/large"
await "member[3]['held_bytes'] == 0"

# replace OLD NEW SIZE
replace() {
    disk "$2" "$3"
    as_host "host$2" join "$(q token create -C "$C" --replace "$1")" --dir "m$2" --address "$(addr "$2")" --data "$D/n$2"
}
destroy() {
    end "$1"
    halt "m$1"
    rm -rf "$D/n$1"/*
}

say "a running machine is replaced, and the other one is destroyed at once"
umount m1/mnt m2/mnt
expect 0 "node 2: replaced" replace 2 4 1G
destroy 1
grep -Eq "^copies +2 +2$" <<<"$said"
grep -Eq "^failures survived +1 +1$" <<<"$said"
within 100 "$QFS" mr run --app wc --input m4/mnt/books --output m4/mnt/counts --workers 2
grep -hx $'the\t'$expected m4/mnt/counts/part-*
within 100 cmp large m4/mnt/large

say "the same holds when the dead machine is replaced"
umount m4/mnt
expect 0 "node 1: replaced" replace 1 5 1G
destroy 4
within 100 cmp large m5/mnt/large
