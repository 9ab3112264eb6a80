#!/usr/bin/env bash
# limit: 300
# A failed `disk add` changes nothing and gives advice that helps. The command reaches a node whose pid file names another
# process, as that of a node in a container does. A removal continues after a restart of the node.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
manage() { q disk "$@" --dir m1; }
is() { manage list | grep -E "^1 +store +$2 .* $WORK/$1$"; }
as_user() { setpriv --reuid 65534 --regid 65534 --clear-groups ./quorumfs "$@" --dir m1 >/dev/null; }
cp "$QFS" quorumfs
chmod a+x "$WORK" "$WORK/.."
install -d -o 65534 m1
as_user init --address "$(addr 1)" --no-mount

say "the node's user cannot reach the disk"
filesystem media/disk 400M
chmod 750 media
expect 1 "cannot enter $WORK/media; .*chmod a\+x" manage add media/disk
refute is media/disk '[a-z]+'
refute grep -q media/disk m1/machine
healthy m1
chmod a+x media

say "the pid file names another process"
node_pid=$(cat m1/n1/lock)
env --default-signal sleep 300 &
bystander=$!
echo "$bystander" >m1/n1/lock
expect 0 "in use" manage add media/disk
kill "$bystander"
wait "$bystander" || [ $? = 143 ] || die "the command has signalled another process"
echo "$node_pid" >m1/n1/lock

say "the command is killed, and the node restarts"
"$QFS" disk remove media/disk --dir m1 >/dev/null &
until [ -e media/disk/retire ]; do kill -0 $!; done
kill -9 $!
wait $! || true
halt m1
as_user up
until_ok 60 is media/disk retired
expect 0 "not in use" manage remove media/disk
refute test -e media/disk/retire
