#!/usr/bin/env bash
# Writes tests/fixtures/keys-0.8.0.tar.xz: three nodes with keys, sessions and locks, and their listing.
# usage: QFS=PROGRAM_OF_0.8.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-keys-0.8.0.sh
# The log has requests for which later releases have other rules.
# shellcheck source=tests/real/lib/key_fixture.sh
. "$TOP/tests/real/lib/key_fixture.sh"
up
q snapshot schedule -C "$C" --off
serve_keys
vault=$(new_session a '{"Name": "vault", "TTL": "24h"}')
patroni=$(new_session a '{"Name": "patroni", "TTL": "24h", "Behavior": "delete", "LockDelay": "0s"}')
puts a "vault/core/lock?acquire=$vault&flags=7" host1
for key in state state/.lock folder/ "long/$LONGEST_NAME"; do puts a "$key" "value of $key"; done
for _ in 1 2; do puts a large "$(seq 1000)"; done
puts a "removed?acquire=$vault" first
rm "$M/services/removed"
puts a "removed?acquire=$patroni" second
q volume set -C "$C" /services --files 1
gets 'quota.* 500$' a PUT kv/refused -d small
puts a "db/leader?acquire=$patroni" host1
q volume set -C "$C" /services --files 1000

keys_and_sessions >listing
stop_gateway a
down
tar -cSJf "$TOP/tests/fixtures/keys-0.8.0.tar.xz" listing \
    -C /run --exclude 'cluster/log/*' --exclude '*.pid' --exclude lock cluster
