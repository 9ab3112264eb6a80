#!/usr/bin/env bash
# limit: 600
# The units of a service behave as they did before `service add`. Jobs wait for their timers, a worker that ends by design
# moves nothing, and a machine that waits or is frozen starts none of them. The scripts of packages succeed there.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/services.sh
. "$TOP/tests/real/lib/services.sh"
# Each unit notes its starts.
note() { echo "ExecStart=sh -c 'echo %H >>$WORK/runs/%n; $1'"; }
runs() { xargs <"runs/$1.service"; }
has_run() { [ "$(wc -l <"runs/$1.service")" -ge "$2" ]; }
mkdir runs
touch runs/{db,helper,pod,worker,job,tick,lazy,nested}.service
unit db.service '[Unit]' Wants=pod.service '[Service]' "$(note 'exec sleep infinity')" 'ExecStartPre=sh -c "while [ -e /run/slow ]; do sleep 0.1; done"'
unit pod.service '[Unit]' BindsTo=db.service '[Service]' "$(note 'exec sleep infinity')"
unit helper.service '[Unit]' PartOf=db.service '[Service]' "$(note 'exec sleep infinity')" '[Install]' WantedBy=multi-user.target
unit worker.service '[Unit]' StartLimitIntervalSec=0 '[Service]' "$(note 'sleep 1; test ! -e /run/broken')" Restart=always
unit job.timer '[Timer]' OnCalendar=2099-01-01
unit job.service '[Service]' Type=oneshot "$(note 'test ! -e /run/no-mail')"
unit tick.timer '[Timer]' 'OnCalendar=*:*:*' AccuracySec=10ms
unit tick.service '[Unit]' StartLimitIntervalSec=0 '[Service]' Type=oneshot "$(note true)"
unit lazy.socket '[Socket]' ListenStream=7002
unit lazy.service '[Service]' "$(note 'exec sleep infinity')"
unit outer.target '[Unit]' 'Wants=inner.target network-online.target'
unit inner.target '[Unit]' Wants=nested.service
unit network-online.target '[Unit]' 'Documentation=man:systemd.special(7)'
unit nested.service '[Service]' "$(note 'exec sleep infinity')"
unit script.service '[Service]' Type=forking RemainAfterExit=yes ExecStart=true
for n in 1 2; do
    start_manager $n
    on $n "mkdir /var/lib/db; touch /var/lib/db/debian-10.11.flag"
done
within_machine 1 "systemctl enable --quiet --now helper"
until_ok 10 has_run helper 1
: >runs/helper.service
ADD="quorumfs service add db db worker job.timer job tick.timer lazy.socket lazy outer.target --mountpoint /var/lib/db"

say "a unit that could not be watched or would stay behind is refused"
expect 1 "script.service would count as running after its daemon has died" within_machine 1 "quorumfs service add db script"
expect 1 "inner.target starts nested.service, which is no part of it" within_machine 1 "$ADD"

say "a start outlasts a systemd that executes itself again"
on 1 "touch /run/slow"
within_machine 1 "$ADD nested" >added 2>&1 &
until_ok 60 within_machine 1 "systemctl is-active db | grep -x activating"
within_machine 1 "systemctl daemon-reexec; sleep 2; rm /run/slow"
wait $! || die "$(cat added)"
within_machine 2 "quorumfs service add db"
refute lists "gave up"
on 1 "test ! -e /etc/systemd/system/network-online.target.d"

say "each unit starts as it did before, and a worker may end"
until_ok 30 has_run worker 6
for name in db helper pod nested; do expect 0 '^host1$' runs $name; done
for name in job lazy; do expect 0 '^$' runs $name; done
on 3 ": </dev/tcp/10.77.0.1/7002"
until_ok 10 has_run lazy 1
q status --check

say "a job that fails is a warning"
expect 1 "" within_machine 1 "touch /run/no-mail; systemctl start job"
advises service-unit-failed 'systemctl reset-failed'
lists "host1: running; job.service has failed"
within_machine 1 "systemctl reset-failed"
resolved service-unit-failed

say "a job does not start the units that somebody has stopped"
within_machine 1 "rm /run/no-mail; systemctl stop nested; systemctl start job"
is_stopped 1 nested
within_machine 1 "systemctl start nested"

say "the scripts of a package succeed on a machine that waits, and start nothing"
within_machine 2 'systemctl start db; systemctl restart worker; systemctl start job lazy.socket
    test "$(df --output=avail /var/lib/db | tail -n 1)" -gt 1000
    rm -f /var/lib/db/debian-*.flag; touch /var/lib/db/debian-11.8.flag'
expect 1 "No space" within_machine 2 "touch /var/lib/db/table"
is_stopped 2 db worker lazy.socket
refute grep -r host2 runs

say "a frozen machine starts no job, and catches up afterwards"
for n in 1 2; do ip link set port$n nomaster; done
until_ok 20 on 1 "test -e /run/quorumfs-volume/db/frozen"
sleep 1
ticks=$(runs tick) jobs=$(wc -l <runs/job.service)
within_machine 1 "systemctl start job"
sleep 3
[ "$(runs tick)" = "$ticks" ] || die "a timer has run its job on a frozen machine"
refute has_run job $((jobs + 1))
for n in 1 2; do ip link set port$n master lan; done
until_ok 60 has_run job $((jobs + 1))
expect 0 '^host1$' runs db

say "a worker that keeps failing moves the service, which runs no job for that"
until_ok 60 lists "running on host1.*host2: waiting"
on 1 "touch /run/broken"
until_ok 60 lists "running on host2.*a unit keeps restarting: worker.service"
expect 0 '^host1 host2$' runs helper
refute grep host2 runs/job.service
is_stopped 1 pod lazy.socket tick.timer

say "a persistent timer does not repeat what another machine has run"
unit yearly.timer '[Timer]' OnCalendar=yearly Persistent=yes
unit yearly.service '[Service]' Type=oneshot "$(note true)"
unit other.service '[Service]' 'ExecStart=sleep infinity'
for n in 1 2; do
    within_machine $n "mkdir -p /var/lib/systemd/timers; touch -d '2 years ago' /var/lib/systemd/timers/stamp-yearly.timer
        quorumfs service add other other yearly.timer"
    until_ok 20 has_run yearly 1
done
q service move other --to host2
sleep 2
within_machine 2 "systemctl is-active yearly.timer"
expect 0 '^host1$' runs yearly
