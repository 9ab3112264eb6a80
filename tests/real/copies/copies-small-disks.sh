#!/usr/bin/env bash
# limit: 400
# Machines join with less space than there is data, and a machine whose data does not fit on them cannot leave.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
as_host host1 init --dir m1 --address "$(addr 1)" >/dev/null
q copies -C m1 1
head -c 50M /dev/urandom >data
for i in {1..9}; do cp data "m1/mnt/file$i"; done
for n in 2 3; do
    mkdir /run/disk$n
    mount -t tmpfs -o size=250M none /run/disk$n
    as_host host$n join "$(q token create -C m1)" --dir m$n --address "$(addr $n)" --data /run/disk$n
done

mounted_by=$(cat m1/mnt.pid)
expect 1 "cannot move: the other members have too little free space" q leave --dir m1
grep -q "^  file[1-9] " <<<"$said"
[ "$(cat m1/mnt.pid)" = "$mounted_by" ] || die "the mount was restarted"
expect 0 "^copies: 1" q copies -C m1
refute grep -q draining <<<"$said"
seats_are m1 "1:voter 2:voter 3:voter"
for i in {1..9}; do cmp data "m1/mnt/file$i"; done
