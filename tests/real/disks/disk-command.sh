#!/usr/bin/env bash
# limit: 300
# `quorumfs disk` adds, replaces and removes the disks of a running node that has the only copy of its data.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
manage() { q disk "$@" --dir m1; }
is() { manage list | grep -E "^1 +store +$2 .* $WORK/$1$"; }
holds() { [ "$(du -sm "$1" | cut -f1)" -ge "$2" ]; }
restart() { halt m1 && q up --dir m1 >/dev/null; }
make_cluster node,size=250M
pid=$(cat "$D/n1/lock")

say "mistakes are refused"
expect 2 "needs a directory" manage add
expect 1 "Mount its disk" manage add bare
expect 1 "is not a store of this machine.*disk list --dir $WORK/m1" manage remove bare
expect 1 "not set up by .init. or .join." q disk add bare --dir .
expect 1 "Mount its disk" q join --store bare --dir m1
refute test -e bare

say "the first store gets its owner and the data"
filesystem a 400M
chown 65534 a
expect 0 "^free space" manage add a --dry-run
refute is a ok
for _ in 1 2; do expect 0 "/a: in use" manage add a; done
test -O a
expect 0 '"checksum_errors": 0' manage list --json
head -c 240M /dev/urandom >original
cksum <original >sum
dd if=original of="$M/file" bs=1M status=none
until_ok 60 holds a 100
expect 1 "would not fit. Nothing was changed" manage remove a

say "an interrupted replacement is repeated"
filesystem medium 400M
mkdir "b c"
mount --bind medium "b c"
"$QFS" disk replace a "b c" --dir m1 >/dev/null 2>progress &
until_ok 60 grep -q "left to move" progress
kill $!
wait $! || true
for _ in 1 2; do expect 0 "/a: not in use" manage replace a "b c"; done
umount a
[ "$(cat "$D/n1/lock")" = "$pid" ] || die "the node was restarted"
restart
refute is a '[a-z]+'
cksum <"$M/file" | cmp - sum

say "a marker below the mount point does not apply to the disk that has covered it"
halt m1
umount "b c"
touch -d '1 hour ago' "b c/retire"
q up --dir m1 >/dev/null
until_ok 30 is "b c" missing

say "the only copy is given up only by force"
filesystem "b c" 400M
advice=$(manage list | sed -n 's/.* run: quorumfs disk //p')
expect 1 "may have the only copy" eval "q disk $advice"
expect 1 "may have the only copy" manage remove "b c"
expect 0 "not in use" manage remove "b c" --force
refute is "b c" '[a-z]+'
until_ok 30 umount "b c"

say "a disk that was given up brings its data back"
manage add medium
cksum <"$M/file" | cmp - sum

say "damage is counted"
for file in medium/pay-*; do printf damage | dd of="$file" bs=1 seek=20000 conv=notrunc status=none; done
restart
expect 1 "Input/output error" dd if="$M/file" of=/dev/null bs=1M
expect 0 " 0 +0 +[1-9][0-9]* +$WORK/medium$" manage list

say "a disk on which only damage is left is given up by force"
filesystem last 400M
for file in medium/pay-*; do printf damage | dd of="$file" bs=1 seek=90000 conv=notrunc status=none; done
expect 1 "only data that cannot be read is left" manage replace medium last
expect 0 "not in use" manage remove medium --force
holds last 100

say "a read-only disk with damage: the advice names the files, and the rest does not count as lost"
halt m1
for file in last/pay-*; do printf damage | dd of="$file" bs=1 seek=900000 conv=notrunc status=none; done
mount -o remount,ro last
q up --dir m1 >/dev/null
until_ok 30 is last failed
filesystem spare 400M
expect 1 "may have the only copy.*quorumfs scrub --list-damaged" manage replace last spare
expect 1 "^  file [(]" q scrub --list-damaged -C m1
expect 0 "not in use" manage replace last spare --force
refute grep "M left to fetch" <<<"$said"
holds spare 100
