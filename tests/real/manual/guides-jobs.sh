#!/usr/bin/env bash
# limit: 400
# The guides to jobs on several machines and to failed jobs work as written.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
installed sshd
form_cluster
for key in host-key user-key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
printf '%s\n' "HostKey $WORK/host-key" "AuthorizedKeysFile $WORK/user-key.pub" "StrictModes no" "PidFile none" >sshd_config
echo "* $(cat host-key.pub)" >known_hosts
on 1 "printf '%s\n' 'IdentityFile $WORK/user-key' 'UserKnownHostsFile $WORK/known_hosts' >/etc/ssh/ssh_config"
for n in 2 3; do on $n "mkdir /run/sshd; /usr/sbin/sshd -f $WORK/sshd_config -E $D/log/sshd$n"; done
on 1 "cd /mnt/quorumfs; mkdir books packed
    for n in \$(seq 12); do echo the whale and the sea >books/\$n.txt; done
    printf '#!/bin/sh\nsleep 2; hostname\n' >/srv/where.sh
    for day in mon tue wed; do echo \$day | gzip >packed/\$day.gz; done; echo damaged >packed/wed.gz
    printf 'import sys\nfor line in sys.stdin: print(\"bytes\", lenght(line), sep=\"\\\\t\")\n' >lengths.py"
guide jobs-on-several-hosts
guide failed-job "The command fails on one file" "A mapper fails"
expect 0 '^bytes.264$' on 1 "cat /mnt/quorumfs/lengths/part-*"

in_background 1 job "cd /mnt/quorumfs; quorumfs mr run --input books --output results --workers 1 --reduce count \
    --map 'touch started; until [ -e go ]; do sleep 0.1; done; cat'"
until_ok 60 on 2 "cd /mnt/quorumfs; test -e started && test -d .results.mr-*"
lose_machine 1
on 2 "touch /mnt/quorumfs/go"
guide failed-job "The job was interrupted"
expect 0 '^the whale and the sea.12$' on 2 "cat /mnt/quorumfs/results/part-*"
