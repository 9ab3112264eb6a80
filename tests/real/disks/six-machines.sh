#!/usr/bin/env bash
# limit: 400
# tier: long
# The disk commands work in a cluster that has more machines than copies.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
member=node,size=250M,store=500M
make_cluster $member $member $member $member $member $member
head -c 360M /dev/urandom | tee >(cksum >sum) | dd of="$M/file" bs=1M iflag=fullblock status=none
holds_data() { [ "$(du -sm "$D/store$1.1" | cut -f1)" -ge 10 ]; }
for n in 2 3 4; do until_ok 90 holds_data $n; done

say "a working disk is replaced, and another is added and removed"
filesystem second 500M
expect 0 "not in use" q disk replace "$D/store2.1" second --dir m2
umount "$D/store2.1"
filesystem extra 500M
q disk add extra --dir m5
q disk remove extra --dir m5
healthy

say "a lost disk is replaced as another machine advises"
umount -l "$D/store3.1"
filesystem "$D/store3.1" 500M
advice() { q disk list --dir m6 | grep -oP 'run: quorumfs \Kdisk .*'; }
until_ok 60 advice
expect 0 "in use" eval "q $(advice)"
healthy

say "a reinstalled machine reuses its store"
halt m4
expect 0 "reusing the data of node 4" as_host host4 join "$(q token create -C "$C" --replace 4)" --dir again \
    --address "$(addr 4)" --store "$D/store4.1"
healthy
q scrub -C "$C"
halt m1
halt m5
cksum <again/mnt/file | cmp - sum
