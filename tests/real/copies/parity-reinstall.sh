#!/usr/bin/env bash
# limit: 600
# Two of five machines with 4+1 columns lose their system disks. They join again under their old addresses with their
# data disks, each of which has a quarter of the file, and the file is back without --force.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
machine=node,size=400M,store=600M
make_cluster $machine $machine $machine $machine $machine
q snapshot schedule -C "$C" --off >/dev/null
q copies 2 -C "$C" >/dev/null
put_files files 60
parity on --after 0s
coded 4 2

# Later writes push the columns out of the logs, which are on the system disks.
has_columns() { [ "$(du -sm "$D/store$1.1" | cut -f1)" -ge 15 ]; }
dd if=/dev/zero of="$M/filler" bs=1M count=200 conv=fsync status=none
rm "$M/filler"
coded 4 2
for n in 2 4; do until_ok 60 has_columns $n; done
for n in 2 4; do halt m$n; done
await "bytes_by_copies[0] >= 60 * $MIB"

for n in 2 4; do
    token=$(q token create -C "$C" --replace $n --with-stores)
    expect 0 "node $n: replaced" as_host "host$((n + 4))" join "$token" --dir "m$((n + 4))" --address "$(addr $n)" \
        --store "$D/store$n.1" --no-mount
done
intact files
