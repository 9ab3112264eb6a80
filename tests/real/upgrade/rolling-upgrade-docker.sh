#!/usr/bin/env bash
# limit: 400
# release: 0.14.0
# Containers of Debian's Docker engine keep writing to a shared and an exclusive volume while the nodes, the mounts and the
# plugin are upgraded from the previous release. No container restarts, and no line is lost.
# shellcheck disable=SC2016 # The containers expand their script.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
prepare_for_containers
cd "$WORK"

NEW=$QFS QFS=$WORK/quorumfs
ln -s "$("$TOP/tests/real/old/build.sh" 0.14.0)" "$QFS"
C=$(addr 1),$(addr 2),$(addr 3)
members=1=$(addr 1),2=$(addr 2),3=$(addr 3)
for n in 1 2 3; do node $n --cluster "$members" --new; done
mkdir "$P"
q mount --pidfile m2.pid --log m2.log "$C" "$P"
start_plugin
launch_engine
until_ok 60 docker version
tar -C "$(dirname "$(command -v busybox)")" -c busybox | docker import - busybox >/dev/null

# start NAME runs a container that prints each number once it has appended it to its volume.
start() {
    docker run --detach --name "$1" --network none --volume "$1:/data" busybox /busybox sh -ec \
        'exec 3>>/data/numbers; i=0; trap exit TERM; while i=$((i + 1)); do echo $i >&3; echo $i; /busybox sleep 0.05; done'
}
counted() { docker logs "$1" | wc -l; }
has_counted() { [ "$(counted "$1")" -ge "$2" ]; }
both_progress() { for name in shared db; do until_ok 60 has_counted $name $(($(counted $name) + 10)); done; }
has_level() { q status -C "$C" --json | grep "\"format_level\": \"$1\""; }
upgrade_node() {
    local pid
    q member ok-to-stop -C "$C" "$1" --wait 60s
    pid=$(pid_of "$1")
    kill "$pid"
    wait "$pid"
    node "$1" --cluster "$members"
    both_progress
}

docker volume create --driver quorumfs --opt exclusive=false shared
for name in db missed; do docker volume create --driver quorumfs $name; done

say "the previous release lets a restore end on the local disk, and hides it below the mount of db"
for name in db missed; do
    path=$(docker volume inspect --format '{{.Mountpoint}}' $name)
    in_work "$path"
    mkdir -p "$path"
    echo $name >"$path/restored"
done
for name in shared db; do start $name; done
both_progress

say "the first machine is upgraded, with its mounts and its plugin"
ln -sf "$NEW" "$QFS"
upgrade_node 1
held=$(docker volume inspect --format '{{.Mountpoint}}' db)
for point in "$P" "$(findmnt -nro TARGET --target "$held")"; do q mount --upgrade "$point"; done
kill "$plugin"
wait "$plugin"
start_plugin
both_progress
has_level 0.14.0
grep 'volume db: its mount hides files' plugin.log
expect 0 "^$WORK/plugin-state/missed\+local$" docker volume inspect --format '{{.Status.local_files}}' missed
expect 0 '^missed$' cat plugin-state/missed+local/restored
docker volume create --driver quorumfs early

say "the other members follow"
for n in 2 3; do upgrade_node $n; done
until_ok 60 has_level 0.15.0
both_progress
expect 1 'Read-only' rm "$P/volumes/db/numbers"
touch "$P/volumes/shared/other"
docker volume create --driver quorumfs later
expect 0 '^db early later missed$' sh -c "'$QFS' volume list '$P/volumes' --json |
    jq -r '[.volumes[] | select(.exclusive) | .path | split(\"/\")[-1]] | sort | join(\" \")'"

say "every line has arrived, and the new plugin releases the volume of the old one"
for name in shared db; do
    expect 0 '^true 0$' docker inspect --format '{{.State.Running}} {{.RestartCount}}' $name
    docker stop $name
    docker logs $name >$name.printed
    cmp --bytes "$(stat -c %s $name.printed)" $name.printed "$P/volumes/$name/numbers"
    seq "$(wc -l <"$P/volumes/$name/numbers")" | cmp - "$P/volumes/$name/numbers"
done
until_ok 30 touch "$P/volumes/db/other"
list() { docker run --rm --network none --volume db:/data busybox /busybox sh -c 'cd /data; echo *'; }
expect 125 'on the local disk' list
path=$(docker volume inspect --format '{{.Mountpoint}}' db)
in_work "$path"
cp -a plugin-state/db+local/. "$path"
rm -r plugin-state/db+local
expect 0 '^numbers other restored$' list

say "after the documented commands, the plugin's directory can be deleted"
until_ok 30 test ! -e plugin-state/.exclusive/db
kill "$plugin"
wait "$plugin"
expect 1 'not permitted' mkdir plugin-state/.exclusive/db
(cd plugin-state && manual_example CONTAINERS 'The paths of the plugin' | grep -v '^cd ' | sh)
mkdir plugin-state/.exclusive/db
rm -r plugin-state
start_plugin
stop_engine_and_plugin
