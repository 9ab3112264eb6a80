#!/usr/bin/env bash
# limit: 200
# A store with the only copy is absent during `recover`, and returns at another path.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store1.1
store_has_data() { grep -rqF "first line" "$store"; }
make_cluster node,size=200M,store=600M
{ echo "first line" && head -c 220M /dev/urandom; } >data
cp data "$M/file"
until_ok 60 store_has_data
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
until_ok 60 cmp data "$M/file"
