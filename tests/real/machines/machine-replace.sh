#!/usr/bin/env bash
# limit: 300
# `token create --replace` and `join` replace a dead or a running machine, and commands accept host names.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node node node
echo kept >m1/mnt/file

say "commands accept host names"
expect 0 "^node 2: leads" q transfer -C m1 host2
expect 0 "^node 3: " q scrub -C m1 --node HOST3
expect 1 "no member is called 'host9'" q member remove -C m1 host9
expect 1 "'127.0.0.1' is ambiguous" q member remove -C m1 127.0.0.1
expect 1 "node 9 is not a member" q token create -C m1 --replace 9
expect 2 "needs the role node" q token create -C m1 --replace host3 --role admin

say "a dead machine is replaced under its own name and address"
halt m3
first=$(q token create -C m1 --replace host3)
second=$(q token create -C m1 --replace 3)
expect 0 "replaces node 3" q token list -C m2
expect 1 "is the address of node 3.*--replace 3" join_node host3 m4 3 "$(q token create -C m1)"
seats_are m1 "1:voter 2:voter 3:voter"
expect 0 "node 3: replaced" join_node host3 m4 3 "$first"
grep -q "Replacing the CA" <<<"$said"
refute grep -q "already a member" <<<"$said"
seats_are m4 "1:voter 2:voter 4:voter"
expect 0 "^kept$" cat m4/mnt/file
for file in node admin mount; do
    rejected m1 m3/tls/$file.pem
    accepted m1 m4/tls/$file.pem
done
expect 0 "mounted at" join_node host3 m4 3 "$first"
expect 1 "node 4 has already replaced node 3" join_node host5 m5 5 "$second"

say "the name of the dead machine does not revoke its replacement"
expect 1 "ambiguous, so nothing was revoked" q cert revoke -C m1 --name host3
grep -Eq " 3 +revoked .* host3$" <<<"$said"
grep -Eq " 4 +member .* host3$" <<<"$said"
expect 1 "ambiguous; give the node id" q member remove -C m1 host3 --revoke
accepted m1 m4/tls/admin.pem

say "the dead machine returns, learns that it was revoked, and leaves without affecting its replacement"
expect 3 "^the cluster refuses this identity" q status -C m3
expect 3 "run .quorumfs leave. here" q member list -C m3
refute grep -q recover <<<"$said"
expect 1 "has revoked the identity of .*nothing was started" q up --dir m3
refute grep -q " $WORK/m3/mnt " /proc/mounts
expect 1 "has revoked this identity" q address "$(addr 7)" --dir m3
refute grep -q "$(addr 7)" m3/machine m3/cluster
expect 0 "already revoked this machine" q leave --dir m3
refute grep -q "member remove" <<<"$said"
seats_are m4 "1:voter 2:voter 4:voter"

say "the running leader is replaced with its own token, although the command is interrupted and gets another token"
q transfer -C m1 host2
token=$(q token create -C m2 --replace host2)
unshare --uts sh -c 'hostname host5 && exec "$@"' - "$QFS" join "$token" --dir m5 --address "$(addr 5)" &>/dev/null &
until grep -qsE "^stage (enrolled|member)" m5/machine; do kill -0 $! || die "join ended before it was interrupted"; done
kill -9 $!
wait $! || true
refute grep -q "^stage done" m5/machine
expect 0 "node 2: replaced" join_node host5 m5 5 "$(q token create -C m1)"
seats_are m5 "1:voter 4:voter 5:voter"
rejected m5 m2/tls/admin.pem
expect 0 "^kept$" cat m5/mnt/file
expect 0 "already revoked this machine" q leave --dir m2
refute grep -q " $WORK/m2/mnt " /proc/mounts

say "a learner is replaced by a learner"
q member remove -C m1 host5
q member add -C m1 "5=$(addr 5)" --learner
halt m5
join_node host6 m6 5 "$(q token create -C m1 --replace host5)"
seats_are m6 "1:voter 4:voter 6:learner"
