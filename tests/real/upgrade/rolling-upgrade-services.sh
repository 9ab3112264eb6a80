#!/usr/bin/env bash
# limit: 900
# release: 0.12.0
# Three machines are upgraded from the previous release one at a time, under PostgreSQL on an exclusive volume, a writer in a
# Docker volume, and a standby. Nothing restarts or is lost. The new rules are safe or refused while a member of that
# release remains, and afterwards while its mount, its plugin and its standby do.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
PGDATA=/mnt/db/data HOSTS=5 ROOT=/mnt/quorumfs
# shellcheck source=tests/real/lib/postgresql.sh
. "$TOP/tests/real/lib/postgresql.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.12.0)
power_on_with_release "$OLD"

# engine HOST VERB NAME [OPTIONS] sends a request of the container engine.
engine() {
    curl -sS --unix-socket "plugin$1.sock" "http://plugin/VolumeDriver.$2" \
        -d "{\"Name\": \"$3\", \"ID\": \"container\", \"Opts\": {${4:-}}}"
}
# start_plugin HOST PROGRAM
start_plugin() {
    in_background "$1" "plugin$1" "echo \$\$ >/run/plugin.pid
        exec $2 volume-plugin $ROOT/docker --socket $WORK/plugin$1.sock --state /run/plugin"
    until_ok 30 engine "$1" Capabilities ""
}
stop_plugin() { on "$1" 'p=$(cat /run/plugin.pid); kill $p; tail --pid $p -s 0.1 -f /dev/null'; }
has_counted() { [ "$(wc -l <counted)" -ge "$1" ]; }
both_progress() {
    until_ok 60 has_rows $(($(wc -l <acknowledged) + 10))
    until_ok 60 has_counted $(($(wc -l <counted) + 10))
}
copy_to_standby() {
    on 1 "quorumfs snapshot create"
    on 5 "$1 standby sync --timeout 2m"
}
has_level() { on "$1" "quorumfs status --json" | grep "\"format_level\": \"$2\""; }
upgrade_mounts() {
    on "$1" "sh $TOP/packaging/upgrade-mounts" 2>complaints
    [ ! -s complaints ] || die "$(cat complaints)"
}
upgrade_member() {
    say "host$1 is upgraded"
    on "$1" "quorumfs member ok-to-stop host$1 --wait 80s; systemctl restart quorumfs.service"
    upgrade_mounts "$1"
    both_progress
}

form_cluster >/dev/null 2>&1
on 4 "quorumfs join $(on 1 'quorumfs token create --role admin')"
on 5 "quorumfs init --standby $(on 1 'quorumfs token create --standby')"
on 1 "for name in db notes; do quorumfs volume create $ROOT/\$name; done; echo first >$ROOT/notes/file
    install -d -o nobody $PGHOST; mkdir /mnt/db; mount -t quorumfs -o exclusive,writeback,log=$D/log/db /etc/quorumfs:/db /mnt/db"
create_database 1
start_service 1
started=$(sql 1 'select pg_postmaster_start_time()')
for n in 2 4; do start_plugin $n quorumfs; done
engine 2 Create app '"exclusive": "true"'
point=$(engine 2 Mount app | jq -r .Mountpoint)
: >counted
in_background 2 container "exec 3>$point/numbers
    for ((i = 1; ; i++)); do [ ! -e $WORK/stop ] || exit 0; echo \$i >&3; echo \$i >>$WORK/counted; sleep 0.05; done"
container=$!
on 1 "quorumfs snapshot create before"
copy_to_standby "$OLD"

say "the installers name what applies to each machine"
expect 0 "Other mounts get EROFS" installer 1
expect 0 "New Docker and Podman volumes" installer 2
expect 0 "the pid file of a running server" installer 3
refute grep -E "EROFS|Docker|standby" <<<"$said"
expect 0 "standby promote needs" installer 5
unpack "$QFS"
upgrade_member 1
upgrade_member 2
stop_plugin 2
start_plugin 2 quorumfs

say "the new features name the member that remains"
until_ok 60 on 1 "quorumfs transfer 1"
has_level 1 0.12.0
while read -r command; do expect 1 "every member.*quorumfs status" on 1 "quorumfs $command" </dev/null; done <<END
volume create $ROOT/new --exclusive
volume set $ROOT/notes --exclusive
volume release $ROOT/notes
volume clone $ROOT/notes $ROOT/new
volume rollback $ROOT/notes before
volume create $ROOT/new --parity
snapshot create own --volume /notes
snapshot schedule --volume /notes --daily 3
END
expect 0 "exclusive=false" engine 2 Create new
on 1 "test ! -e $ROOT/new; test ! -e $ROOT/docker/new"
expect 1 "exclusive mount" on 1 "quorumfs undelete --replace --from before $ROOT/db"
expect 0 "host2" engine 4 Mount app
on 3 "echo old >$ROOT/key; exec 3<$ROOT/key; quorumfs kv put key new; test \$(cat <&3) = old; test \$(cat $ROOT/key) = new"
copy_to_standby "$OLD"

upgrade_member 3
until_ok 60 has_level 1 0.13.0

say "the mount, the plugin and the commands of 0.12.0 on host4 obey the new rules"
expect 1 "Read-only" on 4 "echo intruder >>$ROOT/db/data/PG_VERSION"
expect 1 "Read-only" on 4 "rm $ROOT/docker/app/numbers"
expect 1 "exclusive mount|busy" on 4 "$OLD undelete --replace --from before $ROOT/db"
expect 0 '^\{\}$' engine 2 Create fresh
expect 0 '"Mountpoint":"/run/plugin/' engine 4 Mount fresh
expect 0 "host4" engine 2 Mount fresh
engine 4 Unmount fresh
expect 0 '^\{\}$' engine 2 Create later '"exclusive": "false"'
on 1 "quorumfs volume set $ROOT/docker/later --exclusive"
on 1 "quorumfs snapshot create own --volume /notes; quorumfs snapshot schedule --volume /notes --daily 3"
on 4 "echo second >$ROOT/notes/file; touch $ROOT/notes/extra"
on 1 "quorumfs volume create $ROOT/empty; quorumfs snapshot create own --volume /empty"
expect 1 "cannot delete" on 4 "$OLD volume delete $ROOT/empty"
on 1 "test -d $ROOT/empty/.snapshots/own"
on 1 "quorumfs volume clone $ROOT/notes $ROOT/clone; quorumfs volume rollback $ROOT/notes own"
on 4 "test \$(cat $ROOT/notes/file) = first; test ! -e $ROOT/notes/extra; test \$(cat $ROOT/clone/file) = second"
on 1 "cd $ROOT/docker; quorumfs volume create ./made --exclusive; quorumfs volume clone ./made ./cloned
    quorumfs volume export | jq '.volumes |= map(select(.path == \"/docker/made\") | .path = \"/docker/imported\")' |
        quorumfs volume import
    quorumfs backup --path /docker/made $WORK/made.tar; quorumfs restore $WORK/made.tar --to /docker/restored
    quorumfs volume create ./undeleted --exclusive; quorumfs snapshot create whole; quorumfs volume delete ./undeleted
    quorumfs undelete $ROOT/docker/undeleted; touch made/extra; quorumfs volume rollback ./made whole"
exclusive="app cloned fresh imported later made restored undeleted"
in_background 1 server "set -o noclobber; echo \$\$ >$ROOT/server.pid; exec sleep 900"
until_ok 30 on 1 "quorumfs locks | grep server.pid"
expect 1 "busy" on 4 "rm $ROOT/server.pid"
both_progress

say "so does the standby of 0.12.0"
copy_to_standby "$OLD"
on 5 "$OLD standby verify; test \$(cat $ROOT/latest/notes/file) = first; test \$(cat $ROOT/latest/clone/file) = second"
on 5 "cd $ROOT/latest/docker; getfattr -n trusted.quorumfs.exclusive $exclusive"

say "the rest is upgraded"
upgrade_mounts 4
on 5 "systemctl restart quorumfs.service"
upgrade_mounts 5
until_ok 60 has_level 5 0.13.0
both_progress
touch stop
wait $container || die "a write to the Docker volume has failed"
on 2 "cmp $WORK/counted $point/numbers"
[ "$(sql 1 'select pg_postmaster_start_time()')" = "$started" ] || die "PostgreSQL has restarted"
refute grep -E "PANIC|FATAL: +could not|ERROR|reinitializing" "$D/log/postgres1"
check_rows 1
check_index 1

say "the promoted standby has every row that preceded its copy"
cp acknowledged copied
on 1 "quorumfs snapshot create"
kill_service 1
on 5 "quorumfs standby sync --timeout 2m; quorumfs standby verify; quorumfs standby promote --force"
expect 0 "^$exclusive$" on 5 "quorumfs volume list $ROOT/docker --json |
    jq -r '[.volumes[] | select(.exclusive) | .path | split(\"/\")[-1]] | sort | join(\" \")'"
on 5 "install -d -o nobody $PGHOST; mkdir /mnt/db; mount -t quorumfs -o exclusive,writeback /etc/quorumfs:/db /mnt/db"
mv copied acknowledged
start_service 5
check_rows 5
echo "all $(wc -l <expected) rows and $(wc -l <counted) lines were kept"
