#!/usr/bin/env bash
# limit: 600
# All data of a service moves, or `service add` refuses. A further machine gets the service from its description, and one
# that differs does not take it (law 15).
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/services.sh
. "$TOP/tests/real/lib/services.sh"
advised() { grep -o 'add `--[^`]*' <<<"$said" | cut -c6-; }
unit rows.service '[Service]' "ExecStart=sh -c 'exec sleep infinity 3>>/var/lib/rows/table'"
unit late.service '[Service]' "ExecStart=sh -c 'exec sleep infinity 3>>/mnt/disk/late/table'"
unit cache.service '[Unit]' RequiresMountsFor=/var/lib/cache/pages '[Service]' 'ExecStart=sleep infinity'
unit pg.service '[Service]' Type=oneshot RemainAfterExit=yes ExecStart=true
unit pg@.service '[Unit]' PartOf=pg.service '[Service]' 'ExecStart=sleep infinity'
unit dynamic.service '[Service]' DynamicUser=yes StateDirectory=dynamic 'ExecStart=sleep infinity'
# choose N VERSION does what Debian's generator does for the clusters of PostgreSQL.
choose() {
    within_machine "$1" "cd /etc/systemd/system; rm -rf pg.service.wants; mkdir pg.service.wants
        ln -s $WORK/units/pg@.service pg.service.wants/pg@$2.service; systemctl daemon-reload"
}
for n in 1 2; do
    on $n "useradd --uid 3456 --user-group keeper; groupadd --gid 3500 readers
        install -d -o keeper -g readers -m 750 /var/lib/rows; mkdir -p /mnt/disk/late /var/lib/www
        for path in /var/lib/rows /mnt/disk/late /var/lib/www; do echo \${path##*/}$n >\$path/table; done"
    start_manager $n
    choose $n 13
done

say "data outside the mount points is refused while the units still run"
within_machine 1 "systemctl start rows"
expect 2 'keep data in /var/lib/rows, which would not move' within_machine 1 "quorumfs service add site rows pg"
ADD="quorumfs service add site rows pg cache $(advised) --address 10.77.0.50/24"
expect 2 'add .--mountpoint /var/lib/cache., or .--local /var/lib/cache.' within_machine 1 "$ADD"
expect 2 'would share a directory' within_machine 1 "$ADD --mountpoint /var/lib/rows/inner"
expect 2 'add needs a UNIT' within_machine 1 "quorumfs service add site"
within_machine 1 "systemctl is-active rows"
expect 0 "^site runs on host1$" within_machine 1 "$ADD --local /var/lib/cache"

say "a further machine needs only the name, and the same users and groups"
expect 1 "because it lacks address 10.77.0.50/24, and has address 10.77.0.51/24" \
    within_machine 2 "quorumfs service add site --address 10.77.0.51/24"
on 2 "usermod --uid 3457 keeper"
expect 1 "lacks user keeper 3456, and has user keeper 3457" within_machine 2 "quorumfs service add site"
on 2 "usermod --uid 3456 keeper; groupmod --gid 3457 keeper"
expect 1 "lacks group keeper 3456, and has group keeper 3457" within_machine 2 "quorumfs service add site"
on 2 "groupmod --gid 3456 keeper; groupmod --gid 3501 readers"
expect 1 "lacks group readers 3500, and has group readers 3501" within_machine 2 "quorumfs service add site"
on 2 "groupmod --gid 3500 readers"
expect 0 "^mountpoint /var/lib/rows$" within_machine 2 "quorumfs service add site"
expect 0 '^true$' on 3 "quorumfs service list --json | jq '.[0].description | index(\"part pg@13.service\") != null'"
within_machine 1 "echo order >>/var/lib/rows/table"
q service move site
expect 0 '^rows1 order$' within_machine 2 "ip address | grep -q 10.77.0.50/32; xargs </var/lib/rows/table"

say "after a major upgrade, the machine with the old server does not take it"
choose 2 15
within_machine 2 "systemctl stop pg@13; systemctl start pg@15"
advises service-unfit 'quorumfs service add site'
until_ok 30 lists "running on host2 +host1: unfit; it lacks part pg@15.service, and has part pg@13.service"
expect 1 "nothing was stopped, because host1 lacks part pg@15" q service move site --to host1
expect 1 "this machine differs from the service site" within_machine 1 "quorumfs service add site rows pg"
within_machine 2 "systemctl stop quorumfs-volume@site"
expect 1 "does not run: host1 lacks part pg@15" q service start site
is_stopped 1 pg@13
choose 1 15
within_machine 1 "quorumfs service add site"
within_machine 2 "systemctl start quorumfs-volume@site"
resolved service-unfit service-alone

say "a second mount point keeps the files of the first, also through a killed command"
GROW="quorumfs service add site --mountpoint /var/lib/rows --mountpoint /var/lib/www"
expect 1 "has the mount point /var/lib/rows; give that" within_machine 2 "quorumfs service add site --mountpoint /var/lib/www"
expect 1 "first run .quorumfs service stop site" within_machine 2 "$GROW"
q service stop site
printf '%s\n' '#!/bin/sh' 'echo partial >"$4"; kill -9 $PPID' | install /dev/stdin bin/cp
expect 137 "copying /var/lib/www" within_machine 1 "$GROW; true"
rm bin/cp
until_ok 20 lists "^site [^:]*: stopped"
expect 1 "host2 has given up, because .*has begun to give the volume several mount points" q service start site
q service stop site
expect 0 "run .quorumfs service add site. on the other machines" within_machine 1 "$GROW"
expect 0 "^site runs on host1$" q service start site
within_machine 1 "echo page >>/var/lib/www/table"
lists "host2: unfit; it lacks mountpoint /var/lib/www"
within_machine 2 "quorumfs service add site"
q service move site
expect 0 '^rows1 order www1 page keeper 750$' within_machine 2 "echo \$(cat /var/lib/{rows,www}/table) \$(stat -c '%U %a' /var/lib/rows)"
expect 0 '^var-lib-rows var-lib-www$' on 3 "ls /mnt/quorumfs/site | xargs"
expect 1 "No space" within_machine 1 "touch /var/lib/www/stray"

say "a mount point that somebody unmounts moves the service"
within_machine 2 "umount --lazy /var/lib/www"
until_ok 60 lists "running on host1"

say "--replace drops a unit"
within_machine 2 "quorumfs service add site rows pg --replace; systemctl start cache; systemctl is-active cache"
lists "host1: running; it has unit cache.service"
expect 1 "must keep two; give /var/lib/www to" within_machine 2 "quorumfs service add site --mountpoint /var/lib/rows --replace"

say "--address none drops the address"
within_machine 2 "quorumfs service add site --address none"
refute lists "Description.* address "

say "data that shows only after the start keeps the service from every machine"
expect 2 'keep data in /mnt/disk/late' within_machine 1 "quorumfs service add late late"
options=$(advised)
is_stopped 1 late
for n in 1 2; do expect 2 'keep data in /mnt/disk/late' within_machine $n "quorumfs service add late late"; done
expect 1 "host1 lacks outside /mnt/disk/late" q service start late
q service stop late
expect 0 "^late runs on host1$" within_machine 1 "quorumfs service add late late $options"
within_machine 2 "quorumfs service add late"
q service move late
expect 0 '^late1$' within_machine 2 "cat /mnt/disk/late/table"

say "the directory of a dynamic user moves behind its link"
within_machine 1 "install -dm 700 /var/lib/private; mkdir /var/lib/private/dynamic; echo kept >/var/lib/private/dynamic/file
    ln -s private/dynamic /var/lib/dynamic"
expect 1 "does not run" within_machine 1 "quorumfs service add dynamic dynamic --mountpoint /var/lib/dynamic --wait 1s"
lists "mountpoint /var/lib/private/dynamic"
expect 0 '^kept$' on 3 "cat /mnt/quorumfs/dynamic/file"
within_machine 1 "quorumfs service remove dynamic"
