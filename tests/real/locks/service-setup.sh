#!/usr/bin/env bash
# limit: 300
# `service add` refuses a setup that would leave files or connections behind, and its advice helps. If it is killed, it
# frees the volume, and health says what is unfinished. Health also knows a mount that keeps the service from its volume.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
power_on_with_package
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
q() { on 3 "quorumfs $(printf '%q ' "$@")"; }
is_down() { q status --check | grep -E "^degraded.*/db should run and does not: $1"; }
install_units "$TOP/packaging"
for name in db other early; do printf '%s\n' '[Service]' 'ExecStart=sleep infinity' >units/$name.service; done
printf '%s\n' '[Socket]' ListenStream=7001 Accept=yes >units/echo.socket
printf '%s\n' '[Service]' "ExecStart=sh -c 'exec cat >&0'" StandardInput=socket >units/echo@.service
SRV_TYPE=ramfs start_manager 1 # The guard of a mount point needs no immutable flag.
start_manager 2
# cp ends with the script /run/after-copy, and systemctl has similar hooks.
printf '%s\n' '#!/bin/sh' '/bin/cp "$@" && if [ -e /run/after-copy ]; then . /run/after-copy; fi' | install /dev/stdin bin/cp
install /dev/stdin bin/systemctl <<'S'
#!/bin/sh
if [ "$1" = enable ] && [ -e /run/before-enable ]; then sh /run/before-enable; fi
/usr/bin/systemctl --user "$@" || exit
if [ "$1" = stop ] && [ -e /run/after-stop ]; then . /run/after-stop; fi
S
ADD="quorumfs service add db db"
within_machine 1 "mkdir -p /srv/db/base; echo first >/srv/db/base/rows; systemctl start db"

say "a directory that is missing in a volume is refused while the units still run"
on 1 "quorumfs volume create /apps"
expect 1 "/apps/db would be inside the volume /apps" within_machine 1 "$ADD --volume /apps/db"
within_machine 1 "systemctl is-active db"

say "so is a link to files that would stay behind"
on 1 "mkdir /srv/ssd; echo logged >/srv/ssd/1; cd /srv/db; ln -s ../../ssd base/wal
    ln -s /etc settings; ln -s base current; ln -s /mnt/quorumfs/apps shared; ln -s /missing dangling"
expect 1 "the link /srv/db/base/wal leads to /srv/ssd" within_machine 1 "$ADD"
within_machine 1 "systemctl is-active db"
on 1 "rm /srv/db/base/wal; mv /srv/ssd /srv/db/base/wal"

say "so is a file with a name outside, unless nobody may write to it"
on 1 "cd /srv/db; echo fixed >object; chmod 444 object; ln object /srv; ln base/rows twin; ln base/rows /srv/link"
expect 1 "/srv/db/(base/rows|twin) has a hard link outside /srv/db," within_machine 1 "$ADD"
within_machine 1 "systemctl is-active db"
expect 0 "/srv/link" on 1 "$(grep -o 'find [$][^`]*' <<<"$said")"
on 1 "rm /srv/link"

say "health knows a command that was killed as soon as it had stopped the units"
on 1 "echo 'kill -9 \$PPID' >/run/after-stop"
expect 137 "" within_machine 1 "$ADD; true"
on 1 "rm /run/after-stop"
is_stopped 1 db
until_ok 10 is_down ".quorumfs service add. has not finished on host1"
expect 0 "host1: adding" q service list
expect 1 "host1 has not finished copying" within_machine 2 "$ADD"

say "a process that could write to the local files later is refused"
while read -r way; do
    within_machine 1 "$way sh -c 'echo \$\$ >/run/writer; exec sleep 600' >/dev/null 2>&1 &" </dev/null
    until_ok 10 on 1 "test -s /run/writer"
    expect 1 "process $(on 1 "cat /run/writer") can still write to /srv/db" within_machine 1 "$ADD" </dev/null
    within_machine 1 'p=$(cat /run/writer); rm /run/writer; kill $p; while [ -e /proc/$p/cwd ]; do sleep 0.1; done' </dev/null
done <<'END'
cd /srv/db/base; exec
exec 3</srv/db;
unshare --mount
unshare --mount --propagation slave sh -c 'mount --bind /srv/db/base /mnt; mount -t tmpfs none /srv; exec "$@"' -
unshare --mount sh -c 'mount --bind /srv /mnt; mount -t tmpfs none /srv; exec "$@"' -
END

say "a write during the copy is not lost"
on 1 'echo "echo later >\$3/base/rows" >/run/after-copy'
expect 1 "a program has changed /srv/db during the copy" within_machine 1 "$ADD"

say "nor is one through a link that was made while the units stopped"
on 1 "echo 'ln /srv/db/base/rows /srv/link' >/run/after-stop"
expect 1 "has a hard link outside /srv/db" within_machine 1 "$ADD"
on 1 "rm /run/after-stop /srv/link"

say "a killed command frees the volume"
on 1 "echo 'quorumfs volume list >/run/volumes; kill -9 \$PPID' >/run/after-copy"
expect 137 "copying" within_machine 1 "$ADD; true"
on 1 "grep 'held by' /run/volumes; rm /run/after-copy"
is_free() { on 1 "quorumfs volume list >/run/volumes; ! grep 'held by' /run/volumes"; }
until_ok 10 is_free
is_down ".quorumfs service add. has not finished on host1"

say "a write between the copy and the start fails"
on 1 "echo 'echo hidden 2>/run/refusal >>/srv/db/new' >/run/before-enable"
expect 0 "^db runs on host1$" within_machine 1 "$ADD"
expect 0 "No space" on 1 "cat /run/refusal; rm /run/before-enable"
expect 0 "^later logged$" on 3 "cat /mnt/quorumfs/db/base/{rows,wal/1} | xargs"
until_ok 10 q status --check

say "health knows a mount that has taken the volume"
on 3 "mkdir /mnt/look; quorumfs mount -o exclusive,wait=1m $C:/db /mnt/look" >/dev/null 2>&1 &
within_machine 1 "systemctl stop quorumfs-volume@db"
wait $!
within_machine 1 "systemctl start quorumfs-volume@db"
until_ok 10 is_down "its volume is held by 'host3:/mnt/look'"
advises service-down 'service start'
on 3 "umount /mnt/look"
resolved service-down

say "so it does one that is older than the service"
on 3 "quorumfs volume create /early --exclusive; quorumfs mount -o exclusive $C:/early /mnt/look" >/dev/null 2>&1
expect 0 "this machine waits for early" within_machine 1 "quorumfs service add early early"
advises service-down 'service start'
on 3 "umount /mnt/look"
resolved service-down

say "two services cannot share a mount point"
within_machine 2 "$ADD"
for point in /srv/db /srv/db/base /srv; do
    expect 1 "the service db already uses /srv/db" within_machine 2 "quorumfs service add other other --mountpoint $point"
done
expect 0 "^other runs on host2$" within_machine 2 "quorumfs service add other other --mountpoint /srv/db2"

say "the connections of a socket end with the service"
expect 1 "add PartOf=echo.socket .*systemctl edit echo@.service" within_machine 1 "quorumfs service add echo echo.socket"
printf '%s\n' '[Unit]' PartOf=echo.socket >>units/echo@.service
within_machine 1 "quorumfs service add echo echo.socket"
expect 0 "^before$" on 3 'exec 3<>/dev/tcp/10.77.0.1/7001; echo before >&3; head -n 1 <&3; quorumfs service stop echo; cat <&3'

say "after a removal, no boot starts a part on the files that are out of date"
echo '[Unit]' >units/group.target
printf '%s\n' '[Unit]' PartOf=group.target '[Service]' 'ExecStart=sleep infinity' \
    '[Install]' 'WantedBy=multi-user.target group.target' >units/part.service
within_machine 1 "systemctl enable --quiet part; quorumfs service add group group.target; systemctl is-active part"
within_machine 1 "quorumfs service remove group; systemctl restart multi-user.target"
is_stopped 1 part
