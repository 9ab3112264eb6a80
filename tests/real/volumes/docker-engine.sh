#!/usr/bin/env bash
# limit: 240
# Debian's dockerd never takes a local volume for one of the cluster, whether the quorum or the mount is missing.
# `docker cp` stands in for a program; docker-containers.sh runs real ones.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
shadow /etc /opt
mount --bind -o ro /proc/sys /proc/sys
cd "$WORK"
up --no-mount >/dev/null
second_mount
start_plugin
launch_engine
until_ok 60 docker version
mkdir image
tar -C image -c . | docker import - empty >/dev/null
echo text >file
create() { docker create --network none "$@" empty program; }
store() { docker cp file "$1:/data/"; }
restart_plugin() {
    kill "$plugin"
    wait "$plugin"
    start_plugin "$@"
}
# refused CONTAINER PATTERN: the client does not print the plugin's error, but the engine logs it.
refused() {
    expect 1 . docker cp file "$1:/data/"
    grep -q "VolumeDriver.Mount: .*$2" "$D/log/docker" || die "no '$2' in the log of the engine"
}

say "options"
docker volume create --driver quorumfs --opt size=10M --opt uid=1234 --opt gid=99 --opt mode=2770 --opt exclusive=false data
expect 0 '^1234 99 2770$' stat -c '%u %g %a' "$P/volumes/data"
scratch=$(create --mount type=volume,source=scratch,target=/data,volume-driver=quorumfs,volume-opt=snapshots=false)
store "$scratch"
expect 0 '/volumes/scratch +\(no snapshots\)' q volume list -C "$D"
for option in uid=ann gid=-1 mode=999 mode=17777 snapshots=maybe; do
    expect 1 "the option ${option%=*} needs" docker volume create --driver quorumfs --opt "$option" bad
done
refute test -e "$P/volumes/bad"
create --volume ordinary:/data >/dev/null
expect 0 '^local$' driver_of ordinary

say "an exclusive volume"
docker volume create --driver quorumfs db
expect 0 "^$P/volumes/db$" docker volume inspect --format '{{.Mountpoint}}' db
store "$(create --volume db:/data)"
cmp file "$P/volumes/db/file"
refute grep plugin-state /proc/mounts
mkdir rival
q mount -o exclusive "$D:/volumes/db" rival
refused "$(create --volume db:/data)" 'has its volume'
umount rival

say "an engine to which the plugin's mounts do not propagate"
stop_engine_and_plugin
start_plugin
launch_engine unshare --mount
until_ok 60 docker version
refused "$(create --volume db:/data)" 'does not see new mounts'
refute test -e plugin-state/.exclusive/db/mount
stop_engine_and_plugin
start_plugin
launch_engine
until_ok 60 docker version

say "without a quorum"
q volume create -C "$D" /volumes/elsewhere
restart_plugin --timeout 2s
kill -STOP "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
first_use=$(create --volume elsewhere:/data)
refused "$first_use" answer
anonymous=$(create --volume /data)
expect 0 '^local$' docker inspect --format '{{(index .Mounts 0).Driver}}' "$anonymous"
kill -CONT "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
until_ok 60 kv list
restart_plugin
store "$first_use"
cmp file "$P/volumes/elsewhere/file"

say "an engine that starts without a quorum waits for it"
late=$(create --volume db:/data)
restart_plugin
kill -STOP "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
docker cp file "$late:/data/late" &
copier=$!
until_ok 60 grep -q "volume db waits for the cluster" "$WORK/plugin.log"
kill -CONT "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
wait $copier
cmp file "$P/volumes/db/late"

say "without the mount"
umount "$P"
known=$(create --volume data:/data)
refused "$known" 'is not mounted'
[ -z "$(ls -A "$P")" ] || die "something was written under the mount point"
second_mount
store "$known"
cmp file "$P/volumes/data/file"

say "a directory that is not a volume"
mkdir -p "$P/volumes/plain/data"
refused "$(create --volume plain:/data)" 'not a volume'

for name in data elsewhere plain; do expect 0 '^quorumfs$' driver_of $name; done
stop_engine_and_plugin
