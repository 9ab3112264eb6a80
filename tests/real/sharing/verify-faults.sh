#!/usr/bin/env bash
# limit: 400
# writeback: yes
# Three mounts stay linearizable while nodes are killed and mounts are frozen.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
second_mount
mkdir "$WORK/m3"
mount_at --pidfile "$WORK/m3.pid" --log "$D/log/m3" "$D" "$WORK/m3"
verify() { q verify --atomic-reads --processes 2 "$@" "$M" "$WORK/m2" "$WORK/m3"; }

say "one mount alone keeps its leases, so its caches answer most calls"
q verify --atomic-reads --time 5s --only overwrite,append "$M"

say "three mounts under faults"
# Each group of workloads repeats until the faults are over, so every fault hits all three groups.
jobs=()
for group in overwrite,rename append,create,quiet,modes flock,posix-lock,ofd-lock; do
    (until [ -e "$WORK/stop" ]; do verify --time 4s --only $group; done) &
    jobs+=($!)
done
until_ok 30 compgen -G "$M/quorumfs-verify.*/*"

freeze() {
    kill -STOP "$1"
    sleep "$2"
    grep -q '^State:.*stopped' "/proc/$1/status" || die "process $1 was not frozen"
    kill -CONT "$1"
    sleep 1
}
restart() {
    kill_node "$1"
    sleep 1
    up >/dev/null
}

first_term=$(field "$(leader)" term)
for _ in $(seq "$(sized 1 10)"); do
    restart "$(leader)"
    # This outlasts a read lease. After 10 s the mount would be fenced, and calls would rightly fail.
    freeze "$(cat "$WORK/m2.pid")" 4
    restart "$(follower)"
    freeze "$(pid_of "$(leader)")" 2
    freeze "$(cat "$WORK/m3.pid")" 1
done
touch "$WORK/stop"
for job in "${jobs[@]}"; do wait "$job" || die "verify failed under faults"; done
[ "$(field "$(leader)" term)" -gt "$first_term" ] || die "the leader never changed"
[ -z "$(ls -A "$M")" ] || die "verify left files behind"
agree
