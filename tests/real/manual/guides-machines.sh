#!/usr/bin/env bash
# limit: 400
# The guides to adding, moving and replacing disks and machines work as written, and keep the files.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
form_cluster
on 1 "seq 1000000 | dd of=/mnt/quorumfs/numbers bs=1M iflag=fullblock"
has_files() { on "$1" "seq 1000000 | cmp - /mnt/quorumfs/numbers"; }
plug_in 1 /srv/disk2
plug_in 2 /srv/ssd
guide add-space

plug_in 3 /srv/disk1
on 3 "quorumfs disk add /srv/disk1; systemctl stop quorumfs; umount /srv/disk1; systemctl start quorumfs"
guide replace-a-disk "A data disk has failed"
plug_in 3 /srv/disk1
guide replace-a-disk "Put a new data disk in its place"
on 2 "systemctl stop quorumfs; umount /srv/ssd"
plug_in 2 /srv/ssd
guide replace-a-disk "The disk with the data directory has failed" "Check the data"
has_files 2

renumber() { on "$1" "ip address flush dev eth0; ip address add 10.77.0.$2/24 dev eth0"; }
on 4 "quorumfs join $(on 1 "quorumfs token create --role read-write")"
renumber 3 13
guide change-addresses "One machine has a new address"
for n in 1 2 3; do renumber $n 2$n; done
guide change-addresses "All machines have new addresses"
has_files 4
