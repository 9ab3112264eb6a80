#!/usr/bin/env bash
# limit: 600
# Podman's procedures for import, export and migration work with an exclusive volume. Podman sends one Mount for all users and none
# for a restart, so its path works until it sends Unmount, and gets a new mount when the old one has ended.
# shellcheck disable=SC2016 # The containers expand their script.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
needs rsync podman
prepare_for_containers
shadow /var/lib
mount -t tmpfs none /dev/shm
mount --make-rshared /
cd "$WORK"
up --nodes 1 --no-mount >/dev/null
second_mount
start_plugin
unset DOCKER_HOST DOCKER_CONFIG
export CONTAINERS_CONF=$WORK/containers.conf CONTAINERS_STORAGE_CONF=$WORK/storage.conf
printf '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="%s"\n' "$WORK/containers" >storage.conf
printf '%s\n' '[containers]' 'netns="host"' 'pids_limit=0' 'default_ulimits=[]' 'default_sysctls=[]' >containers.conf
sed -n '/^```toml/,/^```/p' "$TOP/docs/guides/docker.md" |
    sed '/^```/d; /^\[engine\]/a runtime="runc"\nlock_type="file"\nevents_logger="none"\ncgroup_manager="cgroupfs"' >>containers.conf
pack_image | podman import --quiet - box
has() { diff -r "$2" "$P/volumes/$1"; }
holder_is() { q volume list "$P/volumes/$1" --json | grep "\"holder\": $2"; }
point_of() { podman volume inspect --format '{{.Mountpoint}}' "$1"; }
mkdir -p first/sub rival
echo one >first/sub/table
tar -C first -czf first.tar.gz .
for name in db copy app; do podman volume create --driver quorumfs $name; done

say "a restarting container gets a new mount when its own has ended"
podman volume mount db
podman run --rm --volume db:/data box sleep 4 # A sweep sees it. The import below follows much later.
podman run --detach --name app --restart always --stop-timeout 0 --volume app:/data box \
    sh -c 'while echo row >>/data/rows; do sleep 0.2; done; sleep 2; exit 1'
point=$(point_of app)
in_work "$point"
has_rows() { [ "$(wc -l <"$P/volumes/app/rows")" -gt "$1" ]; }
progresses() { until_ok 40 has_rows $(($(wc -l <"$P/volumes/app/rows") + 3)); }
until_ok 20 has_rows 0
kill_for_good "$(cat "${point%/*}/pid")"
until_ok 40 grep 'mounting .* again' plugin.log
progresses
refute test "$(podman inspect --format '{{.RestartCount}}' app)" = 0

say "so does one that is restarted by hand at once"
podman run --detach --name manual --stop-timeout 0 --volume copy:/data box sleep 9999
kill_for_good "$(cat plugin-state/.exclusive/copy/pid)"
podman restart manual
podman exec manual ls /data
podman rm --force manual

say "a restart fails while another mount has the volume, and the container can be started afterwards"
kill -STOP "$plugin"
kill_for_good "$(cat "${point%/*}/pid")"
q mount -o exclusive,wait=60s "$D:/volumes/app" rival
rows=$(wc -l <rival/rows)
kill -CONT "$plugin"
until_ok 60 test ! -e "$point"
holder_is app '".*/rival"'
refute has_rows "$rows"
expect 125 'stop the containers that use it there' podman start app
umount rival
until_ok 30 podman start app
progresses
podman rm --force app
holder_is app null

say "an ended mount is not replaced while another has the volume, and the path does not look empty meanwhile"
podman volume mount app
kill -STOP "$plugin"
umount "$point"
q mount -o exclusive,wait=60s "$D:/volumes/app" rival
expect 1 'No space' touch "$point/file"
kill -CONT "$plugin"
until_ok 10 sh -c "! ls $point"
sleep 10 # three sweeps
refuses "$point"
expect 125 . podman volume export app --output empty.tar
holder_is app '".*/rival"'
umount rival
until_ok 30 test -s "$point/rows"
podman volume unmount app
refuses "$point"

say "import and export"
gunzip -c first.tar.gz | podman volume import db -
has db first
expect 125 'not mounted' podman volume import copy first.tar.gz
podman volume mount copy
podman volume export db | podman volume import copy -
has copy first
podman volume export copy --output copy.tar
tar -df copy.tar -C "$P/volumes/db"
for name in db copy; do podman volume unmount $name; done
holder_is db null

say "migration from a local volume, and from another host"
podman volume create old
podman volume import old first.tar.gz
q volume create -C "$D" /volumes/moved --exclusive
expect 0 moved podman volume reload
podman volume mount moved
podman volume export old | podman volume import moved -
podman volume unmount moved
expect 0 '^one$' podman run --rm --volume moved:/data box cat /data/sub/table

say "a path from an outage lasts through a restart of the plugin, and refuses files without it"
kill -STOP "$(pid_of 1)"
podman volume mount db
kill -CONT "$(pid_of 1)"
point=$(point_of db | grep -F /.pending/)
in_work "$point"
kill "$plugin"
wait "$plugin"
refuses "$point"
start_plugin
until_ok 30 test -s "$point/sub/table"
podman volume export db | tar -t | grep sub/table
podman volume unmount db
holder_is db null
kill "$plugin"
wait "$plugin"
