#!/usr/bin/env bash
# limit: 400
# The guides to the loss of one machine and of a majority work as written, and keep the files.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
has_files() { on "$1" "seq 1000000 | cmp - /mnt/quorumfs/numbers"; }
form_cluster
on 1 "seq 1000000 | dd of=/mnt/quorumfs/numbers bs=1M iflag=fullblock"
lose_machine 3
guide replace-a-machine
has_files 4

on 4 "quorumfs service suspend"
lose_machine 2
guide lost-majority "Confirm the cause" "Look at the survivor" "Make it the only voter"
has_files 1
on 4 "quorumfs leave --force"
guide lost-majority "Add machines again" "Check the result"
has_files 5
