#!/usr/bin/env bash
# release: 0.11.0
# A machine joins a cluster of the previous release with --zone, and can name its zone after the upgrade.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
old=$("$TOP/tests/real/old/build.sh" 0.11.0)
C=$WORK/m1
QFS=$old as_host first init --dir m1 --address "$(addr 1)" --no-mount >/dev/null
token=$(q token create -C "$C")
expect 0 "warning: the zone of node 2 .*quorumfs join --zone attic" \
    as_host second join "$token" --dir m2 --address "$(addr 2)" --no-mount --zone attic
advice=$(grep -Po 'upgrade them, and run .quorumfs \K.*(?=.$)' <<<"$said")
seats_are "$C" "1:voter 2:learner"
expect 1 "still its machine" eval "as_host second $advice"

halt m1
as_host first up --dir m1 >/dev/null
until_ok 30 eval "as_host second $advice"
expect 0 "^zone attic: node 2" q member list -C "$C"
