#!/usr/bin/env bash
# limit: 600
# tier: long
# A machine whose store has the only copy of some data is reinstalled, with its old address and then with a new one. It
# joins as the refusal advises, without --force, and the data is back.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store2.1
make_cluster node,size=250M,store=600M node,size=250M,store=600M witness,size=300M
q snapshot schedule -C "$C" --off >/dev/null
q copies 1 -C "$C" >/dev/null
head -c 100M /dev/urandom >original
cp original "$M/file"
# Later writes push the file out of the logs, which are on the system disks.
dd if=/dev/zero of="$M/filler" bs=1M count=300 conv=fsync status=none
rm "$M/filler"
healthy

# reinstall OLD NEW ADDRESS
reinstall() {
    halt "m$1"
    is_refused() { ! q token create -C "$C" --replace "$1" >/dev/null 2>refusal; }
    until_ok 60 is_refused "$1"
    read -ra advice < <(grep -oP 'quorumfs \Ktoken create [^`]*' refusal)
    expect 0 "node $1: replaced" as_host "host$2" join "$(q "${advice[@]}" -C "$C")" --dir "m$2" --address "$(addr "$3")" \
        --store "$store"
    healthy
    cmp original "m$2/mnt/file"
}
reinstall 2 4 2
reinstall 4 5 5
