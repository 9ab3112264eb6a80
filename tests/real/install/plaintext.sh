#!/usr/bin/env bash
# needs: nothing
# A node on TCP starts only with an identity or --plaintext.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
unset QUORUMFS_PLAINTEXT
check() { q node --validate --id 1 --data data "$@"; }
for address in 127.0.0.1:7100 '*:7100' '[::1]:7100'; do
    expect 2 'no identity.*--identity FILE.*--plaintext' check --listen "$address"
    check --listen "$address" --plaintext
done
expect 2 'no identity' q node --id 1 --data data --listen 127.0.0.1:7100 --cluster 1=127.0.0.1:7100
refute test -e data
QUORUMFS_PLAINTEXT=1 check --listen 127.0.0.1:7100
QUORUMFS_PLAINTEXT=0 expect 2 'no identity' check --listen 127.0.0.1:7100
check --listen unix:socket

echo ID=1 >node.conf
expect 2 'add --plaintext to OPTIONS' q node --config node.conf --validate
echo OPTIONS=--plaintext >>node.conf
q node --config node.conf --validate
