#!/usr/bin/env bash
# limit: 400
# The guides to deleted, rescued and damaged files and to backups work as written.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
form_cluster
on 1 "cd /mnt/quorumfs; quorumfs snapshot schedule --off; mkdir -p projects/reports; echo sales >projects/reports/may.txt
    seq -f 'version 1, line %g' 3000 >contract.txt
    echo first draft >projects/plan.txt; quorumfs snapshot create monday
    echo second draft >projects/plan.txt; quorumfs snapshot create tuesday"

guide backups "Give the backup computer access"
manual_example guides/backups "Schedule the backup" | on 4 "mkdir -p /etc/cron.daily; cat >/etc/cron.daily/quorumfs-backup"
on 4 "touch -d '16 days ago' /srv/backups/quorumfs-old.tar.zst"
guide backups "Run it once" "Restore one file" "Restore everything"
on 4 "test ! -e /srv/backups/quorumfs-old.tar.zst"

guide deleted-files

say "a write-back mount is cut off with unsent changes"
on 2 "quorumfs join --mount-options writeback"
# The files stay open, so that the changes need nothing but the leases that the mount has.
on 2 "cd /mnt/quorumfs; exec 3>report.txt 4>app.log 5<>notes.txt 6<>notes.txt
    echo first >&4; echo abcdef >&5; printf ab >&6; sync .
    ip link set eth0 down; echo mine >&3; echo second >&4; printf XY >&6"
on 1 "echo other >>/mnt/quorumfs/app.log"
on 2 "ip link set eth0 up"
guide lost-and-found
expect 0 '^mine first other second abXYef$' on 1 "cd /mnt/quorumfs; cat report.rescued app.log notes.merged | xargs"

say "every copy of a block is damaged"
on 1 "quorumfs snapshot delete tuesday \$(ls /mnt/quorumfs/.snapshots | grep ^replaced-)"
# A single write needs no defragmentation, which would store the data again. The filler pushes it out of the nodes' memory.
on 1 "cd /mnt/quorumfs; seq -f 'version 2, line %g' 3000 | dd of=contract.txt bs=1M iflag=fullblock
    dd if=/dev/urandom of=filler bs=1M count=100; rm filler"
for n in 1 2 3; do until_ok 60 on $n "grep -aq 'version 2, line 1500' /var/lib/quorumfs/seg-*"; done
for n in 1 2 3; do
    on $n 'grep -abHo "version 2, line 1500" /var/lib/quorumfs/seg-* | while IFS=: read -r file offset _; do
        printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none; done'
done
guide damaged-files
