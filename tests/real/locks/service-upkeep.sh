#!/usr/bin/env bash
# limit: 600
# A service's address harms no network. The service leaves a machine whose link is dead, whose check fails or that is
# drained, and health says so if it has nowhere to go.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/services.sh
. "$TOP/tests/real/lib/services.sh"
unit web.service '[Service]' "ExecStart=sh -c 'echo %H >>$WORK/starts; trap \"[ -e /run/hung ] || exit\" TERM; while :; do sleep 0.2; done'" \
    KillMode=mixed TimeoutStopSec=infinity
unit other.service '[Service]' 'ExecStart=sleep infinity'
ip link add office up type bridge
ip address add 10.88.0.100/24 dev office
for n in 1 2; do
    ip link add office$n up master office type veth peer name eth1 netns "$(cat host$n.pid)"
    on $n "echo 0 | tee /proc/sys/net/ipv4/conf/{all,eth1}/promote_secondaries >/dev/null
        ip address add 10.88.0.$n/24 dev eth1; ip link set eth1 up"
    start_manager $n
done
CHECK=$(printf %q 'echo "$0 100%" >/run/checked; test ! -e /run/hung')
within_machine 1 "quorumfs service add web web --address 10.88.0.50/24 --check $CHECK"
expect 0 "host1 has a --check for this service, and this machine has none" within_machine 2 "quorumfs service add web"
within_machine 2 "quorumfs service add web --check $CHECK"
for n in 1 2; do within_machine $n "quorumfs service add other other --address 10.88.0.51/24"; done
answers() { timeout 2 bash -c ": </dev/tcp/10.88.0.$1/9" 2>&1 | grep refused; }
lacks_addresses() { ! on "$1" "ip address show eth1 | grep 10.88.0.5"; }

say "a restart of the link moves nothing, and the machine keeps its address and its route"
on 1 "ip address delete 10.88.0.1/24 dev eth1"
until_ok 5 lacks_addresses 1
on 1 "ip address add 10.88.0.1/24 dev eth1"
for host in 1 50 51; do until_ok 10 answers $host; done
expect 0 '^host1$' xargs <starts
q service move other
answers 1

say "without a link anywhere, the service stays and health says so"
for n in 1 2; do ip link set office$n down; done
advises service-unreachable 'Repair the link'
expect 1 "nothing was stopped, because on host2, no Ethernet interface has a carrier" q service move web --to host2
sleep 12
expect 0 '^host1$' xargs <starts

say "it moves as soon as another machine has one"
ip link set office2 up
until_ok 30 lists "web[^:]*: running on host2"
until_ok 10 answers 50
ip link set office1 up
resolved service-unreachable service-unfit

say "a server that hangs is killed, and moves"
until_ok 20 on 2 "grep -x 'sh 100%' /run/checked"
on 2 "touch /run/hung"
until_ok 90 lists "running on host1[^(]*host2: failed; it last gave up because its check has failed three times"
is_stopped 2 web
on 2 "rm /run/hung"

say "a drained machine hands everything over, and takes nothing"
q service move other --to host1
q member ok-to-stop host1 --wait 60s
expect 1 "no service has a machine 'host3'" q service drain host3
expect 0 "^host1 is drained$" q service drain host1
is_stopped 1 web other
within_machine 1 "systemctl restart quorumfs-volume@web"
until_ok 20 lists "web[^:]*: running on host2 +host1: drained"
expect 1 "no other machine can take .*, so nothing was changed" q service drain host2
expect 1 "host1 is drained" q service move web --to host1
expect 1 "runs on host2, and no other machine could take it" q member ok-to-stop host2
q member ok-to-stop host1 --wait 60s
q service drain host1 --undo
expect 0 "^web runs on host1$" q service move web

say "a member that is removed leaves the list"
within_machine 2 "systemctl stop quorumfs-volume@{web,other}"
until_ok 60 lists "host2: absent.*host2: absent"
q member remove host2 --force >/dev/null 2>&1
refute lists host2
