#!/usr/bin/env bash
# limit: 200
# A store with the only copy returns after `recover`: at another path, and then with writes that the cluster lacks.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store1.1
store_has_data() { grep -rqF "first line" "$store"; }
make_cluster node,size=200M,store=600M
{ echo "first line" && head -c 220M /dev/urandom; } >data
cp data "$M/file"
until_ok 30 store_has_data
halt m1
mkdir moved
mount --bind "$store" moved
umount "$store"

say "the recovery lacks the data"
expect 0 "the store $store is missing" q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes
grep -q "^  file " <<<"$said" || die "the file is not listed as lost: $said"
q up --dir m1 >/dev/null

say "disk add accepts the store of the former cluster"
q disk add moved --dir m1
until_ok 30 q disk remove "$store" --dir m1 # It is refused until the node has counted the data.
until_ok 30 cmp data "$M/file"

say "a store with newer writes than the recovered directory keeps them"
halt m1
cp -a "$D/n1" older
q up --dir m1 >/dev/null
{ echo "a newer write" && cat data; } >newer
cp newer "$M/newer"
has_newer() { grep -rqF "a newer write" moved; }
until_ok 30 has_newer
halt m1
rm -r "$D/n1"/*
cp -a older/. "$D/n1"
q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes >/dev/null
q up --dir m1 >/dev/null
advises() { [[ $(q disk list --dir m1) == *"newer writes than the recovered cluster"*"quorumfs disk add $WORK/moved"* ]]; }
until_ok 30 advises
until_ok 30 cmp data "$M/file"
has_newer

say "the advised command deletes them"
q disk add "$WORK/moved" --dir m1
lacks_newer() { ! has_newer; }
until_ok 30 lacks_newer
until_ok 30 q status -C m1 --check
cmp data "$M/file"
