#!/usr/bin/env bash
# limit: 400
# writeback: yes
# The plugin gives an exclusive volume its own mount for as long as a host has containers on it. A container that starts on another
# host during a partition takes the volume over. A process with a bind mount in its own namespace stands in for a container.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
installed curl podman rsync runc
power_on_with_package
form_cluster ${MOUNT_OPTIONS:+--mount-options "$MOUNT_OPTIONS"} >/dev/null
POINT=/var/lib/quorumfs-volume-plugin/.exclusive/db/mount
declare -A container

# call HOST VERB [ID [OPTIONS]]
call() {
    on "$1" "curl -s --unix-socket /run/docker/plugins/quorumfs.sock http://plugin/VolumeDriver.$2 \
        -d '{\"Name\": \"${VOLUME:-db}\", \"ID\": \"${3:-}\", \"Opts\": {${4:-}}}'"
}
start_plugin() {
    in_background "$1" "plugin$1" 'echo $$ >/run/plugin.pid; exec quorumfs volume-plugin /mnt/quorumfs/volumes'
    until_ok 20 call "$1" Capabilities
}
# run HOST ID starts a container that keeps appending its id.
run() {
    expect 0 "^\{\"Mountpoint\":\"$POINT\"\}$" call "$1" Mount "$2"
    in_background "$1" "$2" "echo \$\$ >$WORK/$2; exec unshare --mount bash -c 'mount --bind $POINT /srv; umount $POINT
        while read -rt 0.1 <> <(:) || :; do echo $2 >>/srv/rows; done'"
    container[$2]=$!
    until_ok 20 on "$1" "grep $2 $POINT/rows"
}
stop() { kill -9 "$(cat "$1")"; wait "${container[$1]}" || true; }
holder_is() { on 3 "quorumfs volume list /mnt/quorumfs/volumes/${VOLUME:-db} --json" | grep -F "\"holder\": $1"; }
for n in 1 2; do start_plugin $n; done

# No container follows these calls, but the engine keeps a file open in one volume. The last step checks them.
for name in copying abandoned; do
    VOLUME=$name call 2 Create '' '"exclusive": "true"'
    VOLUME=$name expect 0 Mountpoint call 2 Mount engine
done
in_background 2 copier "echo \$\$ >$WORK/copier; exec sleep inf >${POINT/db/copying}/file"
container[copier]=$!

say "Podman, and the options"
printf '[engine]\n%s\n[engine.volume_plugins]\nquorumfs = "/run/docker/plugins/quorumfs.sock"\n' \
    "$(grep -o 'volume_plugin_timeout = [0-9]*' "$TOP/docs/guides/docker.md")" >containers.conf
podman="CONTAINERS_CONF=$WORK/containers.conf podman --storage-driver vfs --runtime runc --cgroup-manager cgroupfs --events-backend none"
on 1 "mount -t tmpfs none /dev/shm; $podman volume create --driver quorumfs db; $podman volume mount db"
holder_is "\"host1:$POINT\""
expect 0 "^$POINT$" on 1 "$podman volume inspect db --format '{{.Mountpoint}}'"
expect 0 "\"writeback\": $(writeback && echo true || echo false)" on 1 "quorumfs stats --json $POINT"
on 1 "$podman volume unmount db; test ! -e $POINT"
until_ok 5 holder_is null
expect 0 '^\{\}$' call 2 Create '' '"exclusive": "true"'
expect 0 '^\{\}$' call 2 Create
expect 0 "\"Mountpoint\":\"/mnt/quorumfs/volumes/db\".*\"exclusive\":true" call 2 Get
expect 0 'another value of exclusive' call 2 Create '' '"exclusive": "false"'
expect 0 'needs true or false' call 2 Create '' '"exclusive": "maybe"'
VOLUME=shared expect 0 'writeback needs an exclusive volume' call 1 Create '' '"exclusive": "false", "writeback": "true"'
VOLUME=shared call 1 Create '' '"exclusive": "false"'
VOLUME=shared expect 0 'another value of exclusive' call 2 Create '' '"exclusive": "true"'
VOLUME=shared expect 0 '"/mnt/quorumfs/volumes/shared"' call 2 Mount x

say "a volume keeps its mode on every host, also if a copy removes all attributes"
for mode in true false; do
    VOLUME=$mode call 1 Create '' "\"writeback\": \"$mode\""
    on 1 "rsync -aHAXS \$(mktemp -d)/ /mnt/quorumfs/volumes/$mode/"
    VOLUME=$mode expect 0 "\"writeback\":$mode" call 2 Get
    VOLUME=$mode expect 0 "${POINT/db/$mode}" call 2 Mount x
    expect 0 "\"writeback\": $mode" on 2 "quorumfs stats --json ${POINT/db/$mode}"
    VOLUME=$mode call 2 Unmount x
done
on 1 "quorumfs backup --path /volumes/true copy.tar; quorumfs restore --to /volumes/restored copy.tar"
VOLUME=restored expect 0 '"writeback":true' call 2 Get
VOLUME=true expect 0 'another value of writeback' call 2 Create '' '"writeback": "false"'

say "the mount lasts from the first container to the last, also if the plugin restarts"
run 1 first
expect 0 "$POINT" call 1 Mount starting
on 1 'kill -9 $(cat /run/plugin.pid)'
start_plugin 1
expect 0 "the mount 'host1:$POINT' has its volume; stop the containers.*exclusive=false" call 2 Mount refused
on 2 "test ! -e $POINT"
call 1 Unmount starting
call 1 Unmount first # `docker cp` sends this for a running container.
on 1 "ls $POINT/rows"
expect 0 "$POINT" call 1 Mount starting
stop first
call 1 Unmount first
holder_is "\"host1:$POINT\""
call 1 Unmount starting
until_ok 5 holder_is null

say "a container starts elsewhere during a partition"
run 1 old
ip link set port1 down
on 2 "mount -t tmpfs none /dev/shm; $podman volume create --driver quorumfs db; $podman volume mount db" # It needs the timeout.
run 2 new
on 2 "$podman volume unmount db"
ip link set port1 up
logged old 'not connected'
expect 0 '^first old new$' on 2 "uniq $POINT/rows | xargs"
until_ok 60 on 1 "ls /mnt/quorumfs/volumes"
expect 0 "the mount 'host2:$POINT' has its volume" call 1 Mount restarted

say "a lost Unmount does not keep the volume"
stop new
until_ok 30 holder_is null
run 1 last
stop old
call 1 Unmount old
expect 0 '^first old new last$' on 1 "uniq $POINT/rows | xargs"

say "an engine that starts in an outage never gets the shared mount"
stop last
call 1 Unmount last
ip link set port1 down
on 1 'curl -s --unix-socket /run/docker/plugins/quorumfs.sock -d "" http://plugin/Plugin.Activate'
on 1 "realpath -e $(call 1 Mount booted | cut -d'"' -f4)" >reply &
waiting=$!
sleep 6
refute test -s reply
ip link set port1 up
wait $waiting
grep -Fx "$POINT" reply
expect 0 '^\{\}$' call 1 Remove
on 1 "test ! -e ${POINT%/*}; grep -q last /mnt/quorumfs/volumes/.removed/db.*/rows"

say "nor does a Mount without a container keep the volume, unless the engine uses it"
VOLUME=abandoned until_ok 90 holder_is null
on 2 "test ! -e ${POINT/db/abandoned}"
sleep 7 # two sweeps
VOLUME=copying holder_is '"host2:'
stop copier
VOLUME=copying until_ok 20 holder_is null
