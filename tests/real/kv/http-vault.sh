#!/usr/bin/env bash
# limit: 700
# Two Vault servers share their storage and elect an active one. One that is cut off steps down before the other takes over.
# shellcheck source=tests/real/lib/peers.sh
. "$TOP/tests/real/lib/peers.sh"
require vault curl jq

# vault_on HOST ARGUMENT...
vault_on() { on "$1" env "VAULT_ADDR=http://host$1:8200" vault "${@:2}"; }
health() { on "$1" curl -sS --max-time "$(deadline 20)" "host$1:8200/v1/sys/health"; }
is_active() { [ "$(health "$1" | jq '.sealed or .standby')" = false ]; }
is_standby() { [ "$(health "$1" | jq '.standby and (.sealed | not)')" = true ]; }
has_secret() { [ "$(vault_on "$1" read -field=password secret/shop)" = "$2" ]; }

start_vault() {
    configuration Vault "$1" >"vault$1.hcl"
    cat >>"vault$1.hcl" <<S
listener "tcp" {
  address     = "10.77.0.$1:8200"
  tls_disable = true
}
api_addr      = "http://host$1:8200"
disable_mlock = true
S
    launch "vault$1" "$1" vault server -config "vault$1.hcl"
    until_ok 90 health "$1"
}
unseal() { vault_on "$1" operator unseal "$(jq -r '.unseal_keys_hex[0]' init.json)" >/dev/null; }

# Many writes at once make Vault open many connections.
write_secrets() {
    on "$1" curl --no-progress-meter --fail --parallel --parallel-immediate --parallel-max 100 -H "X-Vault-Token: $VAULT_TOKEN" \
        -d '{"a": "b"}' "host$1:8200/v1/secret/many/[1-300]"
}

check() {
    start_vault 1
    start_vault 2
    vault_on 1 operator init -key-shares 1 -key-threshold 1 -format json >init.json
    VAULT_TOKEN=$(jq -r .root_token init.json)
    export VAULT_TOKEN
    unseal 1
    until_ok 60 is_active 1
    unseal 2
    until_ok 60 is_standby 2
    vault_on 1 secrets enable -path secret kv
    vault_on 1 write secret/shop password=first
    write_secrets 1
    test -s "$M/services/vault/core/keyring"

    say "the active server stops"
    finish vault1
    until_ok 60 is_active 2
    has_secret 2 first
    [ "$(vault_on 2 list -format json secret/many | jq length)" = 300 ] || die "secrets are missing"
    finish vault2
}
on_both_setups check

say "both servers start again, and the leader of the cluster is killed"
for host in 1 2; do
    start_vault $host
    unseal $host
    until_ok 60 is_active 1
done
session=$(holder 2 vault/core/lock)
kill_leader
vault_on 1 write secret/shop password=second
[ "$(holder 2 vault/core/lock)" = "$session" ] || die "Vault has lost its lock"
as_host "host$killed" up --dir "$WORK/m$killed"
healthy

say "the active server is cut off"
is_active 1
refute grep "leadership lost" "$D/log/vault1"
partition add 1
until_ok 30 is_cut_off 1
logged vault1 "leadership lost, stopping active operation"     # Its health check fails without the storage.
[ "$(holder 2 vault/core/lock || echo "$session")" = "$session" ] || die "the lock has passed on before its holder stepped down"
until_ok 120 is_active 2
has_secret 2 second
vault_on 2 write secret/shop password=third
expect 2 "Error reading" vault_on 1 read secret/shop
partition del 1
until_ok 120 has_secret 1 third
is_standby 1

say "a long name"
name=$(printf %0200d 7)
vault_on 2 secrets enable -path versioned kv-v2
until_ok 30 vault_on 2 kv put "versioned/$name" password=long
expect 0 "^$name$" vault_on 2 kv list versioned

say "a rollback to before a new encryption key"
q snapshot create -C "$C" before
vault_on 2 operator rotate
vault_on 2 write secret/shop password=undone
expect 1 "vault/core/lock is locked" q undelete -C "$C" --replace --from before /services/vault
q undelete -C "$C" --replace --from before --force /services/vault
# Vault seals itself if its keyring has gone back.
serves() { unseal 1 && unseal 2 && has_secret 1 "$1" && has_secret 2 "$1"; }
until_ok 120 serves third
vault_on 1 write secret/shop password=fourth

say "the active server is killed while the volume and the puts' share of its reserve are full"
q volume set -C "$C" /services --size 1K
expect 0 quota api 1 'kv/busy/[1-300]' -X PUT -d value
if is_active 1; then active=1; else active=2; fi
finish vault$active KILL
until_ok 120 is_active $((3 - active))
has_secret $((3 - active)) fourth
