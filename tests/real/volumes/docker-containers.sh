#!/usr/bin/env bash
# tier: long
# limit: 900
# Containers use a volume, and those with --restart always come back after a boot without a quorum. It changes the control
# groups of its machine, so it runs only in the guest of `scripts/test --old-kernel docker-containers`.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
grep -q "^host / 9p " /proc/mounts || skip "this case runs only with scripts/test --old-kernel"
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
mountpoint -q /sys/fs/cgroup || mount -t cgroup2 none /sys/fs/cgroup
export DOCKER_RAMDISK=1 # The guest runs in a chroot, where pivot_root(2) fails.
cd "$WORK"
up --nodes 1 --no-mount >/dev/null
second_mount
start_plugin
launch_engine
until_ok 200 docker version
tar -C "$(dirname "$(command -v busybox)")" -c busybox | docker import - busybox >/dev/null
starts() { [ "$(wc -l <"$P/volumes/data/starts")" = "$1" ]; }

say "a container of another user writes to its volume"
docker run --detach --name app --restart always --network none --user 1234:99 --stop-timeout 0 \
    --mount type=volume,source=data,target=/data,volume-driver=quorumfs,volume-opt=uid=1234,volume-opt=mode=700 \
    busybox /busybox sh -c 'echo started >>/data/starts; exec /busybox sleep 9999'
until_ok 100 starts 1

shut_down() {
    stop_engine_and_plugin
    umount "$P"
    down >/dev/null
    : >plugin.log
}
mount_at_once() { mount_at -o nowait --pidfile "$WORK/m2.pid" --log "$WORK/m2.log" "$D" "$P"; }

say "a boot without a quorum"
shut_down
mount_at_once
start_plugin
launch_engine
until_ok 200 grep -q "waits for the cluster" plugin.log
up --no-mount >/dev/null
until_ok 200 starts 2
until_ok 100 docker version

say "a boot in which the mount comes last"
shut_down
up --no-mount >/dev/null
start_plugin
launch_engine
until_ok 200 grep -q "waits for the mount" plugin.log
mount_at_once
until_ok 200 starts 3
expect 0 '^quorumfs$' driver_of data
stop_engine_and_plugin
