#!/usr/bin/env bash
# A remedy reaches the right volume if its path in the cluster begins like this machine's mount point.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster node
mkdir -p "$M$M"
q volume create "$M/ann" --size 1G
q volume create "$M$M/ann" --size 100K
head -c 97K /dev/urandom >"$M$M/ann/file"
sync "$M"
advises volume-filling "--size"
follow "volume set"
expect 0 ' 1\.0G .* /ann$' q volume list -C "$C"
expect 0 '97\.0K' follow du
resolved volume-filling
