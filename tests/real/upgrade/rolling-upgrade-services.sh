#!/usr/bin/env bash
# limit: 900
# release: 0.14.0
# Three machines that follow SERVICES.md of the previous release are upgraded one at a time, under its PostgreSQL, a writer
# in a Docker volume, and a standby. Nothing restarts or is lost. The service gets its description from the machine that
# runs it, old and new contenders hand it to each other, and the new commands are refused while something old remains.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
HOSTS=4 ROOT=/mnt/quorumfs BIN=/usr/lib/postgresql/15/bin
installed $BIN/postgres curl
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
git -C "$TOP" archive 3a0ffabf packaging | tar -x || skip "0.14.0 is not in the git history"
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
    >units/db.service
printf '%s\n' '[Timer]' OnCalendar=2099-01-01 >units/dump.timer
printf '%s\n' '[Service]' Type=oneshot "ExecStart=sh -c 'echo >>$WORK/dumps'" >units/dump.service
on 1 "quorumfs volume create $ROOT/db --exclusive --no-scheduled-snapshots; install -d -o postgres -m 700 $ROOT/db/data
    mkdir /mnt/fast; quorumfs mount -o writeback /etc/quorumfs /mnt/fast; cd /
    runuser -u postgres -- $BIN/initdb --no-locale --wal-segsize 1 /mnt/fast/db/data >/dev/null; umount /mnt/fast"
# set_up HOST [PROGRAM]
set_up() {
    on "$1" "install -d -o postgres /run/postgresql"
    start_manager "$1"
    [ $# = 1 ] || within_machine "$1" "mkdir /etc/systemd/system/quorumfs-volume@db.service.d; cd /etc/systemd/system/quorumfs-volume@db.service.d
        printf '[Service]\nExecStart=\nExecStart=$2 service contend db\n' >old.conf"
    within_machine "$1" "${2:-quorumfs} service add db db dump.timer dump -o writeback ${ADDRESS-}"
}
ADDRESS="--address 10.77.0.50/24 --address fd77::50/64"
for n in 1 2 3; do on $n "ip address add fd77::$n/64 dev eth0 nodad"; done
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
# As the package does, this restarts a contender that waits, and has the other one replace its program.
upgrade_units() {
    within_machine "$1" 'systemctl daemon-reload; [ -e /run/quorumfs-volume/db/held ] || exec systemctl restart quorumfs-volume@db
        pid=$(systemctl show -P MainPID quorumfs-volume@db); kill -HUP $pid
        until [ /proc/$pid/exe -ef /usr/bin/quorumfs ]; do sleep 0.1; done'
}
copy_to_standby "$OLD"

unpack "$QFS"
install_units "$TOP/packaging"
upgrade_member 1
upgrade_units 1
within_machine 1 "quorumfs mount --upgrade /srv/db"
upgrade_member 2
upgrade_units 2
both_progress 1
[ "$(sql 1 'select pg_postmaster_start_time()')" = "$started" ] || die "PostgreSQL has restarted"

say "the new commands are refused while a member remains"
has_level 1 0.14.0
expect 1 "0.15.0 on every member" on 2 "quorumfs service drain host2"
expect 1 "0.15.0 on every member" within_machine 2 "quorumfs service add db --mountpoint /srv/db --mountpoint /srv/more"
expect 0 "^db runs on host1$" within_machine 2 "quorumfs service add db db dump.timer dump"

say "the service keeps running while the level rises, and gets its description"
on 3 'p=$(cat /run/plugin.pid); kill $p; tail --pid $p -s 0.1 -f /dev/null'
upgrade_member 3
start_plugin
until_ok 60 has_level 1 0.15.0
lists() { on 1 "quorumfs service list" | tr -d '\n' | grep -E "$1"; }
until_ok 60 lists "running on host1  host1: running  host2: waiting  Description.*unit db.service.*triggered dump.service"
both_progress 1
[ "$(sql 1 'select pg_postmaster_start_time()')" = "$started" ] || die "PostgreSQL has restarted"
within_machine 2 "systemctl start db"
is_stopped 2 db
dumps=$(wc -l <dumps)
expect 0 "^db runs on host2$" on 3 "$OLD service move db"
refute on 1 "ip address | grep -E '10.77.0.50|fd77::50'"
both_progress 2
[ "$(wc -l <dumps)" = "$dumps" ] || die "the move has run the timer's job"
expect 0 "running" on 3 "$OLD status --check; $OLD service list"
copy_to_standby "$OLD"

say "a contender of 0.14.0 still takes its turn, but cannot be drained"
install -D "$OLD" old/quorumfs
set_up 3 "$WORK/old/quorumfs"
on 1 "quorumfs service move db --to host3"
both_progress 3
expect 1 "0.15.0 on host3" on 1 "quorumfs service drain host3"
expect 0 "not compared, because host3 lacks release 0.15.0" on 1 "quorumfs status"
on 1 "quorumfs service move db --to host1"
both_progress 1

say "it takes no service whose description has changed"
within_machine 1 "quorumfs service add db --replace"
expect 1 "nothing was stopped, because host3 lacks release 0.15.0" on 1 "quorumfs service move db --to host3"
for n in 2 1; do within_machine $n "systemctl stop quorumfs-volume@db"; done
sleep 6 # It would mount the volume within a second.
is_stopped 3 db
for n in 1 2; do within_machine $n "systemctl start quorumfs-volume@db; quorumfs service start db"; done
both_progress 1
touch stop
wait $container || die "a write to the Docker volume has failed"
on 3 "cmp $WORK/counted $point/numbers"
engine Unmount

say "a planned switch waits for the service, which then starts at the other site with every row"
on 4 "systemctl restart quorumfs.service; sh $TOP/packaging/upgrade-mounts"
until_ok 60 has_level 4 0.15.0
ADDRESS="" set_up 4
expect 1 "quorumfs service stop /db" on 1 "quorumfs standby demote"
on 1 "quorumfs service stop /db; quorumfs standby demote"
on 4 "quorumfs standby promote"
until_ok 60 sql 4 'select 1'
expect 0 "^$rows$" sql 4 'select count(*) from t'
refute grep -E "PANIC|FATAL: +could not|not properly shut down" "$D"/log/host?-units
