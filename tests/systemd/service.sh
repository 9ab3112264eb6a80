# shellcheck shell=bash disable=SC2016,SC2154
# service.sh - Debian's PostgreSQL and Redis, set up as the guide says, under 20 rounds of faults. It replaces all hosts.
#
# A client outside the hosts writes to each service through its moving address. During a partition, so does one on the
# host that is cut off. QFS_DEADLINE_FACTOR multiplies the 20 s in which a client must get an answer.

declare -A address=([postgresql]=10.78.0.50 [redis]=10.78.0.51) server
declare -A unit=([db]=postgresql@15-main [redis]=redis-server)
CLIENT=$TOP/tests/systemd/service_client.py
PSQL="runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1"
touch "$WORK"/{postgresql,redis}.log
ip address add 10.78.0.100/24 dev br0

# example PATTERN prints the first command of the guide that matches, with this network's addresses.
example() { sed 's/^host.# //; s/192\.0\.2\./10.78.0./g' "$TOP/docs/guides/services.md" | grep "^$1" | sed -n 1p; }

# start_clients [COMMAND...] leaves their pids in $clients. They end with this script.
start_clients() {
    local kind
    clients=()
    for kind in postgresql redis; do
        "$@" setpriv --pdeathsig KILL "$CLIENT" write $kind "${address[$kind]}" "$WORK/$kind.log" &
        clients+=($!)
    done
}
last_server() { tail -n 1 "$WORK/$1.log" | cut -d'|' -f2; }
has_rows() { [ "$(wc -l <"$WORK/$1.log")" -ge "$2" ]; }
has_new_server() { [ "$(last_server "$1")" != "${server[$1]}" ]; }
both_reply() { for kind in postgresql redis; do eventually has_rows $kind $(($(wc -l <"$WORK/$kind.log") + 5)); done; }
is_complete() { [ "$(on 1 "quorumfs service list" | grep -cE '^  host.: (running|waiting|failed)|: running on')" = 8 ]; }
runs_only_on() {
    local n
    for n in "${!nspawn[@]}"; do [ "$n" = "$1" ] || ! pgrep --ns "$(init_of "$n")" --nslist pid -x 'postgres|redis-server' || return; done
}
# Waits until all hosts are present and one runs both services, and sets $holder and $server.
settle() {
    both_reply
    eventually is_complete
    holder=$(on 1 "quorumfs service list" | sed -n 's/^db .* running on host//p')
    on 1 "quorumfs service move redis --to host$holder >/dev/null"
    both_reply
    eventually runs_only_on "$holder"
    for kind in postgresql redis; do server[$kind]=$(last_server $kind); done
}
was_shut_down() { expect 0 "was shut down at" on "$1" "grep 'database system was' /var/log/postgresql/*.log | tail -n 1"; }

say "one command on each machine sets up each service"
for n in 1 2 3; do
    ROOT=postgresql create $n
    echo "listen_addresses = '*'" >"$WORK/host$n/etc/postgresql/15/main/conf.d/network.conf"
    echo "host all all 10.78.0.0/24 trust" >>"$WORK/host$n/etc/postgresql/15/main/pg_hba.conf"
    printf 'bind *\nprotected-mode no\n' >>"$WORK/host$n/etc/redis/redis.conf"
done
boot 1 2 3
for n in 1 2 3; do on $n "dpkg -i new.deb >/dev/null; test -s /etc/needrestart/conf.d/quorumfs.conf"; done
on 1 "quorumfs init >/dev/null"
for n in 2 3; do on $n "quorumfs join $(on 1 "quorumfs token create") >/dev/null"; done
eventually on 1 "cd /; $PSQL -c 'create table t (n int primary key, server text)'; redis-cli set kept yes"
expect 2 "add .--mountpoint /var/lib/postgresql" on 1 "quorumfs service add db postgresql"
expect 2 "add .--mountpoint /var/lib/redis" on 1 "quorumfs service add redis redis-server"
for n in 1 2 3; do
    expect 0 "^db runs on host1$" on $n "$(example 'quorumfs service add db')"
    expect 0 "^redis runs on host1$" on $n "$(example 'quorumfs service add redis')"
done
start_clients
settle
expect 0 '^yes$' on 1 "redis-cli get kept"
expect 0 '"writeback": true' on 1 "quorumfs stats --json /var/lib/postgresql"

say "a machine that waits finishes its boot, stops at once, and cannot start the service"
cat >"$WORK/host2/etc/systemd/system/early.service" <<'END'
[Unit]
Before=network-online.target quorumfs-volume@redis.service
[Service]
Type=oneshot
ExecStart=-sh -c 'touch /var/lib/redis/early 2>/run/early'
[Install]
WantedBy=multi-user.target
END
on 2 "systemctl enable --quiet early"
power_off 2
boot 2
expect 0 '^running$' on 2 "timeout 60 systemctl is-system-running --wait"
expect 0 "No space" on 2 "cat /run/early"
for name in postgresql "${unit[@]}"; do expect 3 inactive on 2 "systemctl start $name; systemctl is-active $name"; done
expect 1 "No space" on 2 "touch /var/lib/redis/dump.rdb"
on 2 "dpkg-reconfigure -f noninteractive redis-server postgresql-common >/dev/null 2>&1"
ip link set vb-host2 nomaster
on 2 "sleep 1; timeout 20 systemctl restart quorumfs-volume@db"
ip link set vb-host2 master br0

say "neither an upgrade of the package nor isolate restarts a server"
settle
for n in 1 2; do
    on $n "dpkg -i new.deb >/dev/null; systemctl isolate multi-user.target"
    eventually on $n 'for pid in $(pgrep -x quorumfs); do test /proc/$pid/exe -ef /usr/bin/quorumfs; done'
    healthy $n
done
both_reply
for kind in postgresql redis; do ! has_new_server $kind || die "$kind has restarted"; done

say "the owner restarts a unit in place"
on 1 "systemctl restart postgresql"
settle
[ "$holder" = 1 ] || die "the service has moved"

say "a rollback takes three commands on one machine"
on 3 "quorumfs snapshot create before-upgrade --volume /db >/dev/null"
on 1 "cd /; $PSQL -c 'create table mistake ()'"
expect 1 "quorumfs service stop /db" on 3 "$(example 'quorumfs volume rollback')"
kill "${clients[@]}"
on 3 "$(example 'quorumfs service stop'); $(example 'quorumfs volume rollback'); $(example 'quorumfs service start')"
: >"$WORK/postgresql.log"
start_clients
settle
expect 1 "does not exist" on "$holder" "cd /; $PSQL -c 'table mistake'"

say "removing the package moves the services, and installing the package resumes"
former=$holder
on "$former" "dpkg -r quorumfs >/dev/null 2>&1"
eventually has_new_server postgresql
on "$former" "dpkg -i new.deb >/dev/null; systemctl is-active --quiet quorumfs-volume@db"
healthy "$former"
settle

say "a move to a machine that cannot run the service fails with the cause"
other=$((holder % 3 + 1))
while IFS='|' read -r cause fault; do
    on $other "printf '$fault\n' | install -Dm 644 /dev/stdin /run/systemd/system/redis-server.service.d/fault.conf
        systemctl daemon-reload" </dev/null
    expect 1 "host$other has given up: $cause" on 1 "quorumfs service move redis --to host$other" </dev/null
done <<'END'
redis-server.service has|[Service]\nRestart=no\nExecStartPre=/missing
a condition of redis-server|[Unit]\nConditionPathExists=/missing
END
on $other "rm /run/systemd/system/redis-server.service.d/fault.conf; systemctl daemon-reload"

say "a unit that keeps restarting moves"
settle
for _ in 1 2 3; do
    eventually on "$holder" "systemctl is-active redis-server; systemctl kill --signal=KILL redis-server"
    sleep 2
done
eventually on 1 "quorumfs service list | grep 'host$holder: .*a unit keeps restarting'"

# ---- the faults. Each ends the servers unless it sets $survives, and none gives a command that helps. ----

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
# The first reply to a request after $began comes from a new server, unless the old one may survive.
await_answers() {
    local kind took limit=$((20000 * ${QFS_DEADLINE_FACTOR:-1}))
    for kind in postgresql redis; do
        until took=$(awk -F'|' -v began="$began" -v old="$([ "$survives" != no ] || echo "${server[$kind]}")" \
            '$3 * 1000 > began && $2 "" != old { printf "%d", $4 * 1000 - began; exit }' "$WORK/$kind.log" | grep .); do
            [ $(($(now_ms) - began)) -le $((limit + 5000)) ] || die "$kind has not answered in time"
            sleep 0.5
        done
        [ "$took" -le $limit ] || die "$kind has answered only after $took ms"
        echo "$kind has answered after $took ms"
    done
}
# on_both SCRIPT runs it on the holder with each service's $name and $unit.
on_both() { on "$holder" "$(for name in db redis; do echo "name=$name unit=${unit[$name]}; $1"; done)"; }

kill_server() { on_both 'systemctl kill --kill-whom=main --signal=KILL $unit'; }
kill_contender() { on_both 'systemctl kill --signal=KILL quorumfs-volume@$name'; }
# The mount ends only if it had changes in memory.
kill_mount() {
    on_both 'kill -9 $(cat /run/quorumfs-volume/$name/mount.pid)'
    survives=maybe began=$(now_ms)
}
# Nothing restarts this mount.
kill_mount_and_guard() {
    on_both 'guard=$(pgrep -x qfs-guard | while read -r pid; do grep -q "volume@$name\." /proc/$pid/cgroup && echo $pid; done; true)
        test -n "$guard"; kill -9 $guard $(cat /run/quorumfs-volume/$name/mount.pid)'
}
kill_nodes() {
    for n in 1 2 3; do on $n "systemctl kill --signal=KILL quorumfs"; done
    survives=yes began=$(now_ms)
}
partition() {
    start_clients nsenter -t "$(init_of "$holder")" --net
    began=$(now_ms)
    ip link set "vb-host$holder" nomaster
    await_answers
    pgrep --ns "$(init_of "$holder")" --nslist pid -x redis-server >/dev/null || die "the old server has not lived until now"
    ip link set "vb-host$holder" master br0
    eventually on "$holder" '! pgrep -x "redis-server|postgres"'
    kill "${clients[@]}"
}
move() {
    local to=$((holder % 3 + 1)) keys
    keys=$(tail -n 1 "$WORK/redis.log" | cut -d'|' -f1)
    on "$holder" "systemd-run --quiet sh -c 'cd /var/lib/postgresql; exec sleep 60'"
    for name in db redis; do expect 0 "^$name runs on host$to$" on 3 "quorumfs service move $name --to host$to"; done
    was_shut_down $to
    [ "$(on $to "redis-cli get n")" -ge "$keys" ] || die "Redis has not saved its keys"
}
reboot_holder() {
    power_off "$holder"
    await_answers
    boot "$holder"
    was_shut_down "$(on 1 "quorumfs service start db" | sed 's/.*host//')"
}
cut_holder() {
    cut_power "$holder"
    await_answers
    boot "$holder"
}
# No write-back mount may be left waiting for the cluster.
shut_all_down() {
    local start=$SECONDS
    power_off 1 2 3
    [ $((SECONDS - start)) -lt $((60 * ${QFS_DEADLINE_FACTOR:-1})) ] || die "the shutdown has taken $((SECONDS - start)) s"
}
# Redis takes longer to stop than the other machines do, and has keys that it has not saved.
reboot_all() {
    local keys
    on "$holder" "printf '[Service]\nExecStop=sleep 6\n' | install -Dm 644 /dev/stdin /run/systemd/system/redis-server.service.d/slow.conf
        systemctl daemon-reload"
    keys=$(on "$holder" "redis-cli incr unsaved")
    shut_all_down
    boot 1 2 3
    began=$(now_ms)
    await_answers
    expect 0 "^$keys$" on 1 "redis-cli -h ${address[redis]} get unsaved"
    was_shut_down "$(on 1 "quorumfs service start db" | sed 's/.*host//')"
}
cut_all() {
    cut_power 1 2 3
    boot 3
    boot 1 2
    began=$(now_ms)
}

faults=(kill_server cut_all partition kill_mount reboot_holder kill_contender cut_holder kill_nodes reboot_all move
    kill_mount_and_guard)
for ((round = 0; round < 20; round++)); do
    settle
    eventually on "$holder" "quorumfs member ok-to-stop $holder"
    # A takeover is slowest if the leader fails too.
    [ $round -lt ${#faults[@]} ] || on "$holder" "quorumfs transfer $holder >/dev/null"
    fault=${faults[round % ${#faults[@]}]}
    say "round $((round + 1)): $fault, with the servers on host$holder"
    survives=no began=$(now_ms)
    $fault
    [[ $fault == @(partition|*_holder|reboot_all) ]] || await_answers
    both_reply
    for kind in postgresql redis; do [ $survives != yes ] || ! has_new_server $kind || die "$kind has not survived"; done
done

say "no row is lost, and no client has reached two servers at once"
settle
cut -d'|' -f1,2 "$WORK/postgresql.log" | sort >"$WORK/expected"
on "$holder" "cd /; $PSQL -c 'table t'" | sort >"$WORK/stored"
lost=$(comm -23 "$WORK/expected" "$WORK/stored" | wc -l)
[ "$lost" = 0 ] || die "$lost acknowledged rows are lost"
for kind in postgresql redis; do "$CLIENT" check "$WORK/$kind.log"; done
on "$holder" "cd /; runuser -u postgres -- /usr/lib/postgresql/15/bin/pg_amcheck --install-missing --heapallindexed postgres"
echo "PostgreSQL has acknowledged $(wc -l <"$WORK/expected") rows"
shut_all_down
