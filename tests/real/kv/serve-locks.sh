#!/usr/bin/env bash
# limit: 300
# `locks` and a rollback see the locks on keys, and `recover` ends them. Both `status` and the gateway warn of readable keys.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/gateway.sh"
. "$TOP/tests/real/lib/remedy.sh"
make_cluster node
gateway a --node-name host1
vault=$(new_session a '{"Name": "Vault", "TTL": "1h", "LockDelay": "10s"}')
other=$(new_session a '{"TTL": "1h"}')
puts a "vault/core/lock?acquire=$vault" host1
puts a "vault/member?acquire=$(new_session a '{"TTL": "1h", "Behavior": "delete", "LockDelay": "0s"}')" host1
api a PUT "kv/vault2/[1-300]?acquire=$other" >/dev/null
puts a vault/core/keyring old
q snapshot create -C "$C" before
puts a vault/core/keyring new

say "the list of locks"
expect 0 '^held +key +write .* host1  services/vault/core/lock$' q locks -C "$C"
q locks -C "$C" --json >locks.json
expect 0 '^302 302$' jq -r '[.locks[].path] | "\(length) \(unique | length)"' locks.json
expect 0 "^$vault$" jq -r '.locks[] | select(.name == "Vault") | .session' locks.json

say "a rollback"
roll_back() { q undelete -C "$C" --replace --from before "$@"; }
for path in /services/vault /; do expect 1 "is locked by the session .* on host1" roll_back $path; done
expect 0 "warning: /services/vault/core/lock is locked" roll_back --dry-run --force /services/vault
expect 0 "lock is locked.*restart that program" roll_back --dry-run /services/vault/core/keyring
gets '^new 200$' a GET "kv/vault/core/keyring?raw"
watch_key a "vault/core/lock?consistent"
roll_back --force /services/vault 2>said &
rollback=$!
woken '"Value":"aG9zdDE=","CreateIndex"'
sleep 1
puts a vault/core/keyring "saved by the holder as it stops"
exits_with 0 $rollback
expect 0 "ended the session $vault" cat said
gets '^old 200$' a GET "kv/vault/core/keyring?raw"
gets ' 404$' a PUT "session/renew/$vault"
gets ' 404$' a GET kv/vault/member
gets "$other" a GET kv/vault2/1

say "a successor waits for the rollback of all paths"
puts a first/state old
puts a second/state old
q snapshot create -C "$C" both
puts a first/state new
puts a "first/lock?acquire=$(new_session a '{"TTL": "1h", "LockDelay": "0s"}')" host1
puts a "second/lock?acquire=$(new_session a '{"TTL": "1h", "LockDelay": "4s"}')" host1
q undelete -C "$C" --replace --force --from both /services/{first,second} &
rollback=$!
until_ok 30 answers '^true 200$' a PUT "kv/first/lock?acquire=$other"
gets '^old 200$' a GET "kv/first/state?raw"
exits_with 0 $rollback
gets "$other" a GET kv/first/lock

say "an interrupted rollback is repeated during the lock delay"
puts a "second/lock?acquire=$(new_session a '{"TTL": "1h", "LockDelay": "12s"}')" host1
"$QFS" undelete -C "$C" --replace --force --from both /services/second 2>interrupted &
until_ok 30 grep -q 'waiting 12 s' interrupted
kill $!
exits_with 1 $!
q undelete -C "$C" --replace --from both /services/second 2>repeated &
rollback=$!
until_ok 10 grep -q 'waiting .* s for the programs' repeated
puts a second/state "saved by the holder as it stops"
exits_with 0 $rollback
gets '^old 200$' a GET "kv/second/state?raw"

say "readable keys"
q volume create -C "$C" /files
has_warned() { [ "$(grep -c 'every user of a mount can read the keys in /services' "$WORK/a.log")" = "$1" ]; }
has_warned 0
chmod 755 "$M/services"
until_ok 30 has_warned 1
advises keys-readable 'chmod o='
chmod o= "$M/services"
resolved keys-readable
chmod 711 "$M/services"
advises keys-readable 'chmod o='

say "recover"
q down --dir "$C"
q recover --from-survivor "$C/n1" --yes
q up --dir "$C"
until_ok 60 answers ' 404$' a PUT "session/renew/$other"
gets '"Value":null,"CreateIndex"' a GET kv/vault2/1
until_ok 60 answers '^true 200$' a PUT "kv/vault2/1?acquire=$(new_session a '{"TTL": "1h"}')"
