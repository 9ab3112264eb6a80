#!/usr/bin/env bash
# limit: 200
# A cluster that was set up by hand with an openssl CA learns its machines from the identities that connect.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
mkdir ca
openssl req -x509 -newkey ed25519 -nodes -keyout ca/ca.key -subj /CN=own -days 999 -out ca/ca.crt 2>/dev/null
# sign FILE NAME ROLE
sign() {
    openssl req -new -newkey ed25519 -nodes -keyout key -subj "/OU=quorumfs:$3/CN=$2" -out request 2>/dev/null
    openssl x509 -req -in request -CA ca/ca.crt -CAkey ca/ca.key -days 365 2>/dev/null | cat key - ca/ca.crt >"$1.pem"
}
sign admin admin admin
sign shared pair node
sign host3 host3 node
export QUORUMFS_IDENTITY=$WORK/admin.pem
for n in 1 2; do node $n --cluster "$C" --new --identity shared.pem --ca ca; done
node 3 --cluster "$C" --new --identity host3.pem --ca ca
until_ok 30 sh -c "'$QFS' cert list -C $C --machines | grep -E ' 3 +member .* host3$'"

say "the first certificate, a renewal and the name each select all certificates of an identity"
for way in first serial name; do
    sign $way $way read-write
    cp $way.pem renewed.pem
    q cert renew -C "$C" renewed.pem
    cp renewed.pem twice.pem
    q cert renew -C "$C" twice.pem
    accepted "$C" twice.pem
    case $way in
    first) q cert revoke -C "$C" first.pem ;;
    serial) q cert revoke -C "$C" --serial "$(openssl x509 -in renewed.pem -noout -serial | cut -d= -f2)" ;;
    name) q cert revoke -C "$C" --name name ;;
    esac
    for file in $way renewed twice; do rejected "$C" "$file.pem"; done
done

say "a member is revoked only if no other member shares its identity"
until_ok 30 sh -c "[ \$('$QFS' status -C $C --json | grep -c '\"host.[12]\": \"pair\"') = 6 ]"
expect 1 "node 1 also uses an identity of 'pair'" q member remove -C "$C" 2 --revoke
seats_are "$C" "1:voter 2:voter 3:voter"
expect 0 "^revoked .* host3$" q member remove -C "$C" host3 --revoke
rejected "$(addr 1)" host3.pem
accepted "$(addr 1),$(addr 2)" shared.pem
