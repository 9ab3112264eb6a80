#!/usr/bin/env bash
# limit: 400
# tier: gate
# writeback: long
# The commands accept sizes and clusters as people type them, and point to the right command or syntax.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
echo "127.0.0.1 host1" >>/etc/hosts
addr() { echo 127.0.0.1:7100; }
make_cluster --by-hand node

say "hosts and mount points"
mkdir "$M/sub" part
mount_at --pidfile "$WORK/part.pid" "$C:/sub" part
echo inner >part/key
for spec in host1 127.0.0.1 "host1,$(addr)" "$M" "$M/" part; do expect 0 '^ok$' q status --check -C "$spec"; done
for spec in host1:/sub "$M:/sub" part; do expect 0 '^inner$' q kv -C "$spec" get key; done
QUORUMFS_CLUSTER=host1 expect 0 '^inner$' q kv get sub/key
mv "$M/sub" "$M/renamed"
expect 0 '^inner$' q kv -C part get key
for spec in host9 1 ./host1; do expect 2 "a mount point or a known host" q status -C "$spec"; done
expect 2 "whole cluster" q status -C "$M:/sub"

say "sizes"
q volume create v -C host1
for pair in 1.5T=1649267441664 {10GB,10GiB,10Gi,10g,"10 GB"}=10737418240 0.1k=103 4096B=4096; do
    q volume set v --size "${pair%=*}" -C host1
    expect 0 ": ${pair#*=}\b" q volume list --json -C host1
done
for size in 1.5 1,5T 1.T 1e3 10GBs 10iB 16384P; do expect 2 "a size" q volume set v --size "$size" -C host1; done

say "a mount point names its cluster during an outage too"
umount part
sync "$M"
end 1
expect 3 "cannot connect to $(addr)" q status -C "$M"

say "hints"
expect 2 "HOST:PORT; the usual port is 7100" q mount host1 part
expect 2 "quorumfs undelete" q snapshot restore monday
expect 2 "umount\(8\)" q umount "$M"
validate() { printf '%s\n' ID=1 "$1" >node.conf && q node --config node.conf --validate; }
expect 0 "warning: .*STORES=/a,/b.*colons" validate STORES=/a,/b
expect 0 "warning: .*curly quotes" validate $'DATA=\xe2\x80\x9c/a\xe2\x80\x9d'
expect 0 '^$' validate STORES=/a:/b
