#!/usr/bin/env bash
# limit: 240
# Checks the cert command, unusable identity files, certificates from another CA, and MapReduce over TLS.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"

say "the cert command"
q cert init --ca ca
(umask 0 && issue writer read-write)
expect 0 "^600 600 $" stat --printf '%a ' writer.pem ca/ca.key
expect 0 OK openssl verify -x509_strict -CAfile ca/ca.crt writer.pem
before=$(cksum ca/ca.* ca/issued/* writer.pem)
expect 1 "already exists" q cert init --ca ca
expect 1 "already exists" issue writer admin
expect 2 "role needs node, admin" issue x root
expect 2 "needs a number" issue x admin --days 0
expect 2 "does not apply" q cert init --ca new --role admin
expect 2 "out is required" q cert issue --ca ca --name x --role admin
expect 1 "cert init" q cert issue --ca missing --name x --role admin --out x.pem
for name in "" $'two\nlines' $'\xff' "$(printf %065d 0)"; do expect 1 "the name must be" issue "$name" admin; done
[ "$before" = "$(cksum ca/ca.* ca/issued/* writer.pem)" ] || die "a refused command changed files"
q cert issue --ca ca --name "é/OU=quorumfs:admin" --role read-only --out reader.pem
expect 0 "name é/OU=quorumfs:admin, role read-only" q cert show reader.pem

say "certificates made with openssl"
openssl req -x509 -newkey rsa:2048 -nodes -keyout own.key -subj /CN=own -days 400 -out own.crt 2>/dev/null
# sign FILE SUBJECT DAYS
sign() {
    openssl req -new -newkey ed25519 -nodes -keyout key -subj "$2" -out request 2>/dev/null
    openssl x509 -req -in request -CA own.crt -CAkey own.key -days "$3" 2>/dev/null | cat own.crt - key >"$1"
}
sign node.pem /OU=storage/OU=quorumfs:node/CN=host1 365
sign admin.pem /OU=quorumfs:admin/CN=admin 5
sign expired.pem /OU=quorumfs:admin/CN=expired -1
sign roleless.pem /OU=admin/CN=web 365
sign ambiguous.pem /OU=quorumfs:read-only/OU=quorumfs:admin/CN=both 365
C=1=$(addr 1)
QUORUMFS_IDENTITY=node.pem node 1 --cluster "$C" --new
q kv -C "$C" --identity=admin.pem --timeout 60s put -- key --identity
expect 0 "^--identity$" q --identity admin.pem kv -C "$C" get key
expect 0 "your certificate \(admin\) expires" q status -C "$C" --identity admin.pem

openssl req -x509 -newkey ed25519 -nodes -keyout middle.key -subj /CN=middle -CA own.crt -CAkey own.key -out middle.crt
mkdir middle
cp middle.key middle/ca.key
cp middle.crt middle/ca.crt
q cert issue --ca middle --name below --role read-only --out below.pem
cat own.crt >>below.pem
expect 0 "^--identity$" q kv -C "$C" get key --identity below.pem

say "a new CA may have the subject of the old one, in either order, even if the old one has expired"
mkdir next
(
    cd next
    openssl req -x509 -newkey rsa:2048 -nodes -keyout own.key -subj /CN=own -days 400 -out own.crt 2>/dev/null
    sign admin.pem /OU=quorumfs:admin/CN=next 365
    faketime -f -9d openssl req -x509 -newkey ed25519 -nodes -keyout old.key -subj /CN=own -days 1 -out old.crt
)
cat next/old.crt own.crt next/admin.pem >next.pem
expect 1 "does not trust|TLS failed" q kv -C "$C" get key --identity next.pem
cat next/own.crt >>node.pem
kill -HUP "$(pid_of 1)"
logged n1 "reloaded the identity"
for identity in admin next; do expect 0 "^--identity$" q kv -C "$C" get key --identity $identity.pem; done

say "unusable identities"
unusable() { QUORUMFS_IDENTITY=$1 expect 1 "cannot use the identity $1: .*$2" q status -C "$C"; }
unusable missing.pem "No such file"
unusable ca "not a regular file"
unusable ca/ca.crt "no unencrypted private key"
unusable ca/ca.key "no certificate that matches"
unusable expired.pem "expired on"
unusable roleless.pem "OU=quorumfs:ROLE"
unusable ambiguous.pem "one OU="
expect 1 "a node needs the role node" q node --id 2 --data x --listen "$(addr 2)" --join "$C" --identity admin.pem
expect 2 "needs a TCP address" q node --id 2 --data x --listen unix:x.sock --join "$C" --identity node.pem
expect 2 "unix sockets" q up --dir local --identity node.pem
expect 2 "unix sockets" q status -C unix:x.sock --identity admin.pem
for command in down recover sim; do expect 2 "does not apply" q $command --identity admin.pem; done
connect() { timeout "$(deadline 20)" openssl s_client -connect "$(addr 1)" -ign_eof -key "$1" -cert <(sed '1,/END/d' "$1") </dev/null; }
expect 1 "alert certificate expired" connect expired.pem
expect 1 "alert unsupported certificate" connect roleless.pem

say "MapReduce"
issue former read-write
echo "revoked $(openssl x509 -in former.pem -noout -serial | cut -d= -f2) former" >>writer.pem
mkdir input
for n in 1 2 3 4; do seq 1000 >"input/$n"; done
# A map task waits until both workers have one, so every reduce task must fetch from the other worker.
"$QFS" mr coordinator --identity writer.pem --listen "$(addr 5)" --input input --output output --reducers 2 --reduce cat \
    --map "touch $WORK/started\$MR_WORKER_NO; until [ -e $WORK/started6 ] && [ -e $WORK/started7 ]; do sleep 0.1; done; cat" \
    2>"$D/log/coordinator" &
coordinator=$!
logged coordinator "waiting for workers"
worker() { timeout "$(deadline 100)" unshare --mount "$QFS" mr worker --coordinator "$(addr 5)" "$@"; }
expect 1 "certificate is required" worker
expect 1 "role of this identity" worker --identity reader.pem
expect 1 "has been revoked" worker --identity former.pem
MR_WORKER_NO=6 worker --identity writer.pem --listen "$(addr 6)" &
until_ok 30 test -e started6
expect 3 "certificate is required" q status -C "$(addr 6)"
MR_WORKER_NO=7 worker --identity writer.pem --listen "$(addr 7)" &
wait $coordinator
cut -f1 output/part-* | sort | cmp - <(sort input/*)
