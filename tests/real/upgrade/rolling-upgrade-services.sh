#!/usr/bin/env bash
# limit: 900
# release: 0.13.0
# Three machines that follow SERVICES.md of the previous release are upgraded one at a time, under its PostgreSQL, a writer
# in a Docker volume, and a standby. Nothing restarts or is lost. Old and new contenders hand the service to each other, and
# the new commands are refused with the name of the member or the contender that remains.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
HOSTS=4 ROOT=/mnt/quorumfs BIN=/usr/lib/postgresql/15/bin
installed $BIN/postgres curl
OLD=$("$TOP/tests/real/old/build.sh" 0.13.0)
git -C "$TOP" archive 9bd8a3bcbaab98a96931bec2e591d29dd7342ef8 packaging | tar -x || skip "0.13.0 is not in the git history"
power_on_with_release "$OLD"
form_cluster >/dev/null 2>&1

# engine VERB sends a request of the container engine.
engine() {
    ssh host3 curl -sS --unix-socket "$WORK/plugin.sock" "http://plugin/VolumeDriver.$1" -d '{"Name": "app", "ID": "container"}'
}
start_plugin() {
    in_background 3 plugin "echo \$\$ >/run/plugin.pid
        exec quorumfs volume-plugin $ROOT/docker --socket $WORK/plugin.sock --state /run/plugin"
    until_ok 30 engine Capabilities
}
start_plugin
engine Create
expect 0 '"Mountpoint":"/' engine Mount
point=$(jq -r .Mountpoint <<<"$said")
: >counted
in_background 3 container "exec 3>$point/numbers
    for ((i = 1; ; i++)); do [ ! -e $WORK/stop ] || exit 0; echo \$i >&3; echo \$i >>$WORK/counted; sleep 0.2; done"
container=$!

on 4 "quorumfs init --standby $(on 1 'quorumfs token create --standby')"

install_units "$WORK/packaging"
printf '%s\n' '[Service]' Type=notify User=postgres 'ExecStartPre=rm -f /srv/db/data/postmaster.pid' \
    "ExecStart=$BIN/postgres -D /srv/db/data -p 5433 -B 64" KillMode=mixed KillSignal=SIGINT TimeoutStartSec=infinity \
    '[Install]' WantedBy=quorumfs-volume@db.target >db.service
on 1 "quorumfs volume create $ROOT/db --exclusive --no-scheduled-snapshots; install -d -o postgres -m 700 $ROOT/db/data
    mkdir /mnt/fast; quorumfs mount -o writeback /etc/quorumfs /mnt/fast; cd /
    runuser -u postgres -- $BIN/initdb --no-locale --wal-segsize 1 /mnt/fast/db/data >/dev/null; umount /mnt/fast"
# set_up HOST [SETTINGS]
set_up() {
    on "$1" "install -d -o postgres /run/postgresql"
    start_manager "$1"
    within_machine "$1" "cp $WORK/db.service /etc/systemd/system; mkdir /etc/systemd/system/quorumfs-volume@db.service.d
        printf '[Service]\nEnvironment=OPTIONS=writeback\n${2:-}\n' >/etc/systemd/system/quorumfs-volume@db.service.d/override.conf
        systemctl enable --quiet db; systemctl enable --quiet --now quorumfs-volume@db"
}
sql() { within_machine "$1" "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p 5433 -c '$2'"; }
set_up 1
until_ok 60 sql 1 'create table t (n serial)'
set_up 2
started=$(sql 1 'select pg_postmaster_start_time()')

rows=0
has_counted() { [ "$(wc -l <counted)" -ge "$1" ]; }
# both_progress HOST
both_progress() {
    until_ok 60 sql "$1" "insert into t select $((++rows)) where not exists (select from t where n = $rows)"
    until_ok 60 has_counted $(($(wc -l <counted) + 5))
}
copy_to_standby() {
    on 1 "quorumfs snapshot create"
    on 4 "$1 standby sync --timeout 2m"
}
has_level() { on "$1" "quorumfs status --json" | grep "\"format_level\": \"$2\""; }
upgrade_member() {
    say "host$1 is upgraded"
    on "$1" "quorumfs member ok-to-stop host$1 --wait 80s; systemctl restart quorumfs.service"
    on "$1" "sh $TOP/packaging/upgrade-mounts" 2>complaints
    [ ! -s complaints ] || die "$(cat complaints)"
}
# As the package does, this restarts only a contender that waits.
upgrade_units() {
    within_machine "$1" "systemctl daemon-reload; [ -e /run/quorumfs-volume/db/held ] || systemctl restart quorumfs-volume@db"
}
copy_to_standby "$OLD"

unpack "$QFS"
install_units "$TOP/packaging"
rm packaging/hold-volume
upgrade_member 1
upgrade_units 1
within_machine 1 "quorumfs mount --upgrade /srv/db"
upgrade_member 2
upgrade_units 2
both_progress 1
[ "$(sql 1 'select pg_postmaster_start_time()')" = "$started" ] || die "PostgreSQL has restarted"

say "the new commands name the member that remains"
has_level 1 0.13.0
for command in list "stop db" "start db" "move db --to host2"; do
    expect 1 "0.14.0 on every member; upgrade or start node 3 \(host3\)$" on 2 "quorumfs service $command"
done
expect 1 "node 3" within_machine 2 "quorumfs service add db db"

say "a new contender takes the service from an old one, and keeps it while the level rises"
within_machine 1 'grep -q hold-volume /proc/$(systemctl show -P MainPID quorumfs-volume@db)/cmdline'
expect 0 "^/db is now held by host2:/srv/db" within_machine 1 "quorumfs service move db"
both_progress 2
started=$(sql 2 'select pg_postmaster_start_time()')
on 3 'p=$(cat /run/plugin.pid); kill $p; tail --pid $p -s 0.1 -f /dev/null'
upgrade_member 3
start_plugin
until_ok 60 has_level 1 0.14.0
lists() { on 1 "quorumfs service list" | tr -d '\n' | grep -E "$1"; }
until_ok 60 lists "running on host2  host1: waiting  host2: running$"
both_progress 2
[ "$(sql 2 'select pg_postmaster_start_time()')" = "$started" ] || die "PostgreSQL has restarted"
copy_to_standby "$OLD"

say "the orders name a contender of 0.13.0 that has taken the volume, and their advice helps"
git -C "$TOP" show 9bd8a3bcbaab98a96931bec2e591d29dd7342ef8:packaging/hold-volume | install /dev/stdin packaging/hold-volume
install -D "$OLD" old/quorumfs
set_up 3 "ExecStart=\nExecStart=env PATH=$WORK/old:$WORK/bin:/usr/sbin:/usr/bin $WORK/packaging/hold-volume %%i"
until_ok 60 on 1 "quorumfs status | grep host3:/srv/db"
expect 1 "held by 'host3:/srv/db', which takes no orders" on 1 "quorumfs service stop db"
both_progress 3
for command in "start db" "move db --to host1"; do
    expect 1 "held by 'host3:/srv/db'.*systemctl restart quorumfs-volume@db" on 1 "quorumfs service $command"
done
within_machine 3 "sed -i /ExecStart/d /etc/systemd/system/quorumfs-volume@db.service.d/override.conf; systemctl daemon-reload
    systemctl restart quorumfs-volume@db"
on 1 "quorumfs service start db; quorumfs service move db --to host1"
both_progress 1
touch stop
wait $container || die "a write to the Docker volume has failed"
on 3 "cmp $WORK/counted $point/numbers"
engine Unmount

say "a planned switch waits for the service, which then starts at the other site with every row"
on 4 "systemctl restart quorumfs.service; sh $TOP/packaging/upgrade-mounts"
until_ok 60 has_level 4 0.14.0
set_up 4
expect 1 "quorumfs service stop /db" on 1 "quorumfs standby demote"
on 1 "quorumfs service stop /db; quorumfs standby demote"
on 4 "quorumfs standby promote"
until_ok 60 sql 4 'select 1'
expect 0 "^$rows$" sql 4 'select count(*) from t'
refute grep -E "PANIC|FATAL: +could not|not properly shut down" "$D"/log/host?-units
