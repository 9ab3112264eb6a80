#!/usr/bin/env bash
# status warns before the volumes run out, and stops when one is deleted.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
. "$TOP/tests/real/lib/remedy.sh"
isolate
D=/run/cluster
C=$D
up --nodes 1 --no-mount
for n in $(seq 97); do q volume create -C "$C" "/1/$n"; done
q backup -C "$C" --path /1 volumes.tar
for n in $(seq 2 38); do q restore -C "$C" --to "/$n" volumes.tar; done
refute has_remedy limit-near ""
q volume create -C "$C" /last
expect 0 'there are 3687 volumes, and the limit is 4096' q status -C "$C"
advises limit-near keep-deleted
expect 0 /last follow "volume list"
q status -C "$C" --clear limit-near >clear.out 2>&1 || true
q volume delete -C "$C" /last
resolved limit-near
q volume create -C "$C" /last
expect 0 'there are 3687 volumes' q status -C "$C"
expect 0 'cannot be cleared' cat clear.out

say "a cluster that is meant to have nine members can clear the warning"
down
D=/run/nine
C=$D
up --nodes 9 --no-mount
advises limit-near "No further machine"
for n in $(seq 38); do q restore -C "$C" --to "/$n" volumes.tar; done
q volume create -C "$C" /last
clears_members_only() { ! follow "status --clear" >clear.out && grep -q '^cleared:.* members' clear.out; }
until_ok 60 clears_members_only
q volume delete -C "$C" /last
resolved limit-near
down
