#!/usr/bin/env bash
# limit: 700
# Patroni regains one primary after a rollback, a promotion and a restore, although each brings back the leader key of a
# server that no longer leads.
# shellcheck source=tests/real/lib/patroni.sh
. "$TOP/tests/real/lib/patroni.sh"
serve_machines
start_database
V=$WORK/standby
q init --standby "$(q token create -C "$C" --standby)" --dir "$V" --address 10.77.0.254:7100

# move_to CLUSTER starts the gateways on another cluster, and gives its token to the servers that run.
move_to() {
    local host
    C=$1 M=$1/mnt
    for host in 1 2; do
        finish gateway$host
        serve $host "$C"
        configure_patroni $host
        [ ! -e patroni$host.pid ] || kill -HUP "$(<patroni$host.pid)"
    done
}

say "a rollback while both servers run"
q snapshot create -C "$C" first
on 1 "${as_postgres[@]}" patronictl -c 1.yml switchover --candidate host2 --force
becomes_primary 2
follows 1
grep -qx host1 "$M/.snapshots/first/services/$LEADER_KEY"
expect 1 "leader is locked" q undelete --replace --from first "$M/services"
q undelete --replace --force --from first "$M/services"
becomes_primary 2
follows 1

say "the cluster and the primary are lost, and the standby is promoted"
q snapshot create -C "$C"
q standby sync --dir "$V"
grep -qx host2 "$V/mnt/latest/services/$LEADER_KEY"
for host in 1 2 3; do halt "$WORK/m$host"; done
crash_database 2
until_ok 30 is_cut_off 1
q standby promote --force --dir "$V"
move_to "$V"
becomes_primary 1
start_patroni 2
follows 2

say "that cluster and its primary are lost too, and a backup is restored into a cluster of up"
q backup -C "$V" backup.tar
[ "$(tar -xOf backup.tar "services/$LEADER_KEY")" = host1 ] || die "the backup lacks the leader key"
halt "$V"
crash_database 1
until_ok 30 is_cut_off 2
up
q restore -C "$D" backup.tar
move_to "$D"
becomes_primary 2
start_patroni 1
follows 1
never_two_primaries
