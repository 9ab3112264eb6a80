#!/usr/bin/env bash
# The plugin's paths refuse files although the local disk had such directories or lacks the immutable flag. Its guards
# prevent no removal.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
needs curl chattr setpriv
isolate --net
mkdir "$WORK/lib"
mount --bind "$WORK/lib" /var/lib
cd "$WORK"
call() { curl -sf --unix-socket plugin.sock -d '{"Name": "db"}' "http://plugin/VolumeDriver.$1"; }
# start DIR [LAUNCHER...]
start() {
    "${@:2}" "$QFS" volume-plugin "$1" --socket plugin.sock 2>>plugin.log &
    plugin=$!
    until_ok 20 call Capabilities
}
stop() { kill $plugin && wait $plugin; }
# use DIR [LAUNCHER...] lets a plugin report the path DIR/db.
use() {
    start "$@"
    until_ok 20 call Create
    expect 0 "\"$1/db\"" call Path
    stop
}
refuses() { expect 1 'not permitted|Not a directory' mkdir -p "$1/sub"; }
up --nodes 1

say "directories that a mount hides are set aside"
mkdir -p hand/volumes/db hand/volumes+local/older hand/other top/db top/other
echo kept | tee hand/volumes/db/table top/db/table
for point in hand top; do mount_at "$D" $point; done
use "$WORK/hand/volumes"
use "$WORK/top"
umount hand top
refuses hand/volumes/db
refuses top/db
grep "$WORK/hand/volumes+local+local" plugin.log
grep kept hand/volumes+local+local/db/table
grep kept top/db+local/table
ls -d hand/volumes+local/older {hand,top}/other

say "so are those of the volumes that only a list has shown"
mkdir -p listed/db
mount_at "$D" listed
start "$WORK/listed"
expect 0 "\"$WORK/listed/db\"" call List
stop
umount listed
refuses listed/db

say "the path refuses without the immutable flag, and without the right to set it"
mkdir flagless powerless
mount -t ramfs none flagless
mkdir -p flagless/{point/volumes/db,top}
echo kept >flagless/point/volumes/db/table
for point in flagless/point powerless; do mount_at "$D" $point; done
for _ in 1 2; do
    use "$WORK/flagless/point/volumes"
    use "$WORK/powerless/volumes" setpriv --bounding-set -linux_immutable
done
umount flagless/point powerless
refuses flagless/point/volumes/db
refuses powerless/volumes/db
grep kept flagless/point/volumes+local/db/table
expect 0 '^volumes$' ls powerless

say "a path that cannot be guarded is not reported"
mount_at "$D" flagless/top
start "$WORK/flagless/top"
for verb in Path Mount List; do
    expect 0 '"Err":.*accepts .chattr' curl -s --unix-socket plugin.sock -d '{"Name": "db"}' "http://plugin/VolumeDriver.$verb"
done
expect 0 '/.exclusive/db/mount"' call Get
stop
umount flagless/top

say "the path refuses after each down, and the directory can be deleted"
use "$M/volumes"
for _ in 1 2; do
    down
    refuses "$M/volumes/db"
    up
    test -d "$M/volumes/db"
done
down
rm -r "$D"

say "so can one that has left its cluster, and it can be set up again"
q init --dir left --address 127.0.0.1:7100 >/dev/null
use "$WORK/left/mnt/volumes"
q leave --dir left --force
refuses left/mnt/volumes/db
q init --dir left --address 127.0.0.1:7100 >/dev/null
q leave --dir left --force
rm -r left

say "so can the plugin's directory, by the manual's steps"
state=/var/lib/quorumfs-volume-plugin
chattr -i $state/.exclusive
mkdir -p $state/{.pending,.memory,.exclusive/db/mount}
mount -t tmpfs none $state/.memory
chattr +i $state/{.pending,.exclusive,.exclusive/db/mount}
manual_example CONTAINERS 'The paths of the plugin' | sh
rm -r $state
