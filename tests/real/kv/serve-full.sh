#!/usr/bin/env bash
# On a full volume and a full cluster, large puts fail with the remedy, while small puts, renewing, releasing, destroying, deleting
# and the election of a new leader work.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/gateway.sh"
make_cluster --by-hand node,size=48M node,size=48M node,size=48M
gateway a --token-file token
head -c 65536 /dev/urandom >value

# survives REMEDY EXHAUST RELEASE
survives() {
    local holder doomed
    holder=$(new_session a '{"TTL": "1h"}')
    doomed=$(new_session a '{"TTL": "1h", "Behavior": "delete", "LockDelay": "0s"}')
    puts a "same?acquire=$holder" value
    puts a "empty?acquire=$holder" value
    puts a "doomed?acquire=$doomed" value
    puts a old/key value
    puts a kept value
    $2
    gets "$1.* 500$" a PUT kv/kept --data-binary @value
    gets "$1.* 500$" a PUT txn -d "[{\"KV\": {\"Verb\": \"set\", \"Key\": \"new\", \"Value\": \"$(base64 -w0 value)\"}}]"
    # A gateway must also be able to start now.
    stop_gateway a
    gateway a --token-file token
    gets '^value 200$' a GET "kv/kept?raw"
    gets "$holder.* 200$" a PUT "session/renew/$holder"
    puts a "same?release=$holder" value
    puts a "empty?release=$holder" ""
    watch_key a "doomed?raw"
    gets '^true 200$' a PUT "session/destroy/$doomed"
    woken '^ 404$'
    puts a "db/leader?acquire=$(new_session a '{"TTL": "1h", "Behavior": "delete"}')" successor
    gets '^true 200$' a DELETE kv/db/leader
    puts a db/address "$(printf %04096d $RANDOM)"
    gets '^true 200$' a DELETE "kv/old/?recurse"
    $3
    until_ok 10 answers '^true 200$' a PUT kv/kept --data-binary @value
    cmp value "$M/services/kept"
}

say "a volume at its quota"
fill_volume() {
    puts a filler @value
    q volume set -C "$C" /services --size 16K
}
raise_limit() { q volume set -C "$C" /services --size 1G; }
survives "quorumfs volume set" fill_volume raise_limit

say "a user and a group at their quotas"
chown -R 2002:2002 "$M/services"
install -o 2002 -g 2002 value "$M/theirs"
limit_user() { q quota set -C "$C" 2002 --size 16K; }
free_user() { q quota unset -C "$C" 2002; }
survives "quota" limit_user free_user
limit_group() { q quota set -C "$C" --group 2002 --size 16K; }
free_group() { q quota unset -C "$C" --group 2002; }
survives "quota" limit_group free_group

say "snapshots that retain too much"
is_retained() { answers 'quota.* 500$' a PUT kv/probe --data-binary @value; }
retain() {
    q snapshot create -C "$C" old
    puts a filler small
    q volume set -C "$C" /services --retained 16K
    fallocate -l $(($(df --output=avail "$M" | tail -1) * 9 / 10))K "$M/reserved"
    until_ok 30 is_retained
}
follow_status() {
    until_ok 30 sh -c "'$QFS' status -C '$C' | grep -q 'retained-exceeded.*snapshot'"
    q snapshot delete -C "$C" old
}
survives "snapshots retain too much" retain follow_status
rm "$M/reserved"

say "full disks"
is_full() {
    local size
    for size in 1M 4K; do
        dd if=/dev/zero of="$M/filler" bs=$size oflag=append conv=notrunc status=none 2>&1 | grep -q "No space" || return
    done
    answers ' 500$' a PUT kv/probe --data-binary @value
}
# Compaction can return a little space after the first refusal.
stays_full() {
    local before
    before=$(stat -c %s "$M/filler")
    is_full && sleep 3 && is_full && [ "$(stat -c %s "$M/filler")" = "$before" ]
}
fill_cluster() { until_ok 120 stays_full; }
delete_files() { rm "$M/filler"; }
survives "full: delete keys, files or snapshots" fill_cluster delete_files
