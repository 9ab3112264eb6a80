#!/usr/bin/env bash
# limit: 300
# Another program keeps the system disk of one of three machines full. Books are copied in and their words are counted
# meanwhile, no snapshot is deleted, and the machine catches up when it has space again.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
machine=node,size=250M,store=2G
make_cluster "$machine" "$machine" "$machine"
"$TOP/tests/real/lib/corpus.py" text
head -c 40M /dev/urandom >original
cp original "$M/deleted"
q snapshot schedule -C "$C" --every 30m --keep 9 --when-full delete >/dev/null
in_snapshot() { cat "$M"/.snapshots/*/deleted 2>/dev/null | cmp -n 40M - original; }
until_ok 30 in_snapshot
rm "$M/deleted"
ls "$M/.snapshots" >before

say "a log takes all free space on machine 3"
is_reported() {
    take_free_space 3
    q disk list -C "$C" | grep -E "^3 +data +ok +[0-9.M]+ +0 "
}
until_ok 60 is_reported
for i in 1 2 3 4; do
    take_free_space 3
    sleep 1
    dd if=original of="$M/new$i" bs=1M count=20 conv=fsync status=none
done
mkdir "$M/books"
cp text/*.txt "$M/books"
q mr run --app wc --input "$M/books/*.txt" --output "$M/counts" --workers 2 --reducers 2 2>"$D/log/mr"
sort "$M"/counts/part-* | cmp - text/wc
[ -z "${BOOKS:-}" ] || grep -hx $'the\t154024' "$M"/counts/part-*
until_ok 60 is_reported

say "every snapshot is still there"
while read -r name; do test -d "$M/.snapshots/$name"; done <before
in_snapshot
rm "$D/n3/other"
healthy
