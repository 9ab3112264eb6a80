#!/usr/bin/env bash
# limit: 300
# Backups and a standby have the keys and their flags, but no lock. A running gateway follows a promotion, a demotion and
# a cluster that has been replaced.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/gateway.sh"
make_cluster node
V=$WORK/standby
q init --standby "$(q token create -C "$C" --standby)" --dir "$V" --address "$(addr 7)"
gateway primary
start_gateway standby "$QFS" kv serve /services -C "$V" --listen 127.0.0.1:0
deleting=$(new_session primary '{"TTL": "24h", "Behavior": "delete"}')
releasing=$(new_session primary '{"TTL": "24h", "LockDelay": "40s"}')
puts primary "leader?acquire=$deleting" one
puts primary "lock?acquire=$releasing&flags=7" kept
puts primary state/.lock inner
puts primary state outer
q backup -C "$C" backup.tar

# has_no_locks NAME
has_no_locks() {
    local session
    gets '^\["lock","state","state/.lock"\] 200$' "$1" GET "kv/?keys"
    gets '"Flags":7,"Value":"a2VwdA==","CreateIndex"' "$1" GET kv/lock
    gets '^outer 200$' "$1" GET "kv/state?raw"
    gets '^\[\] 200$' "$1" GET session/list
    gets ' 404$' "$1" PUT "session/renew/$deleting"
    session=$(new_session "$1" '{"TTL": "1h"}')
    watch_key "$1" "leader?raw"
    puts "$1" "leader?acquire=$session" two
    woken '^two 200$'
    ((SECONDS - since >= 40)) || die "a lock was granted before the former holders had their lock delay"
    puts "$1" "lock?acquire=$session" two
}

say "a planned switch to the standby"
gets 'is a standby.* 500$' standby GET kv/state
gets 'is a standby.* 500$' standby PUT session/create
watch_key primary "leader?raw"
since=$SECONDS
q standby demote -C "$C"
woken 'is a standby.* 500$'
gets 'is a standby.* 500$' primary PUT "session/renew/$deleting"
q standby sync --dir "$V"
q standby promote --dir "$V"
has_no_locks standby

say "a restore into a new cluster, whose log is shorter"
C=$D
up
gateway restored
for round in $(seq 50); do puts restored other "$round"; done
index=$(api restored GET kv/other | grep -Po 'ModifyIndex":\K[0-9]+')
down
rm -r "$D"/n? "$D/cluster" "$D/kv-services.served"
up
gateway early --token-file early.token
stop_gateway early
q volume delete -C "$D" /services
since=$SECONDS
q restore -C "$D" backup.tar
until_ok 30 answers ' 404$' restored GET kv/other
gets '^outer 200$' restored GET "kv/state?raw&index=$((index * 100))&wait=10m"
has_no_locks restored

say "keys from a snapshot"
session=$(new_session restored '{"TTL": "1h", "Behavior": "delete"}')
puts restored "db/leader?acquire=$session" one
puts restored "db/config?flags=7" kept
q snapshot create -C "$D" saved
gets '^true 200$' restored PUT "session/destroy/$session"
gets '^true 200$' restored DELETE "kv/db/?recurse"
q undelete -C "$D" --from saved /services/db
cp -a "$D/mnt/.snapshots/saved/services/db" "$D/mnt/services/copy"
for tree in db copy; do
    test -f "$D/mnt/services/$tree/leader"
    gets '^ 404$' restored GET "kv/$tree/leader"
    gets '"Flags":7' restored GET "kv/$tree/config"
done
puts restored db/config/below new
puts restored db/config changed
cp -a "$D/mnt/.snapshots/saved/services/db/config" "$D/mnt/services/db/config/.quorumfs-value"
gets '"Flags":7,"Value":"a2VwdA=="' restored GET kv/db/config

say "a deleted volume"
rm -r "$D"/mnt/services/*
q volume delete -C "$D" /services
gets 'quorumfs undelete --replace.* 500$' restored GET kv/db/config
q undelete --replace -C "$D" --from saved /services
gets '^kept 200$' restored GET "kv/db/config?raw"
