#!/usr/bin/env bash
# limit: 400
# Docker's procedures for backup, restore and migration work with an exclusive volume, and so does a copy to the inspected path.
# No reported path accepts files for the local disk, also without the plugin and after a reboot.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
needs rsync
prepare_for_containers
cd "$WORK"
up --nodes 1 --no-mount >/dev/null
second_mount
start_plugin
launch_engine
until_ok 60 docker version
pack_image | docker import - box >/dev/null
run() { docker run --rm --network none "$@"; }
# store NAME creates a container of that name, with a new volume of the same name.
store() {
    docker run --detach --network none --stop-timeout 0 --name "$1" \
        --mount "source=$1,target=/dbdata,volume-driver=quorumfs" box sleep 9999
}
has() { diff -r "$2" "$P/volumes/$1"; }
mkdir -p first/sub second backup
echo one >first/sub/table
echo two >second/table

say "a copy to the inspected path is refused while the container runs, and fills the volume as soon as it has stopped"
store db
path=$(docker volume inspect --format '{{.Mountpoint}}' db)
in_work "$path"
expect 23 'Read-only' rsync -a first/ "$path/"
docker stop db
rsync -a first/ "$path/"
has db first
docker start db
expect 0 '^one$' docker exec db cat /dbdata/sub/table

say "a container that has a directory above the mounts does not keep the volume"
docker run --detach --network none --name monitor --volume "$WORK:/host:ro" box sleep 9999
docker stop db
touch "$path/sub/table"
docker start db
docker rm --force monitor

say "backup and restore with --volumes-from"
run --volumes-from db --volume "$WORK/backup:/backup" box tar cf /backup/backup.tar /dbdata
store restored
docker stop restored
run --volumes-from restored --volume "$WORK/backup:/backup" box sh -c 'cd /dbdata && tar xf /backup/backup.tar --strip-components 1'
has restored first

say "export and import with docker cp"
docker cp db:/dbdata exported
diff -r first exported
docker cp second/. restored:/dbdata
cmp second/table "$P/volumes/restored/table"

say "migration from a local volume, and back"
run --volume old:/to --volume "$WORK/second:/from" box cp -a /from/. /to
docker volume create --driver quorumfs new
run --volume old:/from --volume new:/to box cp -a /from/. /to
has new second
run --volume new:/from --volume back:/to box cp -a /from/. /to
diff -r second "$(docker volume inspect --format '{{.Mountpoint}}' back)"

say "the path of a mount refuses files once the mount has gone, also after the volume's removal"
own=$WORK/plugin-state/.exclusive
refuses "$own/new/mount"
docker volume rm new
refuses "$own/new/mount"

say "files that were copied to the path of a removed volume reach a new one by the advised steps"
rsync -a first/ "$P/volumes/new/"
expect 125 'rename it, create the volume, and copy' run --volume new:/data box ls /data
mv "$P/volumes/new" "$P/volumes/aside"
docker volume create --driver quorumfs new
cp -a "$P/volumes/aside/." "$P/volumes/new"
expect 0 '^one$' run --volume new:/data box cat /data/sub/table

say "a power cut leaves no mount and no plugin"
kill -9 "$plugin"
wait "$plugin" || true
kill_for_good "$(cat "$own/db/pid")"
while grep -q "$own/db/mount" /proc/mounts; do umount -l "$own/db/mount"; done
umount "$P"
expect 1 'not permitted' touch "$own/db/mount/file"
expect 1 'not permitted' rmdir "$own/db/mount"
refuses "$own/restored/mount"
refuses "$path"

say "a volume that cannot be verified has a path that refuses"
start_plugin
until_ok 20 test ! -e "$own/db"
refuses "$(docker volume inspect --format '{{.Mountpoint}}' db | grep .)"
second_mount
docker restart db
expect 0 '^one$' docker exec db cat /dbdata/sub/table

say "the path of a mount also refuses on a filesystem without the immutable flag"
docker stop db
kill "$plugin"
wait "$plugin"
mkdir flagless
mount -t ramfs none flagless
start_plugin --state "$WORK/flagless"
for _ in 1 2; do
    expect 0 '^one$' run --volume db:/data box cat /data/sub/table
    until_ok 20 test ! -d flagless/.exclusive/db
    refuses "$WORK/flagless/.exclusive/db/mount"
done

say "it also does after a power cut"
docker start db
expect 0 '^one$' cat flagless/.exclusive/db/mount/sub/table
kill -9 "$plugin"
wait "$plugin" || true
kill_for_good "$(cat flagless/.exclusive/db/pid)"
umount -l flagless/.memory
refuses "$WORK/flagless/.exclusive/db/mount"
start_plugin --state "$WORK/flagless"
refuses "$WORK/flagless/.exclusive/db/mount"
docker restart db
expect 0 '^one$' docker exec db cat /dbdata/sub/table
stop_engine_and_plugin
