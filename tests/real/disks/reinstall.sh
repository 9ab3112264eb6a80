#!/usr/bin/env bash
# limit: 300
# A reinstalled machine reuses its store, a dead disk is replaced as `status` advises, and an idle disk gets no requests.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
store=$D/store2.1
holds() { [ "$(du -sm "$store" | cut -f1)" -ge "$1" ]; }
make_cluster node,size=250M,store=500M node,size=250M,store=500M witness,size=300M
head -c 200M /dev/urandom >original
cksum <original >sum
dd if=original of="$M/file" bs=1M status=none
until_ok 60 holds 150

say "another cluster does not take the store"
expect 1 "is not a store of this machine" q disk remove "$store" --dir m1
halt m2
cp "$store/store" marker
q init --dir other --address "$(addr 5)" --no-mount >/dev/null
expect 1 "another cluster" q disk add "$store" --dir other
filesystem foreign 400M
q disk add foreign --dir other >/dev/null
halt other
expect 1 "belongs to node 2" q disk add "$store" --dir m1
cmp marker "$store/store"

say "join refuses the store of a member or of another cluster, and the token stays valid"
token=$(q token create -C "$C" --replace 2)
expect 1 "belongs to node 1" q join "$token" --dir wrong --address "$(addr 2)" --store "$D/store1.1"
expect 1 "another cluster" q join "$token" --dir wrong --address "$(addr 2)" --store foreign

say "the machine joins again, and fetches only the difference"
kept=$(du -sm "$store" | cut -f1)
chown -R 65534 "$store"
expect 0 "reusing the data of node 2" as_host host2 join "$token" --dir again \
    --address "$(addr 2)" --store "$store"
healthy
test -O "$store/store"
added=$(find "$store" -name 'pay-*' -newer marker -printf '%s\n' | awk '{ n += $1 } END { print int(n / 2 ^ 20) }')
((added < kept / 2)) || die "the store had $kept MiB, and got another $added MiB"
halt m1
cksum <again/mnt/file | cmp - sum
q up --dir m1 >/dev/null
healthy

say "its disk is replaced"
umount -l "$store"
truncate -s 500M "$D/image"
mkfs.ext4 -q -O ^has_journal "$D/image"
mount -o loop,noinit_itable,no_prefetch_block_bitmaps "$D/image" "$store" || skip "cannot mount a loop device"
advice() { { q status -C "$C" || true; } | grep -oP 'run: quorumfs \Kdisk .*'; }
until_ok 30 advice
expect 0 "in use" eval "q $(advice)"
(($(du -scm "$store" again/n4 | tail -1 | cut -f1) >= 200)) || die "the command returned before the data was back"
holds 130
healthy

say "the idle disk gets no requests"
requests() { awk '{ print $1 + $5 }' "/sys/dev/block/$(mountpoint -d "$store")/stat"; }
rests() {
    local before
    before=$(requests)
    sleep 4
    [ "$(requests)" = "$before" ]
}
until_ok 60 rests
