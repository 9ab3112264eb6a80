#!/usr/bin/env bash
# limit: 180
# Coordinators and workers follow the cluster's revocations and reload their identities on SIGHUP.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
q cert init --ca ca
issue n1 node
issue admin admin
for name in boss worker former; do issue $name read-write; done
export QUORUMFS_IDENTITY=$WORK/admin.pem
C=1=$(addr 1)
node 1 --cluster "$C" --new --identity n1.pem
mkdir "$M"
q mount --pidfile m.pid --log "$D/log/mount" "$C" "$M"
seq 100 >input
revoke() { q cert revoke -C "$C" "$1.pem"; }
# renew NAME PID
renew() {
    rm "$1.pem"
    issue "$1" read-write
    kill -HUP "$2"
    logged "$1" "reloaded the identity"
}

say "a coordinator finds the cluster through its output, and rejects a certificate that was revoked earlier"
revoke former
"$QFS" mr coordinator --identity boss.pem --listen "$(addr 5)" --input input --output "$M/output" --reduce cat \
    --map "touch $WORK/started; until [ -e $WORK/go ]; do sleep 0.1; done; cat" 2>"$D/log/boss" &
boss=$!
logged boss "waiting for workers"
expect 1 "has been revoked" within 20 "$QFS" mr worker "$(addr 5)" --identity former.pem

say "a revocation closes the connection of a busy worker"
"$QFS" mr worker "$(addr 5)" --identity worker.pem --listen "$(addr 6)" 2>"$D/log/worker" &
worker=$!
until_ok 30 test -e started
shuffle_rejects() { within 5 "$QFS" mr worker "$(addr 6)" --identity "$1.pem" 2>&1 | grep -q "has been revoked"; }
until_ok 30 shuffle_rejects former
revoke worker
logged boss "from worker at .* has been revoked"
renew worker $worker

say "a worker leaves a revoked coordinator, and the job finishes once that has a new identity"
revoke boss
logged worker "to boss at .* has been revoked"
renew boss $boss
touch go
wait $boss
cut -f1 "$M"/output/part-* | sort -n | cmp - input

say "for an output outside the mount, the advised QUORUMFS_CLUSTER makes revocations count"
outside=(--identity boss.pem --listen "$(addr 5)" --input input --output outside --replace --map cat --reducers 0)
expect 0 "set QUORUMFS_CLUSTER" q mr run --workers 1 "${outside[@]}"
QUORUMFS_CLUSTER=$C "$QFS" mr coordinator "${outside[@]}" 2>"$D/log/outside" &
logged outside "waiting for workers"
expect 1 "has been revoked" within 20 "$QFS" mr worker "$(addr 5)" --identity former.pem
q mr worker "$(addr 5)" --identity worker.pem
wait $!
cat outside/part-* | cmp - input

say "a job outside a mount needs QUORUMFS_CLUSTER"
job() { q mr run --listen "$(addr 5)" --workers 1 --input input --app wc --output "$@"; }
expect 0 "set QUORUMFS_CLUSTER" job unknown
QUORUMFS_CLUSTER=$C expect 0 "" job chain --then --app wc
refute grep revoked <<<"$said"

say "a coordinator passes SIGHUP on to the workers that it started"
rm started go
"$QFS" mr run --listen "$(addr 5)" --workers 1 --input input --output "$M/own" --reduce cat \
    --map "touch $WORK/started; until [ -e $WORK/go ]; do sleep 0.1; done; cat" 2>"$D/log/own" &
until_ok 30 test -e started
kill -HUP $!
until_ok 30 awk '/reloaded the identity/ { n++ } END { exit n != 2 }' "$D/log/own"
touch go
wait $!
