#!/usr/bin/env bash
# limit: 300
# On full disks, scheduled snapshots are deleted before writes fail. Manual ones stay, and the error points to them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1),$(addr 2),$(addr 3)
export QUORUMFS_CLUSTER=$C
for i in 1 2 3; do
    mkdir -p "$D/n$i"
    mount -t tmpfs -o size=48m none "$D/n$i"
    node $i --cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --new --segment 1M --trail 1M --checkpoint 2M
done
head -c 1000000 /dev/urandom >"$WORK/value"
put() { for i in $(seq "$1"); do q kv put "k$i" "@$WORK/value" --timeout 90s || return; done; }
has_scheduled() { q snapshot list | grep -q '^daily-'; }

put 25
q snapshot schedule --daily 1
until_ok 30 has_scheduled
put 25 || die "a write failed although a scheduled snapshot could have been deleted"
must_fail has_scheduled
q status 2>&1 | grep -q "scheduled snapshots were deleted early" || die "status does not warn"

q snapshot create precious
must_fail put 25 2>"$WORK/err"
grep -q "snapshot list" "$WORK/err" || die "$(cat "$WORK/err")"
q snapshot list | grep -q '^precious ' || die "a manual snapshot was deleted"
q snapshot delete precious
until_ok 90 put 5
