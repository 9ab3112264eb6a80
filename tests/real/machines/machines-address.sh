#!/usr/bin/env bash
# limit: 400
# Corrects the addresses, the data directory and the HTTP address of machines made by `init` and `join`.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
http() { python3 -c 'import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).status)' "http://$1/health"; }

say "a refused init leaves nothing behind"
mkdir -p used/files
expect 1 "used is not an empty directory" q init --dir new/m --address 10.1.0.1 --data used --mount new/mnt
expect 1 "must not contain each other" q init --dir new/m --address 10.1.0.1 --data new/m/mnt/data
expect 2 "must not contain a quote" q init --dir new/m --address 10.1.0.1 --data "it's"
expect 2 "--http needs HOST:PORT" q init --dir new/m --address 10.1.0.1 --http 7180
expect 1 "cannot serve HTTP on 10.9.9.9:80" q init --dir new/m --address 10.1.0.1 --http 10.9.9.9:80
refute test -e new

say "init names its choice among several addresses, and takes a correction"
ip link add nat up type veth peer name lan
ip link set lan up
ip address add 10.0.2.15/24 dev nat
ip address add 10.0.3.15/24 dev lan
ip route add default via 10.0.2.2
expect 0 "chose 10.0.2.15, but this machine also has 10.0.3.15 \(lan\)" q init --dir m1 --data "disk 1/data"
echo first >m1/mnt/file
expect 0 "is now at 10.1.0.1:7100" q init --dir m1 --address 10.1.0.1
ip link delete nat
expect 0 "^first$" cat m1/mnt/file
test -f "disk 1/data/meta"

say "a node that cannot start shows its own error, and the repeated command obeys the correction"
mkdir broken
mount -t tmpfs -o ro tmpfs broken
expect 1 "data directory .*Read-only file system" join 2 --data broken
expect 0 "status page: http://10.1.0.2:7180/" q join --dir m2 --data disk2 --http 10.1.0.2:7180
umount broken
test -f disk2/meta
join 3
q join "$(q token create -C m1 --role read-write)" --dir m4
healthy m1
expect 0 200 http 10.1.0.2:7180

say "mount options are checked first, kept, and can be corrected"
expect 2 "nonsense" q join --dir m3 --mount-options nonsense
expect 2 "no space" q join --dir m3 --mount-options "noexec 0 0"
q join --dir m3 --mount-options noexec
halt m3
q up --dir m3
expect 0 noexec findmnt -no OPTIONS m3/mnt

say "a member's data directory changes only once the data has been moved"
expect 1 "nothing was changed. To move it, stop the node" q join --dir m2 --data moved
refute test -e moved
halt m2
mv disk2 moved
expect 0 "with its data in $WORK/moved" q join --dir m2 --data moved --http 10.1.0.2:7181
healthy m2
expect 0 200 http 10.1.0.2:7181

say "a member is rebuilt on a new disk at the same path"
halt m2
rm -r moved
q join --dir m2 --data moved
healthy m2

say "an address that cannot work changes nothing"
before=$(members m1)
expect 1 "is the address of node 2" q address 10.1.0.2 --dir m3
expect 1 "does not have that address" q address 10.9.9.9:7105 --dir m3
expect 3 "cannot connect to the peer 10.1.0.4:7100" q address 10.1.0.3:7105 --peer 10.1.0.4 --dir m3
expect 1 "runs no node" q address 10.1.0.4 --dir m4
expect 0 "^10.1.0.3:7100$" q address --dir m3
healthy m1
[ "$(members m1)" = "$before" ] || die "the members changed: $(members m1)"

say "the leader moves, and keeps its vote and its data"
q transfer 3 -C m1
expect 0 "node 3: is now at 10.1.0.4:7104" q address 10.1.0.4:7104 --dir m3
healthy m1
expect 0 "^1=10.1.0.1:7100 2=10.1.0.2:7100 3=10.1.0.4:7104$" members m2

say "all addresses change under running mounts"
q join --dir m2 --http off
exec 3>>m1/mnt/file
for n in 1 2 3 4; do
    ip address delete "10.1.0.$n/32" dev lo
    ip address add "10.2.0.$n/32" dev lo
done
expect 1 "no longer has the address of node 1, 10.1.0.1:7100" q address --dir m1
expect 3 "no longer has the address of node 2[^,]*, 10.1.0.2:7100" q status -C m2
halt m3
expect 1 "no longer has the address of node 3.*quorumfs address" q up --dir m3
expect 0 "quorumfs address NEW_ADDRESS --peer 10.2.0.1:7100" q address 10.2.0.1 --dir m1
expect 0 "node 2: is now at 10.2.0.2:7100" q address 10.2.0.2 --peer 10.2.0.1 --dir m2
expect 0 "node 3: is now at 10.2.0.3:7104" q address 10.2.0.3 --peer 10.2.0.2 --dir m3
q address --peer 10.2.0.1 --dir m4
echo second >&3
exec 3>&-
expect 0 "^second$" within 60 cat m4/mnt/file

say "the cluster has recorded the addresses"
for n in 4 1 2 3; do halt m$n; done
for n in 3 2 1; do q up --dir m$n; done
healthy m3
expect 0 "^1=10.2.0.1:7100 2=10.2.0.2:7100 3=10.2.0.3:7104$" members m1
expect 0 "^second$" cat m3/mnt/file
