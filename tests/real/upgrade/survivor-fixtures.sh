#!/usr/bin/env bash
# limit: 200
# tier: gate
# `backup --from-survivor` reads the data directories of every release.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# gives LISTING OPTION... compares the contents of all files.
gives() {
    rm -rf tree && mkdir tree
    q backup "${@:2}" files.tar
    tar -xf files.tar -C tree --warning=no-unknown-keyword
    listing tree | grep -a '^[0-9a-f]\{64\}' >sums
    grep -a '^[0-9a-f]\{64\}' "$1" | diff - sums
}
unpack() {
    mkdir "$1"
    tar -xJf "$TOP/tests/fixtures/$1.tar.xz" -C "$1"
}

for fixture in "$TOP"/tests/fixtures/0.*.tar.xz; do
    release=$(basename "$fixture" .tar.xz)
    say "$release"
    unpack "$release"
    stores=()
    [ ! -e "$release/store1" ] || stores=(--store "$release/store1")
    gives "$release/listing" --from-survivor "$release/n1" "${stores[@]}"
done

say "a witness alone says what it lacks, and the others complete it"
expect 1 "directory of a witness" q backup --from-survivor 0.8.0/n3 files.tar
gives 0.8.0/listing --from-survivor 0.8.0/n3 --from-survivor 0.8.0/n2 --store 0.8.0/store2
rm 0.8.0/n2/*ckpt*
gives 0.8.0/listing --from-survivor 0.8.0/n3 --from-survivor 0.8.0/n2 --store 0.8.0/store2

say "quotas are kept, and a standby gives its latest copy"
unpack quotas-0.7.0
gives quotas-0.7.0/listing --from-survivor quotas-0.7.0/cluster/n1
grep -aq 'trusted.quorumfs.quota' files.tar
unpack standby-0.7.0
expect 0 "the state is from 20.*the snapshot" q backup --from-survivor standby-0.7.0/vault/n1 files.tar
(($(tar -tf files.tar 2>/dev/null | wc -l) > 1))
copy=$(sed -n "s/.*the snapshot '\(.*\)' in .*/\1/p" <<<"$said")
from_standby() { q backup -q --from-survivor standby-0.7.0/vault/n1 --path "$1" part.tar; }
for top in latest "${copy:?}"; do
    from_standby "$top"
    tar -xOf part.tar old | cmp - <(tar -xOf files.tar old)
    expect 1 "'/?old'" from_standby "$top/old"
done
