#!/usr/bin/env bash
# limit: 600
# tier: long
# A reinstalled machine brings the only copies back on its stores, at its old address and at a new one. Each time, the
# operator first forgets a store, and then follows the advice.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster node,size=250M,store=300M node,size=250M,store=400M,store=400M witness,size=300M
q copies -C "$C" 1
put_files files 100
# This pushes the files out of the log.
dd if=/dev/zero of="$M/filler" bs=1M count=100 conv=fsync status=none
rm "$M/filler"
placed 1

# reinstall DIR NODE ADDRESS
reinstall() {
    local join
    halt "$1"
    expect 0 "has the only copy of .* with --store" q token create -C "$C" --replace "$2"
    join=(as_host host2 join "$(q token create -C "$C" --replace "$2" --with-stores)" --dir "after$2" --address "$3")
    expect 1 "If node $2 .*had other stores" "${join[@]}" --store "$D/store2.1"
    holds "any(m['id'] == $2 for m in members)"
    expect 0 "store2.2: reusing the data of node $2" "${join[@]}" --store "$D/store2.1" --store "$D/store2.2"
    intact files
    healthy
}
reinstall m2 2 "$(addr 4)"
reinstall after2 4 "$(addr 4)"
