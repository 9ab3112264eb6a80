#!/usr/bin/env bash
# limit: 400
# Containers use a volume, and those with --restart always come back after a boot without a quorum. None gets the local disk
# in place of its volume.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
prepare_for_containers
cd "$WORK"
up --nodes 1 --no-mount >/dev/null
second_mount
start_plugin
launch_engine
until_ok 60 docker version
tar -C "$(dirname "$(command -v busybox)")" -c busybox | docker import - busybox >/dev/null
starts() { [ "$(wc -l <"$P/volumes/data/starts")" = "$1" ]; }

say "a container of another user writes to its volume"
docker run --detach --name app --restart always --network none --user 1234:99 --stop-timeout 0 \
    --mount type=volume,source=data,target=/data,volume-driver=quorumfs,volume-opt=uid=1234,volume-opt=mode=700 \
    busybox /busybox sh -c 'echo started >>/data/starts; exec /busybox sleep 9999'
until_ok 30 starts 1

shut_down() {
    stop_engine_and_plugin
    umount "$P"
    down >/dev/null
    : >plugin.log
}
mount_at_once() { mount_at -o nowait --pidfile "$WORK/m2.pid" --log "$WORK/m2.log" "$D" "$P"; }

# runc follows the plugin's link when it already has a mount namespace of its own.
boot_without_quorum() {
    shut_down
    mount_at_once
    start_plugin
    launch_engine
    until_ok 60 grep -q "waits for the cluster" plugin.log
    up --no-mount >/dev/null
    until_ok 60 docker version
}

say "a boot without a quorum, on a host whose mounts do not propagate"
boot_without_quorum
expect 0 '^false$' docker inspect --format '{{.State.Running}}' app
grep -q 'cannot start: .*mount --make-rshared /' plugin.log
refute test -e plugin-state/.exclusive/data/mount
starts 1

say "the same after that advice"
mount --make-rshared /
boot_without_quorum
until_ok 30 starts 2

say "a boot in which the mount comes last"
shut_down
up --no-mount >/dev/null
start_plugin
launch_engine
until_ok 60 grep -q "waits for the mount" plugin.log
mount_at_once
until_ok 60 starts 3
expect 0 '^quorumfs$' driver_of data
stop_engine_and_plugin
