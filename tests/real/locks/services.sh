#!/usr/bin/env bash
# limit: 900
# One command on each machine sets up a service whose unit only groups others. It then moves with its IPv4 and IPv6
# addresses, obeys orders from a machine that does not run it, and answers from one machine through an outage, a
# partition and a hung contender. Nothing can be written or renamed under it, and health follows it.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
power_on_with_package
installed cc curl jq
for n in 1 2 3; do on $n "echo HTTP=127.0.0.1:7180 >>/etc/quorumfs/node.conf"; done
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
q() { on 3 "quorumfs $(printf '%q ' "$@")"; }

# The server replies with its host and its start, after it has stored that. It logs every failed call but EAGAIN.
cat >server.c <<'S'
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
static void save(int signum) { sleep(1); _exit(write(open("saved", O_WRONLY | O_CREAT | O_APPEND, 0644), "\n", 1) != 1); }
int main(void)
{
    char host[64], line[128];
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = htons(7000)};
    int listener = socket(AF_INET6, SOCK_STREAM | SOCK_NONBLOCK, 0), rows = open("rows", O_WRONLY | O_APPEND), on = 1;
    gethostname(host, sizeof host);
    int length = sprintf(line, "%s %ld\n", host, time(NULL));
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (rows < 0 || !access("/run/broken", F_OK) || bind(listener, (void *)&address, sizeof address)) return 1;
    signal(SIGTERM, save);
    for (listen(listener, 8);; usleep(100000)) {
        if (write(rows, line, length) < 0 || fsync(rows)) { fprintf(stderr, "server: error %d\n", errno); continue; }
        int client = accept(listener, NULL, NULL);
        if (client >= 0) send(client, line, length, MSG_NOSIGNAL), close(client);
    }
}
S
cc -o server server.c
install_units "$TOP/packaging"
PART='app@a\x2db.service'
printf '%s\n' '[Unit]' "Wants=$PART" '[Service]' Type=oneshot RemainAfterExit=yes ExecStart=true >units/app.service
printf '%s\n' '[Unit]' PartOf=app.service Before=app.service RequiresMountsFor=/var/lib/app/%i '[Service]' \
    WorkingDirectory=/var/lib/app "ExecStart=$WORK/server" TimeoutStopSec=infinity >units/app@.service
printf '%s\n' '[Unit]' Wants=app.service >units/group.target
for n in 1 2 3; do on $n "ip address add fd77::$n/64 dev eth0 nodad"; done
for n in 1 2; do
    on $n "install -d -o nobody /var/lib/app; echo local$n >/var/lib/app/rows"
    start_manager $n
done
ADD="quorumfs service add db app --mountpoint /var/lib/app --address 10.77.0.50/24 --address fd77::50/64"

ask() { on 3 "timeout $(deadline 1) bash -c 'cat </dev/tcp/$1/7000'"; }
# runs_on HOST leaves the server's reply in $server. A client that has the other machine in its cache must find it.
runs_on() { server=$(ask 10.77.0.50) && [[ $server == "host$1 "* ]] && [ "$(ask fd77::50)" = "$server" ]; }
has_address() { on "$1" "ip address show eth0" | grep -E '10.77.0.50|fd77::50'; }
lacks_address() { ! has_address "$1"; }
is_frozen() { find "${groups[@]/%//$1}" -path '*/app@*' -name cgroup.freeze -exec cat {} + | grep -x 1; }
lists() { q service list | grep -E "$1"; }

say "bad requests change nothing"
while IFS='|' read -r code pattern arguments; do
    expect "$code" "$pattern" within_machine 1 "quorumfs service add $arguments" </dev/null
done <<END
1|cannot load a unit 'missing'|db missing
1|no part of it; name that unit too|db group.target
2|add .--mountpoint /var/lib/app|db app
2|only this service uses|db app --mountpoint /var/lib
2|--address needs|db app --address 10.77.0.50
2|--address needs|db app --address 10.77.0.255/24
1|subnet of 10.78.0.50/24|db app --mountpoint /var/lib/app --address 10.78.0.50/24
1|10.77.0.1/24 is already in use|db app --mountpoint /var/lib/app --address 10.77.0.1/24
1|10.77.0.3/24 is already in use|db app --mountpoint /var/lib/app --address 10.77.0.3/24
1|fd77::3/64 is already in use|db app --mountpoint /var/lib/app --address 10.77.0.50/24 --address fd77::3/64 --address 10.77.0.51/24
2|nonsense|db app --mountpoint /var/lib/app -o nonsense
2|NAME may have only|a/b app
END
on 1 'test -z "$(ls /etc/systemd/system)$(ls /mnt/quorumfs)"'
expect 1 "knows no service 'db'" q service stop db

say "the first machine brings its data, and health misses a second one"
expect 0 "^db runs on host1$" within_machine 1 "$ADD --volume /apps/db"
runs_on 1
expect 0 "^local1$" on 3 "head -n 1 /mnt/quorumfs/apps/db/rows; test \$(stat -c %U /mnt/quorumfs/apps/db) = nobody"
expect 1 "no other machine waits for db, so nothing was stopped" q service move db
advises service-alone 'repeat .quorumfs service add'
on 2 "chown daemon /var/lib/app"
expect 1 "give the service's user the same id" within_machine 2 "$ADD --volume /apps/db"
on 2 "chown nobody /var/lib/app"
expect 0 "^db runs on host1$" within_machine 2 "$ADD --volume /apps/db"
resolved service-alone
expect 0 '^\["db","/apps/db","running","host1",\["running","waiting"\]\]$' \
    on 3 "quorumfs service list --json | jq -c '.[] | [.name, .volume, .state, .host, [.machines[].state]]'"
expect 0 "^db runs on host1$" within_machine 1 "quorumfs service add db app"
expect 1 "runs on this machine" within_machine 1 "quorumfs service add db app -o strict"
within_machine 2 "cd /etc/systemd/system/quorumfs-volume@db.service.d; printf '[Service]\nEnvironment=OPTIONS=\n' >override.conf"
expect 1 "another file sets OPTIONS=" within_machine 2 "quorumfs service add db app -o writeback"
within_machine 2 "rm /etc/systemd/system/*/override.conf; quorumfs service add db app -o ''"
for n in 1 2 3; do on $n "curl -s 127.0.0.1:7180/metrics"; done >metrics
expect 0 '^1 0 2 $' sh -c "sed -n 's|^quorumfs_service_.*volume=./apps/db.} ||p' metrics | tr '\n' ' '"
expect 0 '^"running"$' on 3 "curl -s 127.0.0.1:7180/status.json | jq '.services[].state'"
expect 1 "already belongs to quorumfs-volume@db" within_machine 1 "quorumfs service add other app"

say "nothing happens under it"
within_machine 2 "systemctl start '$PART'"
is_stopped 2 "'$PART'"
expect 1 "No space" within_machine 2 "chown nobody /var/lib/app; echo stray >/var/lib/app/rows"
on 3 "mkdir /mnt/fast; quorumfs mount -o writeback $C /mnt/fast; touch /mnt/fast/file /mnt/fast/apps/file"
for point in /mnt/quorumfs /mnt/fast; do
    for directory in apps/db apps; do expect 1 "busy" on 3 "mv $point/$directory $point/$directory.old"; done
done
on 3 "umount /mnt/fast"
q snapshot create before --volume /apps/db 2>warnings
[ ! -s warnings ] || die "a snapshot warns: $(cat warnings)"
expect 1 "quorumfs service stop /apps/db" q volume rollback /apps/db before
first=$server
within_machine 1 'systemctl isolate default.target; pid=$(systemctl show -P MainPID quorumfs-volume@db)
    kill -HUP $pid; sleep 3; grep -q ANSWERS_UNTIL /proc/$pid/environ'
runs_on 1
[ "$server" = "$first" ] || die "the server has restarted"

say "it moves with its addresses, and has saved its state"
expect 0 "^db runs on host2$" q service move db
runs_on 2
lacks_address 1
expect 0 "^1$" on 3 "wc -l </mnt/quorumfs/apps/db/saved"
expect 1 "host3 does not wait" q service move db --to host3

say "a move to a machine that cannot start it returns it, and names the cause"
on 1 "touch /run/broken"
expect 1 "db runs on host2, because host1 has given up: .*service has failed" q service move db --to host1
runs_on 2

say "health knows a service that fails everywhere, or that was stopped by hand"
within_machine 2 "touch /run/broken; systemctl kill --signal=KILL '$PART'"
advises service-down 'quorumfs service start /apps/db'
until_ok 30 lists 'host2: failed'
expect 1 "does not run: .*host1 has given up.*host2 has given up" follow "service start"
on 1 "rm /run/broken"
follow "service start"
resolved service-down
on 2 "rm /run/broken"
within_machine 1 "systemctl stop app"
until_ok 30 lists 'host1: paused'
advises service-down 'quorumfs service stop /apps/db'

say "a rollback takes three commands"
follow "service stop"
resolved service-down
lacks_address 1
q volume rollback /apps/db before
on 3 "test ! -e /mnt/quorumfs/apps/db/saved"
on 3 "ip address add 10.77.0.50/24 dev eth0"
expect 1 "the address 10.77.0.50/24 is already in use" q service start db
on 3 "ip address delete 10.77.0.50/24 dev eth0"
q service start db
q service move db --to host1

say "an outage freezes it, and ends nothing"
runs_on 1
first=$server
for n in 1 2; do ip link set port$n nomaster; done
until_ok 10 is_frozen 1
lacks_address 1
sleep 12
for n in 1 2; do ip link set port$n master lan; done
until_ok 60 runs_on 1
[ "$server" = "$first" ] || die "the server has restarted"
refute grep "server: error" "$D/log/host1-units"

say "a machine that is cut off is frozen before its successor starts, and killed when it returns"
ip link set port1 nomaster
until_ok 30 has_address 2
is_frozen 1
lacks_address 1
until_ok 20 runs_on 2
ip link set port1 master lan
until_ok 60 is_stopped 1 "'$PART'"
until_ok 60 lists 'host1: (waiting|failed); .*(lost|ended)'

say "systemd kills the service of a contender that hangs"
within_machine 2 'kill -STOP $(systemctl show -P MainPID quorumfs-volume@db)'
until_ok 15 is_stopped 2 "'$PART'"
lacks_address 2
until_ok 60 lists ': running on'
q service move db --to host1

say "a stop waits for a silent holder"
ip link set port1 nomaster
q service stop db
is_frozen 1
ip link set port1 master lan
until_ok 60 is_stopped 1 "'$PART'"

say "the machines are removed, and the data stays"
for n in 1 2; do
    within_machine $n "quorumfs service remove db; grep -x local$n /var/lib/app/rows; systemctl start app; systemctl stop app"
    expect 0 "^$" on $n "find /etc/systemd/system /run/systemd/system -name '*quorumfs*'"
done
expect 0 "has no services" q service list
on 3 "test -s /mnt/quorumfs/apps/db/rows; mv /mnt/quorumfs/apps /mnt/quorumfs/old"
