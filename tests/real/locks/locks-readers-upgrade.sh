#!/usr/bin/env bash
# limit: 400
# release: 0.9.0
# Readers on several mounts lock without commits once the nodes are upgraded. Their locks survive upgrades of a mount,
# and exclude a writer on a mount of 0.9.0.
# shellcheck source=tests/real/lib/readers.sh
. "$TOP/tests/real/lib/readers.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.9.0)
QFS=$OLD node 1 --cluster "1=$C" --new
ln -s "$OLD" quorumfs
mkdir old upgraded new
for mount in old upgraded; do QFS=$WORK/quorumfs mount_at --pidfile $mount.pid --log $mount.log "$C" $mount; done
mount_at --pidfile new.pid --log new.log "$C" new

touch old/file
exec 5<upgraded/file
flock --shared 5
ln -sf "$QFS" quorumfs
q mount --upgrade upgraded
[ "/proc/$(<upgraded.pid)/exe" -ef "$QFS" ] || die "the old program is still running"
refute reading_is_local

say "the node is upgraded"
end 1
node 1 --cluster "1=$C" 5<&-
until_ok 30 reading_is_local
flock --nonblock --shared old/file true
refute flock --nonblock old/file true

say "a mount is upgraded with a read delegation"
until_ok 30 reading_is_local
q mount --upgrade upgraded
for mount in upgraded new old; do refute flock --nonblock $mount/file true; done
until_ok 30 reading_is_local
flock --unlock 5
flock --nonblock 5
for mount in new old; do refute flock --nonblock --shared $mount/file true; done
exec 5<&-
flock --wait "$(deadline 10)" old/file true
