#!/usr/bin/env bash
# limit: 200
# A restore counts on the space of a scheduled snapshot only if the leader may delete that snapshot.
. "$TOP/tests/real/lib/cluster.sh"
filesystem "$WORK/small" 400M
C=$WORK/small/m M=$WORK/small/m/mnt
export QUORUMFS_CLUSTER=$C
teardown() { halt "$C"; }
cd "$WORK"
q init --dir "$C" --address "$(addr 1)" >/dev/null
q snapshot schedule --off
find "$M/.snapshots/" -mindepth 1 -maxdepth 1 -printf "%f\n" | xargs -r "$QFS" snapshot delete
dd if=/dev/zero of="$M/old" bs=1M count=150 conv=fsync status=none
q snapshot schedule --every 1d --keep 2
until_ok 30 sh -c "ls $M/.snapshots/*/old"
truncate -s $(($(df -B1 --output=avail "$M" | tail -1) + 110 * 2 ** 20)) new
tar -cf new.tar new
rm "$M/old"
until_ok 30 sh -c "$QFS status | grep 'that retains 150'"
expect 1 'nothing was restored.*do not fit' q restore --to new new.tar
refute test -e "$M/new"

q snapshot schedule --when-full delete
expect 0 'the leader may delete scheduled snapshots' q restore --to new new.tar
cmp new "$M/new/new"
