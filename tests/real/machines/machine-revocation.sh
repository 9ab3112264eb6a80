#!/usr/bin/env bash
# limit: 300
# Revoking a machine ends its identities and its tokens, and leaves those of other machines alone.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node node node

say "tokens are listed and revoked"
expect 0 '"tokens": \[\]' q token list -C m2 --json
by_text=$(q token create -C m2 --role read-only)
expect 0 "^revoked the token" q token revoke -C m1 "$by_text"
by_id=$(q token create -C m2 --role read-only)
id=$(q token list -C m3 | awk '/read-only .* host2$/ { print $1 }')
expect 0 "^revoked the token $id$" q token revoke -C m1 "$id"
expect 1 "no valid, unused token" q token revoke -C m1 "$id"
expect 2 "needs an id" q token revoke -C m1 nonsense
for token in "$by_text" "$by_id"; do expect 1 "token has been revoked" as_host laptop join "$token" --dir laptop; done
used=$(q token create -C m1 --role admin)
as_host laptop join "$used" --dir laptop
expect 1 "already used the token" q token revoke -C m1 "$used"
expect 1 "needs the role admin" q token list -C m1 --identity laptop/tls/mount.pem
expect 1 "needs the role admin" q cert revoke -C m1 --identity laptop/tls/mount.pem --machine 01234567

say "a revocation covers renewed and reissued identities and tokens, also on a node that was away"
cp laptop/tls/admin.pem renewed.pem
q cert renew -C m1 renewed.pem
q cert issue --ca m2/tls --name laptop --role admin --out unused.pem
rm laptop/tls/mount.pem
q cert issue --ca m2/tls --name renamed --role read-write --out laptop/tls/mount.pem
q cert issue --ca m2/tls --name desktop --role admin --out desktop.pem
own=$(q token create -C laptop --role admin)
other=$(q token create -C m1 --role read-only)
expect 1 "cannot revoke itself" q cert revoke -C laptop --name laptop
halt m3
expect 0 "^revoked .* laptop$" q cert revoke -C m1 --name laptop
for file in laptop/tls/{admin,mount}.pem renewed.pem unused.pem; do rejected m1 "$file"; done
accepted m1 desktop.pem
expect 1 "has left or was revoked" as_host again join "$own" --dir again
halt m1
halt m2
q up --dir m3 --no-mount
accepted_by_m3() { q status -C "$(addr 3)" --identity renewed.pem --json | grep -q '"answered": true'; }
accepted_by_m3 || die "node 3 already knows of the revocation"
"$QFS" token create -C "$(addr 3)" --identity renewed.pem >stolen 2>refusal &
thief=$!
logged ../../m3/log/n3.log "laptop .* requested: token create"
q up --dir m1 --no-mount
q up --dir m2 --no-mount
exits_with 1 $thief
grep -q revoked refusal
refute test -s stolen

say "the CA can admit the name again, and it can be revoked again"
q cert issue --ca m2/tls --name laptop --role read-only --out readmitted.pem
accepted m1 readmitted.pem
q cert revoke -C m1 --name laptop
rejected m1 readmitted.pem

say "a machine that only mounts revokes itself when it leaves"
as_host reader join "$other" --dir reader
cp reader/tls/mount.pem reader.pem

say "but not if it is a clone whose original is connected from another address"
halt reader
cp -a reader clone
mv reader original
q up --dir original
ls original/mnt
ip route replace local 127.0.0.1 dev lo src 127.0.0.2 table local
expect 0 "treated as a clone" q leave --dir clone
ip route replace local 127.0.0.1 dev lo src 127.0.0.1 table local
accepted m1 reader.pem
halt original
mv original reader
expect 0 "revoked this machine" q leave --dir reader
rejected m1 reader.pem

say "a node that leaves is revoked"
join_node host4 m4 4 "$(q token create -C m1)"
cp -r m4/tls copy
expect 0 "Replacing the CA" q leave --dir m4
for file in node admin mount; do rejected m1 copy/$file.pem; done

say "a node whose admin certificate alone is revoked cannot leave, and one that is revoked can"
join_node host5 m5 5 "$(q token create -C m1)"
q cert revoke -C m1 m5/tls/admin.pem
for n in 1 2 3 5; do rejected "$(addr $n)" m5/tls/admin.pem; done
expect 3 "has revoked this identity" q leave --dir m5
expect 0 "node 5 is still a member" q cert revoke -C m1 --name host5
expect 0 "already revoked this machine" q leave --dir m5
q member remove -C m1 host5

say "member remove revokes only with --revoke, and can be repeated with it"
expect 1 "run \`quorumfs leave\` there" q member remove -C m3 host3 --revoke
seats_are m1 "1:voter 2:voter 3:voter"
q member remove -C m1 host3
accepted m1 m3/tls/admin.pem
expect 0 "^revoked .* host3$" q member remove -C m1 host3 --revoke
rejected m1 m3/tls/admin.pem
expect 0 '"result": "revoked"' q member remove -C m1 3 --revoke --json
for n in 1 2; do for file in node admin mount; do accepted m1 m$n/tls/$file.pem; done; done
