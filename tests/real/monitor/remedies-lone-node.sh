#!/usr/bin/env bash
# limit: 400
# tier: gate
# The remedies for space, scrubs, lost data and certificates work as printed, and never rely on other members.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand --no-mount node,size=64M
restart() { end 1 && run_node 1 "$@"; }
q copies 1 -C "$C"
head -c 1M /dev/urandom >value
fill_disk() { fallocate -l "$(($(df --output=avail "$D/n1" | tail -1) - 1024))K" "$D/n1/other"; }

say "an empty cluster has no files to delete"
fill_disk
advises cluster-full "other programs' files"
expect 0 "$D/n1" follow disk
rm "$D/n1/other"
resolved cluster-full cluster-filling

say "the cluster warns before it is full"
for ((count = 0; count < 64; count++)); do
    ! has_remedy cluster-filling "" || break
    q kv -C "$C" put "key$count" @value
done
advises cluster-filling "Delete files, or restart the node with a further --store"
expect 0 '^ok$' q status --check -C "$C"
q snapshot create full -C "$C"
advises cluster-filling "the snapshots that retain them"
expect 0 "kept only by snapshots" follow du
q snapshot delete full -C "$C"
fill_disk
advises cluster-full "Delete files"
advises disk-filling "Free space"
expect 0 "in total" follow du
for ((i = 1; i < count; i++)); do q kv -C "$C" delete "key$i"; done
rm "$D/n1/other"
resolved cluster-full cluster-filling disk-filling

say "lost data, which a snapshot has too"
{ echo "contents of lost, contents of lost" && cat value; } >marked # The end of a page can split only one of them.
q kv -C "$C" put lost @marked
for i in {1..8}; do q kv -C "$C" put "later$i" @value; done
q snapshot create monday -C "$C"
end 1
grep -raHbo --include="seg-*" --include="pay-*" "contents of lost" "$D/n1" >places || die "the value is not on the disk"
while IFS=: read -r file offset _; do
    printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
done <places
run_node 1
expect 1 "not repaired" q scrub -C "$C"
advises scrub-unrepaired list-damaged
advises data-lost list-damaged
refute has_remedy '[a-z-]+' "(Wait|Start)"
advises data-lost list-damaged
expect 1 "snapshot monday" follow scrub
q kv -C "$C" delete lost
q snapshot delete monday -C "$C"
until_ok 60 follow scrub
resolved data-lost scrub-unrepaired

say "scrubs that are too slow or overdue"
for i in {9..40}; do q kv -C "$C" put "later$i" @value; done
restart --scrub-rate 1M --scrub-interval 20s
advises scrub-too-slow "higher --scrub-rate or --scrub-interval"
restart
resolved scrub-too-slow
cc -shared -fPIC -DSECONDS=$((30 * 86400)) -o later.so "$TOP/tests/real/lib/shifted_clock.c"
export LD_PRELOAD=$WORK/later.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0
restart --scrub-rate 1M
advises scrub-overdue "scrub --node 1"
follow scrub
refute has_remedy scrub-overdue ""
unset LD_PRELOAD
restart
resolved scrub-overdue

say "a node that nobody can rebuild"
end 1
umount "$D/n1"
node 1 --cluster "$C" --new
for i in {1..9}; do q kv -C "$C" put "key$i" "value $i"; done
end 1
# The entry and its skeleton are both destroyed.
mapfile -t copies < <(grep -aHbo "value 5" "$D"/n1/seg-*)
for copy in "${copies[@]}"; do
    IFS=: read -r file offset _ <<<"$copy"
    dd if=/dev/urandom of="$file" bs=4K seek=$((offset / 4096)) count=1 conv=notrunc status=none
done
node 1
advises node-stranded "quorumfs recover"
expect 3 "no quorum remains" q status -C "$C"
refute grep "being rebuilt" <<<"$said"
advises no-quorum "Stop the nodes"
end 1
remedy=${remedy/DATA_DIR/$D/n1}
remedy=${remedy/ADDRESS/$(addr 1)}
expect '[012]' "--yes" follow recover
q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes
node 1
resolved node-stranded
expect 0 "value 1" q kv -C "$C" get key1

say "a certificate that expires soon"
q cert init --ca ca
issue admin admin
issue short node --days 3
export QUORUMFS_IDENTITY=$WORK/admin.pem
restart --identity "$WORK/short.pem"
advises certificate-due "cert issue.*SIGHUP"
advises certificate-expiring "cert issue.*SIGHUP"
issue long node
mv long.pem short.pem
kill -HUP "$(pid_of 1)"
resolved certificate-due certificate-expiring
