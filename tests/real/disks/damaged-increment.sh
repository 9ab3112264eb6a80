#!/usr/bin/env bash
# limit: 240
# tier: gate
# An increment that leaves out damaged files keeps their older versions, and a later one saves them when they are back.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --by-hand node
export QUORUMFS_CLUSTER=$C
# rewrite FROM TO replaces a word in the node's segments.
rewrite() {
    end 1
    LC_ALL=C sed -i "s/$1/$2/g" "$D"/n1/[sp][ea][gy]-*
    run_node 1
    until_ok 60 q kv put started yes
}
save() { q snapshot create "$1" >/dev/null && q backup -q --skip-damaged --path tree --snapshot "$@" "$1.tar"; }
tree=$M/tree
head -c 50000 /dev/urandom >old
{ cat old && printf DOOMEDDOOMED && cat old; } >new
mkdir -p "$tree/before" "$tree/gone"
for name in appended replaced before/moved gone/file intact; do cp old "$tree/$name"; done
ln "$tree/appended" "$tree/link"
save full
rm "$tree/replaced"
mv "$tree/before" "$tree/after"
for name in appended replaced after/moved gone/file added; do cat new >>"$tree/$name"; done
echo changed >"$tree/intact"
# A restart must not replay the entries that are about to be damaged.
written=$(q status --json | grep -oPm1 '"applied": \K\d+')
is_checkpointed() {
    head -c 1M /dev/urandom >>"$M/filler"
    (($(q status --json | grep -oPm1 '"checkpoint": \K\d+') > written + 1))
}
head -c 3M /dev/urandom >"$M/filler"
until_ok 90 is_checkpointed
rewrite DOOMED doomed

say "the older versions stay, under the newer names"
expect 7 "lacks 6 damaged files" save first --since full
expect 7 "kept the older version.*: after/moved$" q restore -q --to one full.tar first.tar
for name in appended link replaced after/moved gone/file; do cmp old "$M/one/$name"; done
cmp "$tree/intact" "$M/one/intact"
test "$M/one/link" -ef "$M/one/appended"
listing() { find "$1" ! -name added \( -type d -printf '%P %T@\n' -o -printf '%P\n' \) | sort; }
diff <(listing "$tree") <(listing "$M/one")

say "the next increment tries them again, and can remove them"
rm -r "$tree/gone"
expect 7 "lacks 5 damaged files" save second --since first
expect 7 "kept the older version" q restore -q --to two full.tar first.tar second.tar
cmp old "$M/two/after/moved"
diff <(listing "$tree") <(listing "$M/two")

say "an increment saves them once they can be read"
rewrite doomed DOOMED
save third --since second
expect 7 "" q restore -q --to three full.tar first.tar second.tar third.tar
cmp new "$M/three/added"
diff -r "$tree" "$M/three"

say "only --force lets a backup that lacks them replace a volume"
q volume create /volume
echo present >"$M/volume/file"
expect 1 'a backup of' q restore --replace --to /volume full.tar
mv "$tree" "$M/former"
mv "$M/volume" "$tree"
expect 1 'lacks damaged files.*--force' q restore --replace --to /tree full.tar first.tar
grep -x present "$tree/file"
expect 7 "kept the older version" q restore -q --replace --force --to /tree full.tar first.tar
cmp old "$tree/after/moved"
expect 7 "" q restore -q --replace --to /tree full.tar first.tar second.tar third.tar
diff -r "$M/former" "$tree"
