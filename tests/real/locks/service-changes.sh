#!/usr/bin/env bash
# limit: 600
# A service follows the changes that its owner makes to its units later, and health names a machine that lacks them.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/services.sh
. "$TOP/tests/real/lib/services.sh"
unit web.service '[Service]' 'ExecStartPre=test ! -e /run/broken' 'ExecStart=sleep infinity'
unit worker.service '[Unit]' PartOf=web.service '[Service]' 'ExecStart=sleep infinity' '[Install]' WantedBy=default.target
unit dump.timer '[Timer]' OnCalendar=2099-01-01 '[Install]' WantedBy=web.service
unit dump.service '[Service]' Type=oneshot ExecStart=true

say "a service whose machines lack the role admin gets its description by a command"
q volume create /web --exclusive
for n in 1 2; do
    start_manager $n
    within_machine $n "mv /etc/quorumfs/tls/admin.pem /run; quorumfs service add web web"
done
advises service-uncompared 'on host1.*--identity'
expect 1 "refused the request" within_machine 1 "quorumfs service add web --replace"
within_machine 1 "$(grep -o 'quorumfs service add[^`]*' <<<"$remedy") --identity /run/admin.pem"
resolved service-uncompared
lists "running on host1 +host1: running +host2: waiting +Description.*unit web.service"
for n in 1 2; do on $n "mv /run/admin.pem /etc/quorumfs/tls"; done

say "a part and a timer that are enabled later move with the service"
within_machine 1 "systemctl enable --quiet --now worker dump.timer"
until_ok 30 lists "host2: unfit.*part dump.timer +part worker.service +triggered dump.service"
within_machine 2 "systemctl enable --quiet --now worker dump.timer"
until_ok 30 is_stopped 2 worker dump.timer
until_ok 30 lists "host2: waiting"
within_machine 2 "quorumfs service add web; systemctl is-enabled worker; systemctl restart worker"
is_stopped 2 worker dump.timer
until_ok 30 lists "host2: waiting"
q service move web
within_machine 2 "systemctl is-active worker; systemctl is-active dump.timer"
is_stopped 1 worker dump.timer

say "a machine whose unit is masked is unfit"
within_machine 1 "ln -s /dev/null /etc/systemd/system/web.service; systemctl daemon-reload"
until_ok 30 lists "host1: unfit; it lacks unit web.service"
expect 1 "nothing was changed" q service drain host2
within_machine 1 "rm /etc/systemd/system/web.service; systemctl daemon-reload"
until_ok 30 lists "host1: waiting"

say "a drain is undone if the other machine cannot start the service"
on 1 "touch /run/broken"
expect 1 "host2 takes services again" q service drain host2
until_ok 60 lists "running on host2"
within_machine 1 "quorumfs service remove web; ! systemctl is-enabled worker"

say "a machine that waits has the directories of packages, and takes no file"
q service stop web
on 1 "printf '%s\n' /srv /srv/web /srv/web/printers /srv/web/printers/x64 /srv/webs >/var/lib/dpkg/info/printer.list"
within_machine 1 "systemctl enable --quiet worker; quorumfs service add web; test -d /srv/web/printers/x64; test ! -e /srv/webs"
expect 1 "No space" within_machine 1 "touch /srv/web/printers/x64/driver"

say "a check that takes too long leaves no process"
unit slow.service '[Unit]' StartLimitIntervalSec=0 '[Service]' 'ExecStartPre=sh -c "test ! -e /run/stuck || sleep 60"' \
    'ExecStart=sleep infinity' Restart=always RuntimeMaxSec=1d TimeoutStartSec=3
within_machine 1 "quorumfs service add slow slow --check 'test -e /run/checked || { touch /run/checked; timeout 300 sleep 301; }'"
until_ok 30 within_machine 1 "pgrep -xf 'sleep 301'"
until_ok 30 within_machine 1 "! pgrep -xf 'sleep 301'"

say "starts that time out are failures, although RuntimeMaxSec= ends a run in the same way"
within_machine 1 "touch /run/stuck; systemctl kill slow"
until_ok 60 lists "host1: [^(]*a unit keeps restarting: slow.service"
