#!/usr/bin/env bash
# limit: 240
# tier: gate
# Turns TLS on for a cluster that holds data, then checks roles, revocation and reloading.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
as() { q "${@:2}" -C "$C" --identity "$1.pem"; }
start() { node "$1" --identity "n$1.pem" --checkpoint 1K --eager; }

say "without identities the cluster works and warns"
for n in 1 2 3; do node $n --cluster "$C" --new; done
q kv -C "$C" put key before --timeout 60s
logged n1 "TLS is off"
expect 0 "warning: TLS is off" q status -C "$C"
q cert init --ca ca
for n in 1 2 3; do issue "n$n" node --days $((n * 20)); done
issue admin admin
issue writer read-write
issue reader read-only
expect 1 "runs without a TLS identity" as admin kv get key
agree

say "with identities it serves nobody who has none"
export QUORUMFS_IDENTITY=$WORK/admin.pem
for n in 1 2 3; do
    end $n
    start $n
done
expect 0 "^before$" as reader kv get key --timeout 60s
QUORUMFS_IDENTITY='' expect 1 "certificate is required" q kv -C "$C" get key
QUORUMFS_IDENTITY='' expect 3 "certificate is required" q member remove 3 -C "$C"
mkdir "$M" ro
QUORUMFS_IDENTITY='' expect 1 "add -o identity=FILE" q mount -o bg "$C" "$M"
q cert init --ca other
q cert issue --ca other --name admin --role admin --out foreign.pem
expect 1 "different CA" as foreign kv get key
cat ca/ca.crt >>foreign.pem
expect 1 "CA that the peer does not trust" as foreign kv get key
expect 1 "alert protocol version" openssl s_client -connect "$(addr 1)" -tls1_2 -cert admin.pem </dev/null
expect 1 "alert certificate required" within 20 openssl s_client -connect "$(addr 1)" -ign_eof </dev/null

say "roles"
expect 1 "role read-only" as reader kv put key changed
expect 0 "^backed up" as reader backup backup.tar
expect 1 "identity is read-only" as reader restore --to copy backup.tar
for name in reader writer n1; do
    expect 1 "needs the role admin" as $name member remove 3
    expect 1 "needs the role admin" as $name transfer
    expect 1 "needs the role admin" as $name scrub
    expect 1 "needs the role admin" as $name cert revoke admin.pem
done
until_ok 30 as admin transfer 2
expect 0 "audit: writer \(read-write\) at .* was denied: member remove 3" cat "$D"/log/n?
expect 0 "audit: admin \(admin\) at .* requested: transfer 2" cat "$D"/log/n?
q mount --pidfile m.pid --log "$D/log/mount" -o identity=writer.pem "$C" "$M"
q mount --pidfile ro.pid --log "$D/log/ro" -o identity=reader.pem "$C" ro
expect 0 "^before$" within 60 flock -s ro/key cat ro/key
expect 65 "Read-only file system" within 60 flock -x ro/key true
head -c 9000001 /dev/urandom | tee "$M/key" >random
within 60 cmp random ro/key
expect 1 "Read-only file system" touch ro/new
umount ro

say "revocation closes open connections, reaches a stopped node and survives restarts"
end 3
expect 1 "cannot revoke itself" as admin cert revoke admin.pem
expect 0 "^revoked [0-9A-F]+ writer" as admin cert revoke --ca ca --name writer
expect 0 "^already revoked" as admin cert revoke writer.pem
expect 0 "^revoked [0-9A-F]+ writer" as reader cert list
mkdir "$M/after" &
blocked=$!
logged mount "this identity has been revoked"
expect 1 "this identity has been revoked" as writer kv get key
start 3
end 1
start 1
agree
for n in 1 2 3; do expect 3 "has been revoked" q status -C "$(addr $n)" --identity writer.pem; done
kill -0 $blocked || die "the revoked mount completed a change"

say "SIGHUP loads a new identity, and keeps the old one if the file is unusable"
rm writer.pem
issue writer read-write
kill -HUP "$(cat m.pid)"
wait $blocked
umount "$M"
expect 0 "certificate of node 1 [^ ]* *expires" q status -C "$C"
mv n1.pem n1-old.pem
echo garbage >n1.pem
kill -HUP "$(pid_of 1)"
logged n1 "cannot reload .* the previous one stays in use"
[ "$(field 1 tls_name)" = n1 ] || die "node 1 lost its identity"

say "a leader whose certificate is revoked is replaced, and returns with a new one"
until_ok 30 as admin transfer 1
as admin cert revoke n1-old.pem --timeout 60s
logged n1 "this identity has been revoked"
as writer kv put key after --timeout 60s
[ "$(leader)" != 1 ] || die "the revoked node still leads"
rm n1.pem
issue n1 node
kill -HUP "$(pid_of 1)"
agree
expect 0 leader q status -C "$C"
refute grep warning <<<"$said"
