#!/usr/bin/env bash
# limit: 300
# release: 0.8.0
# writeback: yes
# Three mounts of 0.8.0 keep pages through a rolling upgrade. One is upgraded before the nodes, one after, and one never.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/mapped.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.8.0)
QFS=$OLD make_cluster --by-hand --no-mount node node node
q volume create -C "$C" /v --size 4K
ln -s "$OLD" quorumfs
for mount in early late never; do
    QFS=$WORK/quorumfs mount_cluster "$WORK/$mount"
    store_mapped "$mount/v/$mount"
    expect 0 '"kept_bytes": 65536' q stats --json $mount
done
ln -sf "$QFS" quorumfs
upgrade() {
    q mount --upgrade "$1"
    [ "/proc/$(<"$1.pid")/exe" -ef "$QFS" ] || die "the old program is still running"
}
is_refused() { ! cat "$1" >/dev/null; }

upgrade early
expect 1 'keeps refused data' q member ok-to-stop -C "$C" 1 --wait 3s
for n in 1 2 3; do
    end $n
    run_node $n --cluster "$C"
    healthy
    for mount in early late never; do has_stores $mount/v/$mount; done
done
upgrade late
for mount in early late; do
    until_ok 30 is_refused never/v/$mount
    expect 1 'quota exceeded' "$OLD" kv -C "$C" get v/$mount
done
backup_warns() { q backup -C "$C" --quiet all.tar 2>&1 | grep 'lacks .* /v/never'; }
until_ok 10 backup_warns

q volume set -C "$C" /v --size 1M
for mount in early late; do has_stores never/v/$mount; done
until_ok 10 has_stores early/v/never
refute grep 'mount: lost' "$D"/log/{early,late,never}
umount early late never
