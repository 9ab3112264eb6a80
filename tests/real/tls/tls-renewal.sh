#!/usr/bin/env bash
# limit: 300
# Certificates renew themselves after two thirds of their life, unless they are revoked or no node holds the CA.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
# aged FILE ROLE HOURS replaces FILE with an identity that is valid for a day and was issued HOURS ago.
aged() {
    faketime -f "-$3h" "$QFS" cert issue --ca a/tls --name aged --role "$2" --days 1 --out aged.pem >/dev/null
    mv aged.pem "$1"
}
expiry() { date +%s -d "$(q cert show "$1" | sed 's/.*expires //')"; }
is_fresh() { [ "$(expiry "$1")" -gt $(($(date +%s) + 23 * 3600)) ]; }
reported() { q status -C a --json | grep -E "\"$1\": $(expiry "$2")\b"; }
teardown() { for dir in client a; do q down --force --dir $dir || true; done; }

q init --dir a --address "$(addr 1)" >/dev/null
q join "$(q token create -C a --role admin)" --dir client

say "a node renews its own identity and the others beside it, but only those that are due"
aged a/tls/node.pem node 17
aged old-admin.pem admin 17
install -o nobody -m 600 old-admin.pem admin.pem
mv admin.pem a/tls/admin.pem    # A renewal can begin at once.
aged a/tls/young.pem read-only 15
cp a/tls/young.pem young.pem
kill -HUP "$(cat a/n1/lock)"
until_ok 60 is_fresh a/tls/node.pem
until_ok 60 is_fresh a/tls/admin.pem
until_ok 30 reported tls_expires a/tls/node.pem
expect 0 "^nobody 600$" stat -c '%U %a' a/tls/admin.pem
[ "$(sed -n 2,3p old-admin.pem)" != "$(sed -n 2,3p a/tls/admin.pem)" ] || die "the key was not replaced"
cmp young.pem a/tls/young.pem

say "a mount renews the identities of its machine, also after an outage, and status shows it"
aged client/tls/mount.pem read-write 17
aged client/tls/admin.pem admin 17
echo "revoked ABCD" >>client/tls/mount.pem
cp client/tls/mount.pem first.pem
q down --dir a
kill -HUP "$(cat client/mnt.pid)"
logged ../../client/log/mnt.log "cannot renew the certificate"
q up --dir a --no-mount
until_ok 90 is_fresh client/tls/mount.pem
until_ok 90 is_fresh client/tls/admin.pem
until_ok 30 reported "mount_expires.[0-9]+" client/tls/mount.pem
expect 0 "warning: the certificate of the mount .*client/mnt expires" q status -C a
echo renewed >client/mnt/file
expect 0 "^revoked ABCD$" cat client/tls/mount.pem

say "revoking one certificate revokes its renewals, and none of them can renew"
cp client/tls/mount.pem second.pem
cp second.pem third.pem
expect 0 "^renewed " q cert renew -C a third.pem
q cert revoke -C a second.pem
for file in first second third; do
    cp $file.pem copy.pem
    expect 1 "has been revoked" q cert renew -C a copy.pem
    cmp $file.pem copy.pem
done
expect 1 "cannot revoke itself" q cert revoke -C a old-admin.pem

say "a node without the CA renews nothing, and --validate finds an unusable identity"
plain=(node --id 1 --data plain --listen "$(addr 2)" --cluster "1=$(addr 2)" --new)
expect 1 "no unencrypted private key" q "${plain[@]}" --identity a/tls/ca.crt --validate
expect 1 "needs the role node" q "${plain[@]}" --identity young.pem --validate
q "${plain[@]}" --identity a/tls/node.pem --validate
refute test -e plain
touch journal
stream=$(stat -c %d:%i journal)
JOURNAL_STREAM=$stream "$QFS" "${plain[@]}" --identity a/tls/node.pem 2>>journal &
until_ok 30 q status -C "$(addr 2)" --identity young.pem
expect 4 "no node holds the CA" q cert renew -C "$(addr 2)" young.pem
expect 1 "needs a cluster made by" q token create -C "$(addr 2)" --identity old-admin.pem

say "in the journal, each line has its priority"
expect 0 "^<6>node 1: quorumfs .* started" cat journal
expect 0 "^<4>TLS is on" cat journal
