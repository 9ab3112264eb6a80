#!/usr/bin/env bash
# limit: 400
# The guides to installing, planning, settings, reboots, speed and stolen machines work as written.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
for n in 1 2; do on $n "useradd --uid 54321 ann"; done
on 1 "mkdir -p /srv/data/dir; cd /srv/data; echo text >dir/file; ln dir/file link; chown -R ann ."
guide install
expect 0 '^ann 2$' on 2 "stat -c '%U %h' /mnt/quorumfs/data/link"
guide planning
guide change-a-setting
expect 0 '^--scrub-rate 100M$' on 2 "quorumfs node --config /etc/quorumfs/node.conf --get OPTIONS"

in_background 2 writer "while [ ! -e /srv/stop ]; do echo line; done >/mnt/quorumfs/ann/build.log"
writer=$!
until_ok 60 on 2 "[ \$(wc -l </mnt/quorumfs/ann/build.log) -gt 100 ]"
guide slow
on 2 "touch /srv/stop"
wait $writer
on 2 "echo built >/mnt/quorumfs/scratch/file; quorumfs stats /mnt/quorumfs | grep 'write-back in volumes'"

printf '#!/bin/sh\numount -c /mnt/quorumfs; systemctl stop quorumfs\n' | install /dev/stdin /usr/sbin/poweroff
printf '#!/bin/sh\npoweroff && systemctl start quorumfs && mount -a\n' | install /dev/stdin /usr/sbin/reboot
guide reboot "Reboot one machine" "Shut down the whole cluster"
expect 3 unavailable is_healthy 1
for n in 3 1 2; do on $n "mount -a; systemctl start quorumfs"; done
guide reboot "Start it again"

guide stolen-machine "It only mounted the cluster"
expect 3 revoked is_healthy 4
lose_machine 3
guide stolen-machine "It was a member"
