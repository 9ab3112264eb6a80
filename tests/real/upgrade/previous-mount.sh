#!/usr/bin/env bash
# limit: 200
# release: 0.14.0
# The mounts of the previous release keep their guarantees after the format switch, and after `mount --upgrade`.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
ln -s "$OLD" quorumfs
# mount_old NAME OPTIONS PATH
mount_old() {
    mkdir -p "$1"
    "$WORK/quorumfs" mount -o "$2" --pidfile "$1.pid" --log "$1.log" "$C:$3" "$1"
}
# These changes get the mount the leases with which it completes the next ones by itself.
lease() {
    for _ in 1 2 3; do
        mkdir "$1/leased" "$2/leased"
        rmdir "$1/leased" "$2/leased"
        sync old
    done
}
mount_old old writeback /

say "a program that runs elsewhere is not overwritten"
cp /bin/sleep old/program
sync old
"$M/program" infinity &
until_ok 10 test /proc/$!/exe -ef "$M/program"
expect 1 'Text file busy' cp /bin/true old/program
kill $!

say "a mount with the default mode stays synchronous in a volume that writes back"
q volume create /fast --writeback
mount_old plain rw /fast
for name in {1..20}; do echo x >"plain/$name"; done
expect 0 '"local_changes": 0' "$OLD" stats --json plain
expect 0 ' /fast$' "$OLD" volume list
umount plain

say "an omitted volume does not look empty"
q volume create /big --no-scheduled-snapshots
echo data >old/big/file
q snapshot schedule --daily 1
until_ok 30 sh -c 'ls -d old/.snapshots/daily-*'
expect 2 'No data available' ls old/.snapshots/daily-*/big

say "a mounted snapshot stays the same"
q snapshot create earlier --volume /big
mount_old past snapshot=earlier /big
echo later >old/big/file
expect 0 '^data$' cat past/file

say "a directory above a held volume is not renamed"
q volume create /site/apps/db
own service /site/apps/db
lease old/site old/site/apps
expect 1 'busy' mv old/site/apps old/site/moved

say "the mounts are upgraded"
ln -sf "$QFS" quorumfs
for point in old past; do q mount --upgrade $point; done
lease old/site old/site/apps
expect 1 'busy' mv old/site/apps old/site/moved
expect 0 '^data$' cat past/file
umount old past service
down
