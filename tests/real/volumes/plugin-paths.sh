#!/usr/bin/env bash
# The plugin's paths refuse files although the local disk had such directories, and its immutable directories prevent no removal.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
needs curl chattr
isolate --net
mkdir "$WORK/lib"
mount --bind "$WORK/lib" /var/lib
cd "$WORK"
call() { curl -sf --unix-socket plugin.sock -d '{"Name": "db"}' "http://plugin/VolumeDriver.$1"; }
# use DIR lets a plugin report the path DIR/db.
use() {
    "$QFS" volume-plugin "$1" --socket plugin.sock 2>>plugin.log &
    until_ok 20 call Create
    expect 0 "\"$1/db\"" call Path
    kill $!
    wait $!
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

say "so can one that has left its cluster"
q init --dir left --address 127.0.0.1:7100 >/dev/null
use "$WORK/left/mnt/volumes"
q leave --dir left --force
refuses left/mnt/volumes/db
rm -r left

say "so can the plugin's directory after the removal of quorumfs"
state=/var/lib/quorumfs-volume-plugin
chattr -i $state/.exclusive
mkdir -p $state/{.pending,.exclusive/db/mount}
chattr +i $state/{.pending,.exclusive,.exclusive/db/mount}
sh -ec ". '$TOP/packaging/common.sh'; unseal_plugin_state"
rm -r $state
