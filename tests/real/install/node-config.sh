#!/usr/bin/env bash
# limit: 120
# tier: gate
# `quorumfs node --config` runs a node from node.conf, and refuses a mistake or a clone with exit code 2.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
q cert init --ca ca
issue host1 node
issue admin admin
printf '%s\r\n' $'\xef\xbb\xbf'ID=1 "CLUSTER=1=$(addr 1)" "LISTEN=$(addr 1)" "DATA='$D/n1'" IDENTTY=host1.pem OPTIONS=--new >node.conf

expect 2 "cannot read missing.conf" q node --config missing.conf
expect 2 "node.conf: line 5 .* IDENTTY" q node --config node.conf
sed -i s/IDENTTY/IDENTITY/ node.conf
expect 0 "^$D/n1\$" q node --config node.conf --get DATA
expect 2 "needs a setting" q node --config node.conf --get data

say "options take precedence over the file, and the file over the environment"
expect 1 "node 2 is not a member" q node --id 2 --config node.conf --validate
expect 1 "has the role admin" q node --config node.conf --identity admin.pem --validate
QUORUMFS_IDENTITY=admin.pem q node --config node.conf --validate

say "only the machine that was set up starts the node"
rm -f /etc/machine-id
echo original >machine-id
echo clone >/etc/machine-id
expect 2 "another machine id" q node --config node.conf
cp machine-id /etc/machine-id
"$QFS" node --config node.conf 2>"$D/log/n1" &
q kv -C "$(addr 1)" --identity admin.pem put key value
expect 1 "certificate is required" q kv -C "$(addr 1)" get key
test -s "$D/n1/meta"
