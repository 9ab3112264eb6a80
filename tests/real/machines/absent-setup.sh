#!/usr/bin/env bash
# `init` and `join` set -o quickstat, and repeating them adds it to an older set-up whose mount is in use. Neither takes the
# last known attributes for a working mount.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=2
power_on_with_package
on 1 'quorumfs init --address 10.77.0.1; grep " _netdev,nowait,quickstat 0 0" /etc/fstab'
on 2 "quorumfs join $(on 1 'quorumfs token create --role read-write')"

say "the owner's refusal stays"
on 2 'umount /mnt/quorumfs; sed -i s/quickstat/noquickstat/ /etc/fstab; quorumfs join; grep "nowait,noquickstat 0 0" /etc/fstab'

say "an older set-up, with an edit and without a majority"
on 2 'umount /mnt/quorumfs; sed -i s/noquickstat/cache=0/ /etc/fstab; mount /mnt/quorumfs
    cd /mnt/quorumfs; sleep 600 >/dev/null 2>&1 &'
on 1 'systemctl stop quorumfs.service'
expect 124 "" on 2 'timeout 2 stat /mnt/quorumfs'
on 2 'quorumfs join' >joined &
joining=$!
until_ok 20 on 2 'timeout 2 stat /mnt/quorumfs'
on 2 'grep " _netdev,nowait,cache=0,quickstat 0 0" /etc/fstab'
on 1 "timeout $(deadline 5) df /mnt/quorumfs"
sleep 2
kill -0 $joining
on 1 'systemctl start quorumfs.service'
wait $joining
grep "mounted at" joined
