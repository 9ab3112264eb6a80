#!/usr/bin/env bash
# limit: 200
# What `status` tells the operator of a cluster made by `init`.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
first_line_is() { q status -C m1 | head -1 | grep -x "$1"; }
mounts_are() { q status -C m1 | grep -x "mounts: $1"; }

as_host host1 init --dir m1 --address 10.1.0.1 >/dev/null
echo four >m1/mnt/file
until_ok 30 first_line_is "survives no failure: 1 of 1 voter working"
expect 0 "^space: 512 bytes of file data in 1 file and 1 directory;" q status -C m1

say "a learner has one role"
join 2
expect 0 "^2 +follower +learner +host2 " q status -C m1
refute grep -q '^2 .*voter' <<<"$said"

join 3
until_ok 30 first_line_is "survives 1 failure: 3 of 3 voters working"
expect 0 '^  "survives": 1,$' q status -C m1 --json

say "a machine that crashes keeps its name, and its old mount is not listed"
until_ok 30 mounts_are 3
kill_for_good "$(cat m3/mnt.pid)"
kill -9 "$(cat m3/n3/lock)"
umount -l m3/mnt
until_ok 30 first_line_is "survives no failure: 2 of 3 voters working"
expect 0 "^3 +no answer +- +host3 " q status -C m1
as_host host3 up --dir m3
echo again >m3/mnt/file
expect 0 '"mounts": 4' q status -C m1 --json
expect 0 "^1$" sh -c "'$QFS' status -C m1 | grep -c host3:"

say "--timeout replaces the usual wait for a member"
until_ok 30 q transfer -C m1 1     # A busy machine may have elected node 2.
until_ok 30 first_line_is "survives 1 failure: 3 of 3 voters working"
kill -STOP "$(cat m2/n2/lock)"
(sleep 2.5 && kill -CONT "$(cat m2/n2/lock)") &
expect 0 "^2 +(follower|leader) " q status -C m1 --timeout 60s
wait $!

say "advice names the commands that made the cluster"
expect 3 "quorumfs token create" q member add 9=10.1.0.4:7100 -C m1
