#!/usr/bin/env bash
# limit: 600
# `service add` keeps the data through a failed copy, other writers and wrong names. A service stays on one machine while
# systemd does not reply, and follows a renamed machine and a swapped volume. Health fails and mails when it runs nowhere.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
power_on_with_package
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
q() { on 3 "quorumfs $(printf '%q ' "$@")"; }
install_units "$TOP/packaging"
printf '%s\n' '[Service]' WorkingDirectory=/srv/db 'ExecStartPre=test ! -e /run/broken' 'ExecStart=sleep infinity' >units/db.service
printf '%s\n' '[Service]' 'ExecStart=sleep infinity' >units/other.service
for n in 1 2; do
    start_manager $n
    on $n "mkdir -m 700 /srv/db; echo local$n >/srv/db/rows"
done
# cp notes the first mode of its target and ends with the script /run/after-copy. systemctl fails while /run/deaf exists.
install /dev/stdin bin/cp <<'S'
#!/bin/sh
stat -c %a "$4" >/run/first-mode
/bin/cp "$@" && if [ -e /run/after-copy ]; then . /run/after-copy; fi
S
printf '#!/bin/sh\nif [ -e /run/deaf ]; then echo >>/run/deaf; exit 1; fi\nexec /usr/bin/systemctl --user "$@"\n' >bin/systemctl
ADD="quorumfs service add db db --volume /apps/db"
lists() { q service list | tr -d '\n' | grep -E "$1"; }
mail() { on 3 ': >/run/mail; quorumfs notify; cat /run/mail'; }
on 3 "echo \"NOTIFY='cat >/run/mail'\" >>/etc/quorumfs/node.conf"

say "nothing writes to the local files during the copy"
expect 1 "can still write to /srv/db" within_machine 1 "exec 3>>/srv/db/rows; $ADD"
within_machine 1 "quorumfs service remove db; systemctl start db"
on 1 "mkdir -p /mnt/quorumfs/plain/file"
expect 1 "not empty" within_machine 1 "quorumfs service add db db --volume /plain"
within_machine 1 "systemctl is-active db"
on 1 "echo 'systemctl start db; systemctl is-active db >/run/state; false' >/run/after-copy"
expect 1 "cannot copy /srv/db" within_machine 1 "$ADD"
expect 0 "^inactive$" on 1 "cat /run/state"
expect 0 "^700$" on 1 "cat /run/first-mode"

say "another machine does not replace an unfinished copy"
expect 1 "host1 has not finished copying" within_machine 2 "$ADD"
on 1 "rm /run/after-copy"
expect 0 "^db runs on host1$" within_machine 1 "$ADD"
expect 0 "^local1$" on 3 "cat /mnt/quorumfs/apps/db/rows"

say "a name has one volume, and a volume one name"
expect 1 "db has the volume /apps/db" within_machine 2 "quorumfs service add db db --volume /db"
expect 1 "already has the service db" within_machine 2 "quorumfs service add other other --volume /apps/db"
expect 0 "^db runs on host1$" within_machine 2 "$ADD"

say "a machine keeps the volume until systemd has stopped its units"
on 1 "touch /run/deaf"
within_machine 1 "/usr/bin/systemctl --user kill --kill-whom=main quorumfs-volume@db"
until_ok 30 on 1 '[ "$(wc -l </run/deaf)" -ge 15 ]'
expect 0 "stopping on host1" q service list
is_stopped 2 db
on 1 "rm /run/deaf"
until_ok 60 lists "running on host2"
is_stopped 1 db

say "a part that has started later is frozen too"
printf '%s\n' '[Unit]' PartOf=db.service '[Service]' 'ExecStart=sleep infinity' >units/late@.service
within_machine 2 "systemctl daemon-reload; systemctl start late@1"
is_frozen() { find "${groups[@]/%//2}" -path "*/$1.service/cgroup.freeze" -exec cat {} + | grep -x 1; }
is_thawed() { ! is_frozen "$1"; }
for n in 1 2; do ip link set port$n nomaster; done
until_ok 15 is_frozen db
until_ok 5 is_frozen late@1
for n in 1 2; do ip link set port$n master lan; done
until_ok 60 is_thawed late@1
until_ok 60 lists "running on host2  host1: waiting"

say "a machine that was renamed can run the service"
on 1 "hostname cellar"
until_ok 30 lists "cellar: waiting"
expect 0 "^db runs on cellar$" q service move db --to cellar

say "a stopped service stays stopped when another volume gets its path"
q service stop db
on 3 "mv /mnt/quorumfs/apps/db /mnt/quorumfs/apps/old; quorumfs volume create /apps/db --exclusive"
until_ok 30 lists "db \(/apps/db\): stopped  cellar: [^(]*host2: "
is_stopped 1 db
is_stopped 2 db
expect 0 "^db runs on" q service start /apps/db

say "health fails, and sends mail"
for n in 1 2; do within_machine $n "touch /run/broken; systemctl kill --signal=KILL db || true"; done
until_ok 60 lists "cellar: failed.*host2: failed"
expect 1 "^degraded.*/apps/db should run and does not" q status --check
expect 0 "/apps/db should run and does not" mail
on 2 "rm /run/broken"
within_machine 1 "quorumfs service remove db"
q service start /apps/db
until_ok 60 q status --check
expect 0 "/apps/db has no second machine" mail
