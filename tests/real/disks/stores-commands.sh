#!/usr/bin/env bash
# limit: 300
# `init` and `join` set up, add and remove stores, and `status` shows them.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
init() { q init --dir m1 --address "$(addr 1)" "$@"; }
state_is() { q status -C m1 | grep -E "^  node 1 +$2 .* $WORK/$1$"; }

say "a refused store leaves nothing behind"
mkdir -p full/file
for dir in d1 d2 "disk one"; do mkdir "$dir" && touch "$dir/use-this-filesystem"; done
expect 1 "not an empty directory; give --store a new one" init --store d1 --store full
expect 1 "must not contain each other" init --store d1 --store d1/inner
expect 1 "and the mount point .* must not contain each other" init --store m1/mnt/d
expect 2 "must not contain a colon" init --store a:b
expect 2 "at most 250 bytes" init --store "$(printf '%0250d' 0)"
mkdir many
mount -t tmpfs none many
expect 2 "at most 24 stores" init --store=many/{1..25}
expect 2 "--store needs a directory" init --store ""
refute test -e d1/inner -o -e m1 -o -e many/1

say "a store whose disk is not mounted is refused"
expect 1 "store $WORK/bare/q .*filesystem.*Mount its disk.*touch $WORK/bare/q/use-this-filesystem" init --store bare/q
expect 1 "on the filesystem of the data directory" init --data many/data --store many/disk
echo "/dev/none $WORK/many/disk/ ext4 nofail 0 0" >/etc/fstab
expect 1 "/etc/fstab lists a filesystem for it that is not mounted" init --store many/disk/q
rm /etc/fstab
refute test -e bare -o -e m1 -o -e many/data -o -e many/disk

say "stores survive a restart, and a repeated command adds one"
expect 0 "^store: $WORK/disk one$" init --store "disk one" --store "./disk one"
expect 1 "Mount its disk" init --store bare
echo kept >m1/mnt/file
until_ok 30 state_is "disk one" ok
init --store d2 >/dev/null
halt m1
q up --dir m1 >/dev/null
until_ok 30 state_is "disk one" ok
until_ok 30 state_is d2 ok

say "an absent store degrades the cluster, and is not created again"
halt m1
mv d2 away
init --store d2 >/dev/null
refute test -e d2
until_ok 30 state_is d2 missing
expect 1 "node 1 [^ ]+ cannot use the disk $WORK/d2 \(missing\)" q status -C m1 --check
mv away d2
until_ok 60 q status -C m1 --check

say "only a retired store can be removed"
expect 1 "is not retired, and nothing was changed" init --remove-store d2
touch d2/retire
until_ok 60 state_is d2 retired
init --remove-store d2 >/dev/null
refute state_is d2 '[a-z]+'
expect 0 "^kept$" cat m1/mnt/file

say "leave keeps a store, and the next cluster moves it aside"
expect 0 "the store $WORK/disk one is kept too" q leave --dir m1 --force
expect 1 "already holds the data of a cluster" q init --dir m2 --address "$(addr 2)" --store "disk one"
expect 0 "the earlier data is now in $WORK/disk one.old1" init --store "disk one"
test -e "disk one.old1/store"
until_ok 30 state_is "disk one" ok
