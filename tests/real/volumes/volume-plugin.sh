#!/usr/bin/env bash
# limit: 240
# Podman creates, mounts and removes volumes through the plugin, which hands out no path without a working mount.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
. "$TOP/tests/real/lib/remedy.sh"
needs podman runc curl systemd-socket-activate
isolate
up
SOCKET=/run/docker/plugins/quorumfs.sock
P=$WORK/m2
second_mount
printf '[engine.volume_plugins]\nquorumfs = "%s"\n' "$SOCKET" >"$WORK/containers.conf"
shadow /var/lib /etc
mount -t tmpfs none /dev/shm
engine() {
    CONTAINERS_CONF=$WORK/containers.conf podman --root "$WORK/root" --runroot /run/podman --storage-driver vfs \
        --runtime runc --cgroup-manager cgroupfs --events-backend none volume "$@"
}
call() { curl -s --unix-socket "$SOCKET" -d "${2:-}" "http://plugin/$1"; }
mkdir -m 755 "$P/volumes"
"$QFS" volume-plugin "$P/volumes/" --state "$WORK/state" &
plugin=$!
until_ok 20 call Plugin.Activate
expect 1 'in use' q volume-plugin "$P/volumes"
expect 0 '^600$' stat -c %a "$SOCKET"

say "the directory of the volumes is closed at the start, and created closed"
is_private() { [ "$(stat -c %a "$P/volumes")" = 700 ]; }
until_ok 20 is_private
rmdir "$P/volumes"

say "podman"
engine create --driver quorumfs --opt size=1M --opt exclusive=false data
is_private
expect 125 'size needs' engine create --driver quorumfs --opt size=big bad
expect 125 'unknown option' engine create --driver quorumfs --opt colour=red bad
expect 0 '^ +0 +1.0M .* /volumes/data$' q volume list -C "$D"
engine mount data
path=$(engine inspect data --format '{{.Mountpoint}}')
[ "$path" = "$P/volumes/data" ] || die "the volume is at $path"
mkdir "$WORK/container"
expect 1 'quota exceeded' unshare -m sh -ec \
    "mount --bind $path $WORK/container; cd $WORK/container; echo kept >file; head -c 2M /dev/zero >big"
engine unmount data

say "the calls of other hosts"
expect 0 '"Scope":"global"' call VolumeDriver.Capabilities
expect 0 '^\{\}$' call VolumeDriver.Create '{"Name": "data", "Opts": null}'
expect 0 'other limits' call VolumeDriver.Create '{"Name": "data", "Opts": {"size": "2M"}}'
expect 0 '^\{"Volumes":\[\{"Name":"data",[^}]*\}\]\}$' call VolumeDriver.List
for body in '{"Name": "../x"}' '{"Name": 1}' '[]' 'x' ''; do expect 0 'needs a Name' call VolumeDriver.Mount "$body"; done
expect 0 'no such volume' call VolumeDriver.Mount '{"Name": "missing"}'

say "no container starts on half a restore"
rm "$P/volumes/data/big"
expect 1 'is incomplete' q restore -C "$D" - --to /volumes/data/part < <(tar -c -C "$TOP" docs | head -c 100K)
remedy=$(call VolumeDriver.Mount '{"Name": "data"}')
grep 'Err.*is unfinished: a restore into /volumes/data/part' <<<"$remedy"
QUORUMFS_CLUSTER=$D follow 'volume release'
expect 0 Mountpoint call VolumeDriver.Mount '{"Name": "data"}'

say "no path without a working mount"
expect 32 busy umount -f "$P" 9<"$P/volumes/data/file" # aborts the busy mount and leaves it in place
until_ok 20 sh -c "! ls $P"
expect 0 '^\{"Err":"[^"]*"\}$' call VolumeDriver.Mount '{"Name": "data"}'
umount -l "$P" || true # the mount process may have removed it
expect 1 'not permitted' mkdir -p "$P/volumes/data"
chattr -i "$P"
mkdir -p "$P/volumes/data"
for name in Mount Path Get Create; do expect 0 'is not mounted' call "VolumeDriver.$name" '{"Name": "data"}'; done
expect 125 'is not mounted' engine mount data
rm -r "$P/volumes"
second_mount

say "removal keeps the data"
engine rm data
expect 0 '^kept$' cat "$M"/volumes/.removed/data.*/file
expect 0 '^\{"Volumes":\[\]\}$' call VolumeDriver.List
kill "$plugin"
wait "$plugin"
refute test -e "$SOCKET"

say "an engine that starts without a quorum waits for the volumes that it has used, through a socket of systemd"
systemd-socket-activate --listen "$SOCKET" "$QFS" volume-plugin "$P/volumes" --state "$WORK/state" --timeout 2s &
plugin=$!
until_ok 20 call Plugin.Activate
create() { call VolumeDriver.Create "{\"Name\": \"$1\", \"Opts\": {\"exclusive\": \"$2\"}}" | grep -x '{}'; }
until_ok 60 create shared false
create own true
create changed false
q volume set -C "$D" /volumes/changed --exclusive
kill -STOP "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
call Plugin.Activate
followers=()
for name in shared own changed; do
    path=$(call VolumeDriver.Mount "{\"Name\": \"$name\", \"ID\": \"1\"}" | sed -n 's/^{"Mountpoint":"\(.*\)"}$/\1/p')
    realpath -e "$path" >"$WORK/$name" &
    followers+=($!)
done
expect 0 '^\{"Err":.*answer' call VolumeDriver.Mount '{"Name": "unused"}'
expect 0 '^$' cat "$WORK"/{shared,own,changed}
kill -CONT "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
for follower in "${followers[@]}"; do wait "$follower"; done
expect 0 "^$P/volumes/shared$" cat "$WORK/shared"
for name in own changed; do
    expect 0 "^$WORK/state/.exclusive/$name/mount$" cat "$WORK/$name"
    call VolumeDriver.Unmount "{\"Name\": \"$name\", \"ID\": \"1\"}"
done
kill "$plugin"
wait "$plugin"
test -S "$SOCKET"
refute grep "$WORK/state" /proc/mounts
