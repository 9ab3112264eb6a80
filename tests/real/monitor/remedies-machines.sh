#!/usr/bin/env bash
# limit: 400
# The remedies work as printed on machines that `init` and `join` have set up.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --no-mount node node node,store=300M,store=300M

say "a stopped node, and a minimum that the others cannot meet"
q copies 3 --min 3 -C "$C"
halt m2
advises too-few-members "copies --min 2"
follow copies
until_ok 30 q kv -C "$C" put key value
advises node-down "quorumfs up"
expect 1 "not a past event" q status -C "$C" --clear node-down
remedy=${remedy/DIR/m2}
follow up
resolved node-down too-few-members

say "a lost disk"
halt m3
umount "$D/store3.2"
q up --dir m3
advises disk-faulty "mount a new one"
filesystem "$D/store3.2" 300M
follow "disk replace"
resolved disk-faulty

say "a disk whose removal has begun"
touch "$D/store3.1/retire"
advises disk-removal-unfinished store3.1
follow "disk remove"
resolved disk-removal-unfinished

say "a disk with an awkward name"
store=$D/$'a `disk`\xc2\xa0$x'
filesystem "$store" 300M
q disk add "$store" --dir m3
umount -l "$store"
advises disk-faulty "mount a new one"
filesystem "$store" 300M
eval "q $(q disk list -C "$C" | grep -oP 'run: quorumfs \K.*')"
resolved disk-faulty

say "a volume with an awkward name"
name=$(printf '%0250d/%0200d' 1 2)$'it\'s $HOME {node} `id`\t\n\xc3\xa9\xff\xc2\xa0\\\n'
q kv -C "$C" put "${name%/*}/sibling" value
q volume create "$name" --size 1M -C "$C"
head -c 900K /dev/urandom >value
q kv -C "$C" put "$name/file" @value
refute has_remedy volume-filling ""
head -c 950K /dev/urandom >value
q kv -C "$C" put "$name/file" @value
advises volume-filling "--size"
expect 0 "[0-9]  /." follow du
expect 0 '^ok$' q status --check -C "$C"
follow "volume set"
resolved volume-filling

say "a machine that has lost its address"
ip address add 10.1.0.1/32 dev lo
C=$WORK/alone
q init --dir alone --address 10.1.0.1 --no-mount
halt alone
ip address del 10.1.0.1/32 dev lo
ip address add 10.1.0.2/32 dev lo
advises address-lost NEW_ADDRESS
remedy=${remedy/NEW_ADDRESS/10.1.0.2}
follow address
resolved address-lost
