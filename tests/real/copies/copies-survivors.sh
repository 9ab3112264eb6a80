#!/usr/bin/env bash
# limit: 600
# Data comes back from a directory without a checkpoint and from a store on its own, and `recover` works on machines made
# by `init`, from a witness and a node with a store.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
settled() { until_ok 90 q status --check -C "$C"; }

say "node 3 loses its checkpoint, and is rebuilt without the data that only it had"
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
for n in 1 2; do
    disk $n 32M
    run_node $n --cluster "$C" --new
done
mkdir store
mount -t tmpfs -o size=32M none store
disk 3 8M
run_node 3 --cluster "$C" --new --store "$WORK/store"
settled
mount_cluster "$M"
q copies 1 -C "$C"
put_files data 12
placed 1
until_ok 60 compgen -G "store/pay-*"
umount "$M"
end 3
mkdir aside aside-store
mv "$D"/n3/* aside
mv store/* aside-store
for file in aside/ckpt-*; do shred -n 0 -z -x "$file"; done
expect 1 "aside.*recover --copy-to" q node --id 3 --data aside --listen "$(addr 3)"
mount -o remount,size=64M "$D/n3"
run_node 3 --join "$C"
lost_files() { q status -C "$C" | grep -q "lost, at least in part: .* of data/"; }
until_ok 90 lost_files

say "its old segments have the data"
copy() { q recover --from-survivor aside --from-survivor aside-store --copy-to "$D/n3" "$@"; }
expect 1 "in use|locked|running" copy --yes
end 3
expect 1 "will be copied" copy
expect 0 "^aside: all its segments" echo "$said"
expect 0 "was copied" copy --yes
expect 0 "lacks nothing" copy --yes
run_node 3 --join "$C"
intact data
for n in 1 2; do end $n; done
end 3

say "a witness has the newest log, and the storage machine rejoins with its store"
q init --dir m1 --address 10.1.0.1 >/dev/null
mkdir store2
mount -t tmpfs -o size=256M none store2
join 2 --store "$WORK/store2"
join 3 --witness
C=m3
settled
head -c 3000000 /dev/urandom | tee old >m1/mnt/old
placed 2
halt m2
head -c 1000000 /dev/urandom | tee new >m1/mnt/new
halt m1
halt m3
expect 1 "neither of the cluster" q recover --from-survivor aside --copy-to m3/n3
run_steps() { eval "$(sed -n "$1"'s/^  *quorumfs /q /p' <<<"$said")"; }
expect 0 "--rejoin 10.1.0.3:7100 --yes" q recover --from-survivor m3/n3 --survivor 2 --yes
run_steps '/^1\./,/^2\./'
expect 0 "member add" q recover --from-survivor m2/n2 --rejoin 10.1.0.3:7100 --yes
run_steps ''
for file in old new; do for machine in m2 m3; do cmp $file $machine/mnt/$file; done; done
echo written >m2/mnt/after
expect 0 "^2 +voter" q member list -C m2
