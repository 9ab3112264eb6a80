#!/usr/bin/env bash
# limit: 300
# up, down, status: starts what does not run, continues with all data, stops exactly what it started.
. "$TOP/tests/real/lib/lib.sh"
say "up says that a failed mount leaves the nodes running"
up --no-mount
rm -rf "$M"
ln -s absent/point "$M"
expect 1 "the cluster keeps running.*quorumfs down" up
down
rm "$M"
up
echo hello > "$M/f"
q status -C "$D" | tee "$WORK/status"
grep -q leader "$WORK/status" || die "no leader in status"
[ "$(q status -C "$D" --json | python3 -c 'import json,sys; print(json.load(sys.stdin)["quorum"])')" = True ] || die "no quorum"
grep -q "$M" "$WORK/status" || die "the mount is not in status"
say "up again: nothing to start"
up | grep -q "0 of them started now" || die "it started something"
say "mount(8) hands on what stands in fstab, and what \`user\` there means; noexec holds"
ln -s "$QFS" "$WORK/mount.quorumfs"; mkdir "$WORK/m2"
"$WORK/mount.quorumfs" "$D" "$WORK/m2" -o rw,noexec,nosuid,nodev,sync,dirsync,lazytime,strictatime,user=nobody,noauto,nofail,_netdev
[ "$(cat "$WORK/m2/f")" = hello ] && grep -q " $WORK/m2 [^ ]* rw,[^ ]*noexec" /proc/mounts || die "mounted with other options"
umount "$WORK/m2"
say "another process named like ours is left alone"
cp "$(command -v sleep)" "$WORK/quorumfs"
"$WORK/quorumfs" 300 &
other=$!
down
kill -0 $other || die "down stopped a process that up did not start"
kill $other
[ -z "$(pgrep -f "quorumfs node.*$D/")" ] || die "a node is left"
mountpoint -q "$M" && die "still mounted"
expect 3 "the cluster is unavailable" q status -C "$D"
up
[ "$(cat "$M/f")" = hello ] || die "the file is gone after down and up"
say "a dead mount is repaired"
kill_for_good "$(cat "$D/mnt.pid")"
until_ok 5 sh -c "! ls $M"
up
[ "$(cat "$M/f")" = hello ] || die "not repaired"
say "one dead node is started again by up"
n=$(leader); kill -9 "$(pid_of "$n")"
until_ok 20 kv put x y
up | grep -q "1 of them started now" || die "it did not start one"
agree
say "a mount whose process is frozen is told of"
kill -STOP "$(cat "$D/mnt.pid")"
c=0; up 2> "$WORK/err" || c=$?
d=0; within 60 "$QFS" mount "$D" "$M/" 2> "$WORK/err2" || d=$?
kill -CONT "$(cat "$D/mnt.pid")"
[ $d = 1 ] && grep -q "umount -f -l $M" "$WORK/err2" || die "mounting over it: exit $d, $(cat "$WORK/err2")"
[ $c = 1 ] && grep -q "does not answer" "$WORK/err" || die "up with a frozen mount: exit $c, $(cat "$WORK/err")"
[ "$(cat "$M/f")" = hello ] || die "the mount did not go on"
down
say "what still dies when up looks - it holds its lock until its last write is through - is started when it is dead"
hold() { flock "$1" sleep 3 & until_ok 5 sh -c "! flock -n $1 true"; }
hold "$D/n2/lock"; hold "$D/n3/lock"
up --wait 30s | grep -q "3 of them started now" || die "not all were started"
[ "$(cat "$M/f")" = hello ] || die "the file is gone"
kill_for_good "$(cat "$D/mnt.pid")"
until_ok 5 sh -c "flock -n $D/mnt.pid true"
hold "$D/mnt.pid"
up
[ "$(cat "$M/f")" = hello ] || die "the mount that was dying was not replaced"
agree
down
say "a first start that was cut off before the node had written anything is gone on with"
D=$WORK/early M=$D/mnt
q up --dir "$D" --nodes 1 --no-mount > /dev/null; q down --dir "$D" > /dev/null
rm -r "$D/n1"; mkdir "$D/n1"
q up --dir "$D" --wait 5s > /dev/null 2> "$WORK/err" & exits_with 3 $!
grep -qF "quorumfs down --dir $D, touch $D/new" "$WORK/err" || die "no advice: $(cat "$WORK/err")"
q down --dir "$D" > /dev/null; touch "$D/new"
q up --dir "$D" --wait 20s > /dev/null || die "it waits for others"
down
