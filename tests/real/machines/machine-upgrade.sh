#!/usr/bin/env bash
# limit: 400
# release: 0.3.0
# The machines, identities and tokens of a cluster that 0.3.0 has set up keep working, during and after the upgrade.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
NEW=$QFS
OLD=$("$TOP/tests/real/old/build.sh" 0.3.0)
upgrade() { halt "$1" && q up --dir "$1" --no-mount; }

QFS=$OLD
make_cluster node node node
as_host laptop join "$(q token create -C m1 --role admin)" --dir laptop
as_host reader join "$(q token create -C m1 --role read-only)" --dir reader
q cert issue --ca m2/tls --name laptop --role admin --out reissued.pem
q cert renew -C m1 laptop/tls/admin.pem
for n in 1 2 3; do tokens[n]=$(q token create -C laptop --role read-only); done
QFS=$NEW

say "a mixed cluster, under a leader of each release"
upgrade m1
for n in 2 1; do
    until_ok 30 q transfer -C m1 $n
    expect 0 "^qfs1" q token create -C m1
    expect 1 "upgrade and start every member" q token list -C m1
    expect 1 "upgrade and start every member" q member remove -C m1 3 --revoke
    expect 1 "earlier release, which cannot change an address" q address "$(addr 9)" --dir m1
    expect 0 "^$(addr 1)\$" q address --dir m1
    expect 1 "formats of 0.3.0, in which every member keeps everything" q copies -C m1 2
done
expect 0 "^revoked .* reader$" q cert revoke -C m1 --name reader
as_host guest join "$(q token create -C m1 --role admin)" --dir guest
cp guest/tls/mount.pem guest.pem

say "after the upgrade"
upgrade m2
upgrade m3
until_ok 60 q token list -C m1
expect 0 " 3 +member +- +host3$" q cert list -C m1 --machines
grep -Eq " revoked +- +reader$" <<<"$said"
as_host first join "${tokens[1]}" --dir first
QFS=$OLD as_host second join "$(q token create -C m1 --role read-only)" --dir second
q token revoke -C m1 "${tokens[2]}"
expect 1 "token has been revoked" as_host third join "${tokens[2]}" --dir third
q cert revoke -C m1 --name laptop
for file in laptop/tls/{admin,mount}.pem reissued.pem; do rejected m1 "$file"; done
expect 1 "no record of who created the token" as_host third join "${tokens[3]}" --dir third
accepted m1 first/tls/mount.pem
accepted m1 guest.pem
halt m3
join_node host4 m4 4 "$(q token create -C m1 --replace host3)"
seats_are m4 "1:voter 2:voter 4:voter"
rejected m1 m3/tls/admin.pem

say "in a cluster that still runs 0.3.0, leave revokes and an ambiguous name is refused"
QFS=$OLD as_host old init --dir old --address "$(addr 7)" >/dev/null
for dir in twin1 twin2; do as_host twin join "$(q token create -C old --role admin)" --dir $dir; done
expect 1 "ambiguous, so nothing was revoked" q cert revoke -C old --name twin
cp -r twin1/tls copy
expect 0 "revoked this machine" q leave --dir twin1
for file in admin mount; do
    rejected old copy/$file.pem
    accepted old twin2/tls/$file.pem
done
