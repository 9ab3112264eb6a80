#!/usr/bin/env bash
# A service that writes outside its mount points after `service add` is named by health, and no order moves it without
# those files. Logs, temporary files and the files of other programs do not count.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/services.sh
. "$TOP/tests/real/lib/services.sh"
# The server runs each script that it gets, as a change of its configuration would make it do.
cat >server <<'SCRIPT'
trap '[ ! -d /srv/saved ] || { echo keys >/srv/saved/dump; sleep 1; }; exit' TERM
while sleep 0.2; do if [ -e /run/order ]; then . /run/order; rm /run/order; fi; done
SCRIPT
unit app.service '[Service]' "ExecStart=bash $WORK/server" KillMode=mixed
does() {
    on "$1" "echo '$2' >/run/order.new; mv /run/order.new /run/order"
    until_ok 20 on "$1" "test ! -e /run/order"
}
for n in 1 2; do
    start_manager $n
    on $n "mount -t tmpfs tmpfs /var/log; mkdir /srv/{app,uploads,work,other}"
done
on 1 "echo first >/srv/app/table"

say "a directory in which the service works is refused"
within_machine 1 "systemctl start app"
does 1 "cd /srv/work"
expect 2 'keep data in /srv/work, which would not move' within_machine 1 "quorumfs service add app app"
does 1 "cd /"
for n in 1 2; do within_machine $n "quorumfs service add app app"; done

say "a file that is written for a moment and renamed is named, and others are not"
does 1 "echo line >/var/log/app; echo row >>/srv/app/table; echo row >/mnt/quorumfs/shared; : >/srv/work/lock; rm /srv/work/lock"
within_machine 1 "echo row >/srv/other/table; sleep 1"
does 1 "echo photo >/srv/uploads/new; mv /srv/uploads/{new,photo}"
advises service-data-outside 'quorumfs service add app'
expect 0 '^/srv/uploads/photo$' on 1 "xargs </run/quorumfs-volume/app/outside"
for order in "service move app" "service drain host1"; do
    expect 1 "nothing was stopped, because the service app has written /srv/uploads/photo" on 3 "quorumfs $order"
done
expect 1 "has written /srv/uploads/photo" q member ok-to-stop host1

say "the remedy moves it"
expect 2 'keep data in /srv/uploads, .* stop the service' within_machine 1 "quorumfs service add app"
options=$(grep -o 'add `--[^`]*' <<<"$said" | cut -c6-)
q service stop app
expect 2 'keep data in /srv/uploads' within_machine 1 "quorumfs service add app"
within_machine 1 "quorumfs service add app $options"
q service start app
within_machine 2 "quorumfs service add app"
resolved service-data-outside service-unfit
q service move app
expect 0 '^first row photo$' within_machine 2 "cat /srv/app/table /srv/uploads/photo | xargs"

say "a file that stays open is named until it is deleted"
does 2 "exec 3>>/srv/work/table"
within_machine 2 "systemctl daemon-reload"
until_ok 30 lists "host2: running; /srv/work/table does not move"
on 2 "rm /srv/work/table"
resolved service-data-outside

say "what a service saves as it stops is named on the machine that it has left"
on 2 "mkdir /srv/saved"
q service move app
until_ok 30 lists "host2: waiting; /srv/saved/dump does not move"
within_machine 2 "quorumfs service add app --local /srv/saved"
resolved service-data-outside
