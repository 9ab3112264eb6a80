#!/usr/bin/env bash
# limit: 180
# The conventions of mount(8), through the real mount(8): flags, remount, fstab, bg, logging and exit codes.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
isolate
shadow "$(realpath /sbin)" /usr/bin
cp --remove-destination "$QFS" /usr/bin/quorumfs
ln -sf /usr/bin/quorumfs /sbin/mount.quorumfs
rm -f /sbin/mount.fuse.quorumfs
# A private /dev has a syslog socket, and a FUSE device that every user can open.
mkdir /run/dev
cp -a /dev/{null,zero,urandom,fuse,fd} /run/dev
chmod 666 /run/dev/fuse
mount --bind /run/dev /dev
python3 -uc 'import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("/dev/log")
while True: print(s.recv(4096).decode())' >"$WORK/syslog" &
until_ok 20 test -S /dev/log

P="/run/mount point"
mkdir "$P"
teardown() { umount -f -l "$P" 2>/dev/null; }
nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups env "$@"; }
flags() { findmnt -no OPTIONS "$P"; }
up
cp /usr/bin/id "$M/id"
chmod 4755 "$M/id"
mknod "$M/null" c 1 3
ln -s id "$M/link"

say "suid and dev take effect, and a remount changes them"
expect 0 nosuid,nodev findmnt -no OPTIONS "$M"
mount -t quorumfs -o suid,dev,soft "$D" "$P"
expect 0 '^0$' nobody "$P/id" -u
cat "$P/null"
ln -s /usr/bin/quorumfs /sbin/mount.fuse.quorumfs
mount -o remount,nosuid,nodev "$P"
expect 0 '^65534$' nobody "$P/id" -u
expect 1 'Permission denied' cat "$P/null"
exec 3>"$P/open"
expect 32 'open for writing' mount -o remount,ro "$P"
exec 3>&-
mount -o remount,ro,soft "$P"
expect 0 '^ro,nosuid,nodev' flags
expect 1 'Read-only' touch "$P/new"
expect 32 'cannot change -o hard' mount -o remount,hard "$P"
expect 32 'cannot change -o .*allow_other' mount -o remount,noallow_other "$P"
mount -o remount,rw "$P"
touch "$P/new"

say "a space in the mount point does not change the read-ahead; messages reach syslog"
read_ahead() { cat "/sys/class/bdi/$(mountpoint -d "$1")/read_ahead_kb"; }
expect 0 "^$(read_ahead "$M")\$" read_ahead "$P"
until_ok 10 grep -q "^<30>.* quorumfs\[[0-9]*\]: $P: mounted $D" "$WORK/syslog"
umount "$P"
expect 32 'no quorumfs is mounted' mount.quorumfs "$D" /run -o remount,ro

say "an fstab entry of type fuse.quorumfs, with the helper and through mount.fuse3"
echo "$D ${P// /\\040} fuse.quorumfs defaults,_netdev,nosymfollow,noallow_other,x-systemd.a=b,log=$WORK/log 0 0" >/run/fstab
for _ in helper fuse3; do
    mount -T /run/fstab -a
    expect 1 'symbolic links' cat "$P/link"
    cmp /usr/bin/id "$P/id"
    expect 2 'Permission denied' nobody ls "$P"
    mount -T /run/fstab -o remount,ro "$P"
    expect 0 '^ro,.*nosymfollow' flags
    umount "$P"
    rm -f /sbin/mount.fuse.quorumfs
done
expect 0 '^2$' grep -c " mounted $D" "$WORK/log"

say "suid and dev apply only on request, with the helper and through mount.fuse3"
# mounts_with FLAGS ARGUMENT... runs mount(8) and checks the flags between rw and noatime.
mounts_with() {
    mount -T /run/fstab "${@:2}"
    expect 0 "^r[ow],${1:+$1,}noatime" flags
}
once_with() { mounts_with "$@"; umount "$P"; }
entry() { echo "$D/ /run/link/ $type $1 0 0"; }
ln -s "$P" /run/link
for type in quorumfs fuse.quorumfs; do
    { echo "$D /run/elsewhere $type noauto,suid,dev"; entry defaults,x-note=suid; } >/run/fstab
    once_with nosuid,nodev -a
    once_with nosuid,nodev -t $type -o user=nobody "$D" "$P"
    once_with nosuid "$P" -nodev     # This is -n -o dev.
    once_with nodev --types $type --options=dev,suid -o nodev "$D" "$P"
    once_with '' -o allow_suid,allow_dev "$P"
    once_with nosuid -o allow_suid,allow_dev,nosuid "$P"
    mounts_with nosuid,nodev "$P"
    mounts_with nosuid,nodev -o remount,ro "$P"
    once_with nodev -o remount,suid "$P"
    entry suid,dev >/run/fstab
    once_with '' -a --fork
    once_with nosuid -o nosuid --target "$P"
    once_with nosuid,nodev -t $type "$D" "$P"
    once_with nosuid,nodev --options-mode ignore "$P"
    : >/run/fstab
    mounts_with nodev -t $type -o suid "$D" "$P"
    mounts_with nodev -o remount,ro "$P"
    once_with '' -o remount,dev "$P"
done
mount.quorumfs "$D" "$P" -o rw,user=nobody,exec,suid,dev     # libmount makes this out of user=nobody.
expect 0 '^rw,nosuid,nodev' flags
umount "$P"
mount.quorumfs "$D" "$P" -o rw,dev
expect 0 '^rw,nosuid,noatime' flags
umount "$P"

say "the last option wins; -f, -s and exit codes"
q mount -o ro,rw,noexec -o exec,atime,relatime "$D" "$P"
expect 0 '^rw,nosuid,nodev,noatime' flags
umount "$P"
mount -f -t quorumfs "$D" "$P"
refute flags
expect 32 'not a directory' mount -f -t quorumfs "$D" /run/fstab
expect 32 'no such option' mount -f -t quorumfs -o frob "$D" "$P"
expect 0 'ignoring.*frob' mount.quorumfs "$D" "$P" -o frob -s
expect 32 'already mounted' mount -t quorumfs "$D" "$P"
umount "$P"
expect 32 'no answer' mount -t quorumfs -o wait=100ms "unix:$WORK/none" "$P"
expect 32 'log file' mount -t quorumfs -o log=/run/none/log "$D" "$P"
for bad in ro=1 wait wait=soon log= timeout=0 user_id=5 fooatime; do expect 2 "${bad%=*}" q mount -o "$bad" "$D" "$P"; done
expect 2 "unexpected argument 'extra'" q mount "$D" "$P" extra
QUORUMFS_CLUSTER='' expect 0 leader env -C "$M" "$QFS" status

say "SIGHUP reopens the log and keeps the mount"
mv "$D/log/mnt.log" "$WORK/rotated"
kill -HUP "$(cat "$D/mnt.pid")"
until_ok 10 test -e "$D/log/mnt.log"
echo alive >"$M/new"

say "a process whose mount survives in another namespace does not remove its successor"
q mount --pidfile "$WORK/old.pid" "$D" "$P"
unshare --mount sh -c 'touch copied; exec sleep 100' &
holder=$!
until_ok 10 test -e copied
umount "$P"
q mount "$D" "$P"
refute unlocked "$WORK/old.pid"
terminate_old() { unlocked "$WORK/old.pid" || ! kill "$(cat "$WORK/old.pid")"; }
until_ok 20 terminate_old
expect 0 alive cat "$P/new"
kill $holder
wait $holder || true
umount "$P"

say "a mount waits for the pid file of one that is still exiting"
exec 7>"$WORK/held.pid"
flock 7
expect 1 'already running' q mount --pidfile "$WORK/held.pid" "$D" "$P" 7>&-
inotifywait -e close_write "$WORK/held.pid" 7>&- 2>"$WORK/watch.log" &
watcher=$!
until_ok 20 grep -q established "$WORK/watch.log"
"$QFS" mount --pidfile "$WORK/held.pid" "$D" "$P" 7>&- &
wait $watcher # The mount has found the file locked.
exec 7>&-
wait $!
umount "$P"

say "bg returns without a cluster and mounts when it appears"
down
expect 0 'retrying in the background' mount -t quorumfs -o bg,wait=100ms "$D" "$P"
refute flags
up --no-mount
until_ok 30 grep -q alive "$P/new"

say "the shutdown script waits for mount processes"
pid=$(head -qn1 /run/quorumfs-mounts/*)
kill -STOP "$pid"
expect 124 '' timeout 1 "$TOP/packaging/wait-for-mounts"
kill -CONT "$pid"
"$TOP/packaging/wait-for-mounts"
refute flags
expect 0 '^$' ls /run/quorumfs-mounts

say "an ordinary user sees why fusermount3 refused"
mkdir /run/cluster
mount --bind "$D" /run/cluster
chmod 755 "$D"
chmod 666 "$D"/n*.sock
expect 1 'fusermount3: user has no write access' nobody /usr/bin/quorumfs mount "unix:/run/cluster/n$(leader).sock" "$P"
expect 2 'only root' nobody /usr/bin/quorumfs mount -o suid /run/cluster "$P"
