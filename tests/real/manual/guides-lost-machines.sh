#!/usr/bin/env bash
# limit: 400
# The guides to the loss of one machine and of a majority work as written, and keep the files.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
has_files() { on "$1" "seq 1000000 | cmp - /mnt/quorumfs/numbers"; }
form_cluster
on 1 "seq 1000000 | dd of=/mnt/quorumfs/numbers bs=1M iflag=fullblock"
on 1 "mkdir /mnt/quorumfs/projects; echo second draft >/mnt/quorumfs/projects/plan.txt"
lose_machine 3
guide replace-a-machine
has_files 4

on 4 "quorumfs service suspend"
on 2 "systemctl stop quorumfs"
guide lost-majority "Confirm the cause" "Read files while the majority is down"
say "the cluster continues unchanged when a second machine returns"
on 2 "systemctl start quorumfs"
on 1 "echo third draft >>/mnt/quorumfs/projects/plan.txt"
has_files 2

lose_machine 2
guide lost-majority "Confirm the cause" "Look at the survivor" "Make it the only voter"
has_files 1
on 4 "quorumfs leave --force"
guide lost-majority "Add machines again" "Check the result"
has_files 5
