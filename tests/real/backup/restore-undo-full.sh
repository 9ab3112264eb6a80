#!/usr/bin/env bash
# limit: 300
# After `restore --replace` has filled the disks, its undo gives the space back.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node,size=220M
export QUORUMFS_CLUSTER=$C
quorumfs() { q "$@"; }
q snapshot schedule --off
q volume create /app
head -c 10M /dev/urandom | tee wanted >"$M/app/table"
mkdir large
head -c 5M /dev/urandom >large/0
for n in $(seq 60); do ln large/0 "large/$n"; done

expect 1 'No space.*' q restore --replace --to /app - < <(tar -C large --hard-dereference -c .)
undo=$(sed -n 's/.*to undo it: //p' <<<"$said")
expect 0 'no snapshot is taken' eval "$undo"
cmp wanted "$M/app/table"
expect 0 '^1$' jq '.snapshots | length' < <(q snapshot list --volume /app --json)
until_ok 60 dd if=/dev/urandom of="$M/more" bs=1M count=40 conv=fsync
