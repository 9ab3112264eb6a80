#!/usr/bin/env bash
# limit: 600
# tier: long
# A machine whose store has the only copy of some data is reinstalled, with its old address and then with a new one. It
# joins as the warning advises, without --force, and the data is back.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store2.1
make_cluster node,size=250M,store=600M node,size=250M,store=600M witness,size=300M
q snapshot schedule -C "$C" --off >/dev/null
q copies 1 -C "$C" >/dev/null
head -c 100M /dev/urandom >original

# reinstall OLD NEW ADDRESS
reinstall() {
    cp original "$M/file$1"
    # Later writes push the file out of the logs, which are on the system disks.
    dd if=/dev/zero of="$M/filler" bs=1M count=300 conv=fsync status=none
    rm "$M/filler"
    healthy
    halt "m$1"
    warns() { token=$(q token create -C "$C" --replace "$1" 2>warning) && grep "only copy .* with --store" warning; }
    until_ok 60 warns "$1"
    expect 0 "node $1: replaced" as_host "host$2" join "$token" --dir "m$2" --address "$(addr "$3")" \
        --store "$store"
    healthy
    for file in "m$2"/mnt/file*; do cmp original "$file"; done
}
reinstall 2 4 2
reinstall 4 5 5
