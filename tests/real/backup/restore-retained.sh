#!/usr/bin/env bash
# limit: 200
# tier: gate
# `restore --replace --no-undo` counts on the space of the present files only if no snapshot or clone shares them.
. "$TOP/tests/real/lib/cluster.sh"
filesystem "$WORK/small" 400M
C=$WORK/small/m M=$WORK/small/m/mnt
export QUORUMFS_CLUSTER=$C
teardown() { halt "$C"; }
cd "$WORK"
q init --dir "$C" --address "$(addr 1)" >/dev/null
q snapshot schedule --off
q volume create /db
q snapshot create empty
dd if=/dev/zero of="$M/db/old" bs=1M count=150 conv=fsync status=none
truncate -s $(($(df -B1 --output=avail "$M" | tail -1) + 110 * 2 ** 20)) new
tar -cf new.tar new
for option in --volume=/db --cluster="$C"; do
    q snapshot create kept "$option"
    expect 1 'nothing was restored.*would free 0 ' q restore --replace --no-undo --to /db new.tar
    [ "$(ls "$M/db")" = old ] || die "the refusal has changed the volume"
    q snapshot delete kept "$option"
done
q volume clone /db /twin
expect 1 'nothing was restored.*would free 0 ' q restore --replace --no-undo --to /db new.tar
[ "$(ls "$M/db")" = old ] || die "the refusal has changed the volume"
q volume delete --recursive --yes --no-undo /twin
q restore --replace --no-undo --to /db new.tar
cmp new "$M/db/new"
